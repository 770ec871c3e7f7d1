namespace OrleansPbft.Weaver.Tests;

/// <summary>The build keeps private and public grains apart.</summary>
public sealed class PrivacyTests
{
    private const string Interfaces = """
        using Orleans.Streams;
        [Private] public interface IDeal : IReplicatedGrain, IGrainWithStringKey { Task Run(); }
        public interface IRider : IDeal;
        public interface IBank : IReplicatedGrain, IGrainWithStringKey { Task Run(); }
        public sealed record Pay(int Cents) : IOutboxRequest<int>;
        """;

    [Fact]
    public void A_private_grain_reaches_neither_public_grains_nor_the_outbox()
    {
        using var project = new TestProject();

        var errors = project.Check(
            $$"""
            {{Interfaces}}
            public class Deal : ReplicatedGrain, IDeal
            {
                public async Task Run()
                {
                    await GrainFactory.GetGrain<IRider>("fine").Run();
                    await GrainFactory.GetGrain<IBank>("a").Run(); // PBFT019
                    Func<Task> later = async () => await Helper.Pay(GrainFactory);
                    ListKeys<IBank>(); // PBFT019
                    var outbox = Outbox; // PBFT019
                }
            }
            public static class Helper
            {
                public static async Task Pay(IGrainFactory grains) =>
                    grains.GetGrain(typeof(IBank), "a"); // PBFT019
            }
            public class Bank : ReplicatedGrain, IBank
            {
                public async Task Run()
                {
                    var outbox = Outbox;
                    await GrainFactory.GetGrain<IBank>("fine").Run();
                    await GrainFactory.GetGrain<IRider>("a").Run(); // PBFT019
                }
            }
            """
        );

        Assert.Single(errors, static error => error.Message.Contains("Publish an event", StringComparison.Ordinal));
        Assert.All(errors, static error => Assert.Matches("Publish an event|Disclose a value", error.Message));
    }

    [Fact]
    public void The_two_kinds_share_no_reference_and_no_stream()
    {
        using var project = new TestProject();

        project.Check(
            $$"""
            {{Interfaces}}
            public sealed record Terms(List<IDeal> Deals);
            public interface IRegistry : IReplicatedGrain, IGrainWithStringKey { Task Add(Terms terms); }
            public class Registry : ReplicatedGrain, IRegistry { public async Task Add(Terms terms) { } } // PBFT019
            [Private] public interface IBids : IReplicatedGrain, IGrainWithStringKey { Task Add(Sealed<int> bid); }
            public class Bids : ReplicatedGrain, IBids { public async Task Add(Sealed<int> bid) { } } // PBFT019
            [ImplicitStreamSubscription("paid")]
            public class Bank : ReplicatedGrain, IBank
            {
                public Task Run() => this.GetStreamProvider("").GetStream<int>(StreamId.Create("rates", Key)).OnNextAsync(1);
            }
            [ImplicitStreamSubscription("rates")] public class Rider : ReplicatedGrain, IRider { public async Task Run() { } } // PBFT019
            public class Deal : ReplicatedGrain, IDeal
            {
                public async Task Run()
                {
                    await this.GetStreamProvider("").GetStream<int>("own", Key).OnNextAsync(1);
                    await this.GetStreamProvider("").GetStream<int>("paid", Key).OnNextAsync(1); // PBFT019
                }
            }
            """
        );
    }

    [Fact]
    public void A_private_class_has_no_public_grain_interface()
    {
        using var project = new TestProject { NoWarn = [Rules.ForgottenRule] };

        var errors = project.Check(
            """
            public interface IBase : IReplicatedGrain, IGrainWithStringKey { Task Run(); }
            [Private] public interface IDeal : IBase;
            public class Deal : ReplicatedGrain, IDeal { public async Task Run() { } } // PBFT013
            """
        );

        Assert.Contains("Mark IBase [Private] too", Assert.Single(errors).Message, StringComparison.Ordinal);
    }
}
