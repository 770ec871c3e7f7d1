namespace OrleansPbft.Weaver.Tests;

/// <summary>In a grain type with any rule for access, no method is open unless it says so.</summary>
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
    public void A_type_without_rules_or_with_one_for_each_method_passes()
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
                    public class Plain : Box, IPlain;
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
