namespace OrleansPbft.Analyzers.Tests;

public sealed class FieldTests
{
    [Fact]
    public Task Static_fields_that_can_change_are_named() =>
        Source.CheckApplyAsync(
            "{|PBFT009:_count|}++; {|PBFT009:Last|} = command; {|PBFT009:Cache|}[command.Text] = 1; _ = {|PBFT009:Prices|}[0] + {|PBFT009:Limits.Highest|};",
            """
            private static int _count;
            private static Command Last { get; set; }
            private static readonly Dictionary<string, int> Cache = new();
            private static readonly int[] Prices = { 1, 2 };
            public static void Raise() => Prices[0]++;
            """,
            "static class Limits { public static long Highest = 5; }"
        );

    [Fact]
    public Task Static_tables_that_nobody_changes_are_not() =>
        Source.CheckApplyAsync(
            "_ = Prices[0] + Names.Count + Table[\"a\"] + Max + Start.AddDays(1).Day + Title.Insert(0, \"a\").Length + Steps.Add(1).Count;",
            """
            private const int Max = 5;
            private static readonly int[] Prices = { 1, 2 };
            private static readonly Dictionary<string, int> Table = new() { ["a"] = 1 };
            private static readonly DateTime Start = DateTime.UnixEpoch;
            private static readonly string Title = "b";
            private static readonly ImmutableList<int> Steps = ImmutableList<int>.Empty;
            private static List<string> Names { get; } = new();
            static Service() => Names.Add("a");
            """
        );

    [Fact]
    public Task Fields_of_a_service_that_change_are_named() =>
        Source.CheckApplyAsync(
            """
            {|PBFT010:_count|} += 1;
            {|PBFT010:_seen|}.Add(command.Text);
            ({|PBFT010:_low|}, _) = (1, 2);
            int.TryParse(command.Text, out {|PBFT010:_high|});
            _ = {|PBFT010:Fee|} + _fixed;
            """,
            """
            private int _count, _low, _high;
            private readonly int _fixed;
            private readonly HashSet<string> _seen = new();
            public int Fee { get; private set; }
            public Service() => _fixed = 3;
            public void SetFee(int fee) => Fee = fee;
            """
        );

    [Fact]
    public Task Parameters_of_a_primary_constructor_are_fields_too() =>
        Source.CheckAsync(
            """
            class Service(int count, int step) : StateMachine<string, int>
            {
                public override string Name => "Service/1";
                protected override int Apply(string command, ServiceState state, in OperationContext context) => {|PBFT010:count|} += step;
            }
            """
        );

    [Fact]
    public Task Objects_that_live_for_one_operation_may_change() =>
        Source.CheckApplyAsync(
            "var tally = new Tally(); tally.Count++; tally.Names.Add(command.Text); var sum = 0; sum++;",
            types: "class Tally { public int Count; public List<string> Names = new(); }"
        );

    [Fact]
    public Task An_object_in_a_field_is_changed_by_its_own_methods() =>
        Source.CheckApplyAsync(
            "_ = {|PBFT010:_tally|}.Next() + {|PBFT010:_random|}.Next() + _prices.Of(command.Text);",
            "private readonly Tally _tally = new(); private readonly Random _random = new(42); private readonly Prices _prices = new();",
            """
            class Tally { private int _count; public int Next() => Step(2); private int Step(int by) => _count += by; }
            class Prices { private readonly Dictionary<string, int> _table = new() { ["a"] = 1 }; public int Of(string item) => _table[item]; }
            """
        );
}
