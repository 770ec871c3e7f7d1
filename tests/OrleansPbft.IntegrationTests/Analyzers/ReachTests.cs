namespace OrleansPbft.Analyzers.Tests;

public sealed class ReachTests
{
    [Fact]
    public Task Code_that_no_service_runs_may_do_everything() =>
        Source.CheckApplyAsync(
            "Helper.Quiet();",
            "public static DateTime ForTheHost() => DateTime.UtcNow; private int _shown; public int Show() => _shown++;",
            "static class Helper { public static void Quiet() { } public static void Loud() => Console.WriteLine(Guid.NewGuid()); }"
        );

    [Fact]
    public Task Helpers_are_followed_through_methods_properties_and_local_functions() =>
        Source.CheckApplyAsync(
            "return Local(); object Local() => Helper.First() + {|PBFT001:DateTime.Now|}.Ticks;",
            types: """
            static class Helper
            {
                public static long First() => Second;
                private static long Second => Third(() => {|PBFT001:DateTime.UtcNow|}.Ticks);
                private static long Third(Func<long> read) => read() + {|PBFT001:Environment.TickCount|};
            }
            """
        );

    [Fact]
    public Task Objects_that_a_service_creates_are_followed() =>
        Source.CheckApplyAsync(
            "var ticket = new Ticket(); Array.Sort(new Ticket[2], new ByChance()); _ = $\"{ticket}\";",
            types: """
            abstract record Entity { protected Entity() => Number = {|PBFT002:Random.Shared|}.Next(); public int Number { get; } }

            record Ticket : Entity
            {
                public Guid Id { get; init; } = Guid.{|PBFT002:NewGuid|}();
                public override string ToString() => {|PBFT005:Environment.UserName|};
                public void Unused() => Console.WriteLine();
            }

            class ByChance : IComparer<Ticket>
            {
                public int Compare(Ticket x, Ticket y) => {|PBFT002:Random.Shared|}.Next();
            }
            """
        );

    [Fact]
    public Task What_a_client_put_into_a_command_is_the_same_everywhere() =>
        Source.CheckAsync(
            """
            record Command { public Guid Id { get; init; } = Guid.NewGuid(); }

            class Service : StateMachine<Command, Guid>
            {
                public override string Name => "Service/1";
                protected override Guid Apply(Command command, ServiceState state, in OperationContext context) => command.Id;
            }
            """
        );

    [Fact]
    public Task Interfaces_and_abstract_methods_are_followed_to_what_implements_them() =>
        Source.CheckApplyAsync(
            "_ = _clock.Now; new Pay().Run();",
            "private readonly IClock _clock; public Service(IClock clock) => _clock = clock;",
            """
            interface IClock { long Now { get; } }
            class SystemClock : IClock { public long Now => {|PBFT001:DateTime.UtcNow|}.Ticks; }
            abstract record Step { public void Run() => Do(); protected abstract void Do(); }
            record Pay : Step { protected override void Do() => File.{|PBFT004:Delete|}("a"); }
            """
        );

    [Fact]
    public Task Initialisers_and_constructors_of_the_service_count() =>
        Source.CheckApplyAsync(
            "_ = {|PBFT010:_random|}.Next() + Started.Ticks;",
            """
            private readonly Random _random = {|PBFT002:new Random()|};
            private static readonly DateTime Started = {|PBFT001:DateTime.UtcNow|};
            private static readonly DateTime Unused = DateTime.UtcNow;
            private readonly string _host;
            public Service() => _host = {|PBFT005:Environment.MachineName|};
            """
        );

    [Fact]
    public Task Query_and_services_without_the_base_class_are_checked() =>
        Source.CheckAsync(
            """
            class Service : IStateMachine
            {
                private long _value;
                public string Name => "Service/1";
                public StateTree State { get; } = new();
                public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result) => _value++;
                public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => _value += {|PBFT001:DateTime.UtcNow|}.Ticks;
                public bool Restore(StateTree state) => false;
            }
            """
        );

    [Fact]
    public Task Hash_codes_may_serve_look_ups() =>
        Source.CheckApplyAsync(
            "_ = new HashSet<Key>(); _ = new Key(\"a\").{|PBFT007:GetHashCode|}();",
            types: "class Key(string name) { public override int GetHashCode() => HashCode.Combine(name) ^ name.GetHashCode(); }"
        );
}
