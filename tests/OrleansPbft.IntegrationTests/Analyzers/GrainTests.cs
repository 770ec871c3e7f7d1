namespace OrleansPbft.Analyzers.Tests;

/// <summary>Replicated grains are checked as services are.</summary>
public sealed class GrainTests
{
    [Fact]
    public Task Each_method_of_a_replicated_grain_is_checked() =>
        Source.CheckAsync(
            """
            public interface IAccount : OrleansPbft.ReplicatedGrains.IReplicatedGrain
            {
                Task<long> Deposit(long cents);
            }

            public class AccountState
            {
                public long Cents { get; set; }
                public DateTimeOffset At { get; set; }
            }

            public class Account : OrleansPbft.ReplicatedGrains.ReplicatedGrain<AccountState>, IAccount
            {
                private int _calls;

                public async Task<long> Deposit(long cents)
                {
                    {|PBFT010:_calls|}++;
                    State.At = {|PBFT001:DateTimeOffset.UtcNow|};
                    State.At = Now;
                    await Task.{|PBFT003:Delay|}(1);
                    await GrainFactory.GetGrain<IAccount>("bank").Deposit(Random.Next(3));
                    return State.Cents += cents + Fee();
                }

                protected override ValueTask OnReminder(string reminder)
                {
                    State.Cents = {|PBFT002:Random.Shared|}.Next();
                    return default;
                }

                private static long Fee() => {|PBFT005:Environment.ProcessorCount|};
            }
            """
        );

    /// <summary>No code of the grain names them, but JSON runs them at each replica.</summary>
    [Fact]
    public Task Initialisers_constructors_and_properties_of_the_state_are_checked() =>
        Source.CheckAsync(
            """
            public class Entity { public Guid Id { get; set; } = Guid.{|PBFT002:NewGuid|}(); }

            public class BoxState : Entity
            {
                public BoxState() => At = {|PBFT001:DateTimeOffset.UtcNow|};
                public BoxState(int forTests) => At = DateTimeOffset.UtcNow;
                public DateTimeOffset At { get; set; }
                public Dictionary<string, Shape[]> Shapes { get; set; }
                public BoxState Inner { get; set; }
                public string Host => {|PBFT005:Environment.MachineName|};
                [System.Text.Json.Serialization.JsonIgnore] public long Age => DateTime.UtcNow.Ticks;
            }

            [System.Text.Json.Serialization.JsonDerivedType(typeof(Circle), "circle")]
            public abstract record Shape;

            public record Circle : Shape { public int Radius { get; set => field = {|PBFT002:Random.Shared|}.Next(); } }

            public record Unused { public Guid Id { get; set; } = Guid.NewGuid(); }

            public class Box : OrleansPbft.ReplicatedGrains.ReplicatedGrain<BoxState>;
            """
        );

    /// <summary>
    /// A caller can leave a member out. The interface is enough, because the class may be in another project.
    /// </summary>
    [Fact]
    public Task Arguments_and_results_are_checked() =>
        Source.CheckAsync(
            """
            public record Order(string Item) { public Guid Id { get; init; } = Guid.{|PBFT002:NewGuid|}(); }

            public record Receipt { public DateTimeOffset At => {|PBFT001:DateTimeOffset.UtcNow|}; }

            public interface IShop : OrleansPbft.ReplicatedGrains.IReplicatedGrain { Task<List<Receipt>> Buy(Order order); }
            """
        );
}
