namespace OrleansPbft.Weaver.Tests;

/// <summary>No method is open unless it or its class says so.</summary>
public sealed class ForgottenRuleTests
{
    private const string Usings = "using Microsoft.AspNetCore.Authorization;\n";

    [Fact]
    public void Each_kind_of_rule_makes_the_build_ask_for_the_others()
    {
        (string OnMethod, string OnClass, string Member)[] rules =
        [
            ("[Authorize]", "", ""),
            ("[AllowAnonymous]", "", ""),
            ("[GrainsOnly]", "", ""),
            ("[Authorize, AllowGrains]", "", ""),
            ("", "[AllowRead(GrainData.State, OwnerOnly = true)]", ""),
            ("", "[AllowSubscribers]", ""),
            ("", "", "[Indexed, AllowRead(GrainData.Keys)] int Size => 1;"),
        ];
        using var project = new TestProject { NoWarn = [] };
        var grains = rules.Select(
            static (rule, i) =>
                $$"""
                    public interface IBox{{i}} : IReplicatedGrain, IGrainWithStringKey { {{rule.OnMethod}} Task Open(); Task Close(); Task Peek(); }
                    {{rule.OnClass}} public class Box{{i}} : Box, IBox{{i}} { {{rule.Member}} } // PBFT018
                    """
        );

        var errors = project.Check(
            $$"""
            {{Usings}}public abstract class Box : ReplicatedGrain
            {
                public Task Open() => Task.CompletedTask;
                public Task Close() => Task.CompletedTask;
                public Task Peek() => Task.CompletedTask;
            }
            {{string.Join('\n', grains)}}
            """
        );

        Assert.All(errors, static error =>
            Assert.Matches("error PBFT018: .* call Close, (Open, )?Peek\\. ", $"{error}")
        );
        Assert.Equal(rules.Length, errors.Count);
    }

    [Fact]
    public void Neither_a_call_filter_nor_a_check_of_the_callers_name_is_a_rule()
    {
        using var project = new TestProject { NoWarn = [] };

        var errors = project.Check(
            """
            public interface IVault : IReplicatedGrain, IGrainWithStringKey { Task<int> Count(); }
            public class Vault : ReplicatedGrain, IVault { public Task<int> Count() => Task.FromResult(1); } // PBFT018
            public class VaultFilter : IIncomingGrainCallFilter
            {
                public Task Invoke(IIncomingGrainCallContext call) => throw new UnauthorizedAccessException();
            }
            public interface IPlot : IReplicatedGrain, IGrainWithStringKey { Task Give(string to); }
            public class Plot : ReplicatedGrain, IPlot { string _owner; public async Task Give(string to) { if (CallerName == _owner) _owner = to; } } // PBFT018
            """
        );

        Assert.All(errors, static error =>
            Assert.Matches(@"error PBFT018: .* One \[AllowAnonymous] on the class keeps them open", $"{error}")
        );
    }

    [Fact]
    public void A_type_with_a_rule_for_each_method_or_without_methods_passes()
    {
        using var project = new TestProject { NoWarn = [] };

        Assert.Empty(
            project.Check(
                Usings
                    + """
                    public abstract class Box : ReplicatedGrain
                    {
                        public Task Open() => Task.CompletedTask;
                        [Obsolete] public Task Close() => Task.CompletedTask;
                    }
                    public interface IPlain : IReplicatedGrain, IGrainWithStringKey { Task Open(); Task Close(); }
                    [AllowAnonymous] public class Plain : Box, IPlain;
                    public interface ISilent : IReplicatedGrain, IGrainWithStringKey;
                    public class Silent : Box, ISilent;
                    public interface IMarked : IReplicatedGrain, IGrainWithStringKey { [AllowAnonymous] Task Open(); [GrainsOnly] Task Close(); }
                    public class Marked : Box, IMarked;
                    public interface IClosed : IReplicatedGrain, IGrainWithStringKey { Task Open(); Task Close(); }
                    [Authorize] public class Closed : Box, IClosed;
                    public interface IPublic : IReplicatedGrain, IGrainWithStringKey { Task Open(); Task Close(); }
                    [AllowAnonymous, AllowRead(GrainData.State)] public class Public : Box, IPublic;
                    [GrainsOnly] public interface IInner : IReplicatedGrain, IGrainWithStringKey { Task Open(); Task Close(); }
                    public class Inner : Box, IInner;
                    """
            )
        );
    }
}
