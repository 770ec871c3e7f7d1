using Microsoft.CodeAnalysis;

namespace OrleansPbft.Weaver.Tests;

/// <summary>The build refuses fields and services that would silently mean something else than in Orleans.</summary>
public sealed class KeptFieldTests : IDisposable
{
    private const string Types = """

        public class Fees { public decimal Rate { get; set; } public List<string> Exempt { get; } = []; }
        public class Basket { readonly List<int> _items = []; public void Put(int item) => _items.Add(item); }
        public class Seat { public decimal Rate { get; set; } public List<string> Holders { get; } = []; }
        public struct Tally { public int Count; public void Increment() => Count++; }
        """;

    private readonly TestProject _project = new();

    public void Dispose() => _project.Dispose();

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(OptimizationLevel.Debug)]
    [InlineData(OptimizationLevel.Release)]
    public void The_build_reports_fields_that_only_a_constructor_assigns(OptimizationLevel level)
    {
        _project.Optimization = level;
        var errors = _project.Check(
            """
            public class Sample : ReplicatedGrain
            {
                readonly decimal _fee = 0.012m; // PBFT015
                readonly string[] _blocked = ["XA"]; // PBFT015
                readonly List<string> _copied = ["XA"]; // PBFT015
                decimal _notReadonly = 0.012m; // PBFT015
                readonly Guid _id = Guid.NewGuid(); // PBFT015
                Dictionary<string, int> Limits { get; } = new(); // PBFT015
                int Days { get; set; } = 30; // PBFT015
                readonly Dictionary<string, Fees> _tiers = new() { ["a"] = new() }; // PBFT015
                readonly Fees _fees;
                int _prepared;

                public Sample(IOptions<Fees> options)
                {
                    _fees = options.Value; // PBFT015
                    Limits["a"] = 1;
                    Prepare();
                }

                public virtual async Task Visit(Task later)
                {
                    foreach (var tier in _tiers)
                        await later;
                    foreach (var name in _copied)
                        await later;
                }

                void Prepare() => _prepared = 1; // PBFT015

                public virtual object Run(List<string> names)
                {
                    _copied.ToList().Add("XB");
                    names.AddRange(_copied);
                    foreach (var (name, tier) in _tiers)
                        names.Add(_tiers.TryGetValue(name, out var same) && same.Rate > tier.Rate ? name : "");
                    return (_fee, _blocked[0], _notReadonly.ToString(), _id, Limits["a"], Days, _fees.Exempt.Count, _prepared);
                }
            }
            """ + Types
        );

        Assert.Contains("If a method changes anything in it", errors[0].Message);
        Assert.Contains("changes to it are not kept", errors[0].Message);
        Assert.Contains("[field: NonSerialized]", errors[5].Message);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(OptimizationLevel.Debug)]
    [InlineData(OptimizationLevel.Release)]
    public void The_build_accepts_fields_that_are_marked_injected_or_changed(OptimizationLevel level)
    {
        _project.Optimization = level;
        _project.Check(
            """
            public class Sample(Fees fees, ILogger<Sample> log, IPersistentState<Fees> state) : ReplicatedGrain
            {
                [NonSerialized] readonly decimal _fee = 0.012m;
                [field: NonSerialized] int Days { get; } = 30;
                [Id(0)] readonly Guid _id = Guid.NewGuid();
                [Id(1)] DateTime Created { get; } = DateTime.UtcNow;
                readonly Fees _fees = fees;
                readonly ILogger _log = log;
                readonly IPersistentState<Fees> _state = state;
                readonly List<string> _names = [], _awaited = [], _passed = [], _captured = [];
                readonly Dictionary<string, List<int>> _nested = new() { ["a"] = [] };
                readonly Dictionary<string, Seat> _found = [], _paired = [], _valued = [];
                readonly List<Seat> _each = [], _first = [];
                readonly int[] _spanned = [0];
                readonly int[] _counts = new int[3];
                readonly int[,] _board = new int[3, 3];
                readonly Basket _basket = new(), _aliased = new();
                Queue<int> Waiting { get; } = [];
                int Version { get; set; } = 1;
                long _next = 1;
                Tally _tally = new() { Count = 1 };

                public virtual async Task Run(string text, Task<string> later)
                {
                    _names.Add(text ?? throw new ArgumentException("No text."));
                    _awaited.Add(await later);
                    AddTo(_passed);
                    _names.ForEach(name => _captured.Add(name));
                    _nested["a"].Add(1);
                    _counts[0]++;
                    if (_found.TryGetValue(text, out var found))
                        found.Rate++;
                    foreach (var (_, paired) in _paired)
                        paired.Rate++;
                    foreach (var valued in _valued.Values)
                        valued.Rate++;
                    foreach (var each in _each)
                        each.Holders.Add(text);
                    _first.Where(item => item.Rate > 0).First().Rate = 0;
                    _spanned.AsSpan()[0]++;
                    _board[0, 0] = 1;
                    _basket.Put(1);
                    var basket = _aliased;
                    basket.Put(2);
                    Waiting.Enqueue(Version++);
                    Interlocked.Increment(ref _next);
                    _tally.Increment();
                }

                static void AddTo(List<string> names) => names.Add("");
            }
            """ + Types
        );
    }

    [Fact]
    public void A_static_object_that_is_compared_by_reference_cannot_be_stored() =>
        _project.Check(
            """
            public sealed class Port { public override bool Equals(object? other) => true; public override int GetHashCode() => 0; }
            public sealed record Currency(string Code) { public static readonly Currency Euro = new("EUR"); }
            public sealed class Rule { public static readonly Rule Default = new(); }
            public class Credit { public List<Port> Ports = []; public Currency Currency; }
            public class Sample : ReplicatedGrain<Credit>
            {
                static readonly ImmutableArray<Port> Ports = [new()];
                Unit _unit;
                void A() => _unit = Unit.Piece; // PBFT015
                void B() => State.Ports.Add(Ports[0]); // PBFT015
                object C() => (State.Currency = Currency.Euro, Rule.Default);
            }
            public sealed class Unit { public static readonly Unit Piece = new(); }
            """
        );

    [Fact]
    public void A_type_argument_of_a_base_class_counts_only_if_a_field_holds_it() =>
        _project.Check(
            """
            public sealed class Order { public int Cents; }
            public abstract class Rule<T> { public abstract bool Allows(T value); }
            public sealed class OrderRule : Rule<Order> { public override bool Allows(Order value) => true; }
            public abstract class Holder<TKey, TValue> { public readonly ImmutableArray<TValue> Values = []; }
            public abstract class Middle<T> : Holder<int, T>;
            public sealed class Orders : Middle<Order>;
            public sealed class Counts : Holder<Order, int>;
            public class Sample : ReplicatedGrain<Order>
            {
                static readonly OrderRule Rule = new();
                static readonly Orders Orders = new();
                static readonly Counts Counts = new();
                bool A() => Rule.Allows(State);
                void B() => State = Orders.Values[0]; // PBFT010 PBFT015
                int C() => Counts.Values[0];
            }
            """
        );

    [Fact]
    public void A_record_is_compared_by_reference_if_one_of_its_members_is() =>
        _project.Check(
            """
            public record Plan(string Name, ImmutableArray<string> Features)
            {
                public static readonly Plan Gold = new("gold", ["a"]);
                public static Plan Empty => new("", []);
            }
            public record struct Limits(IReadOnlyList<int> Steps) { public static readonly Limits None = new([]); }
            public sealed record Tier(string Name, ImmutableArray<string> Features)
            {
                public static readonly Tier Top = new("top", ["a"]);
                public bool Equals(Tier? other) => Name == other?.Name;
                public override int GetHashCode() => Name.GetHashCode();
            }
            public class Sample : ReplicatedGrain
            {
                Plan _plan; Limits _limits; Tier _tier;
                void A() => _plan = Plan.Gold; // PBFT015
                void B() => _limits = Limits.None; // PBFT010 PBFT015
                void C() => (_tier, _plan) = (Tier.Top, Plan.Empty);
            }
            """
        );

    [Theory]
    [InlineData(OptimizationLevel.Debug)]
    [InlineData(OptimizationLevel.Release)]
    public void A_field_that_is_not_stored_cannot_come_from_stored_fields_or_from_the_activation(
        OptimizationLevel level
    )
    {
        _project.Optimization = level;
        _project.Check(
            """
            public class Machine { public Machine(int status) { } public Machine(Func<int> status) { } }
            public class Copied : ReplicatedGrain
            {
                int _status;
                [NonSerialized] readonly Machine _machine;
                public Copied() => _machine = Create();
                Machine Create() => new(_status); // PBFT015
            }
            public class Viewed : ReplicatedGrain
            {
                [Id(0)] List<int> Items { get; } = []; // PBFT015
                [NonSerialized] readonly IReadOnlyList<int> _view;
                public Viewed() => _view = Items.AsReadOnly();
            }
            public class Activated : ReplicatedGrain
            {
                [NonSerialized] readonly HashSet<string> _blocked = [];
                [NonSerialized] readonly List<int> _copies = [];
                [NonSerialized] Orleans.Streams.IStreamProvider _streams;
                IGrainFactory _grains;
                public override async Task OnActivateAsync(CancellationToken token)
                {
                    Block("XA");
                    new List<int> { 1 }.ForEach(number => _copies.Add(number)); // PBFT015
                    _streams ??= this.GetStreamProvider("any"); // PBFT015
                    _grains = GrainFactory; // PBFT015
                }
                void Block(string code) => _blocked.Add(code); // PBFT015
                void Run() => Block("XB");
            }
            public class Right : ReplicatedGrain
            {
                int _status;
                [Id(0)] List<int> Items { get; } = [];
                [NonSerialized] readonly Machine _following;
                [NonSerialized] Machine _cached;
                Machine Cached => _cached ??= new(_status);
                public Right() { Items.Add(1); _following = new(() => _status); }
                public override async Task OnActivateAsync(CancellationToken token) => _status = Cached == _following ? 1 : 2;
                object Run() => Cached;
            }
            """
        );
    }

    [Fact]
    public void A_grain_with_stored_fields_cannot_deactivate_itself()
    {
        var errors = _project.Check(
            """
            public class Sample : ReplicatedGrain
            {
                long _cents;
                void Rest() => DeactivateOnIdle(); // PBFT015
                async Task RestLater() => ((IGrainBase)this).DeactivateOnIdle(); // PBFT015
            }
            public class WithState : ReplicatedGrain<Fees> { void Rest() => DeactivateOnIdle(); }
            """ + Types
        );

        Assert.Contains("DeleteGrain()", errors[0].Message);
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Injected_code_and_mutable_objects_of_dotnet_get_a_warning_unless_they_are_trusted() =>
        _project.Check(
            """
            public delegate long Clock();
            public class A(Func<DateTime> clock) : ReplicatedGrain; // PBFT010
            public class B(IEnumerable<Clock> clocks) : ReplicatedGrain; // PBFT010
            public class C(Random random) : ReplicatedGrain; // PBFT010
            public class D(List<int> shared) : ReplicatedGrain; // PBFT010
            public class E(IComparer<string> order) : ReplicatedGrain; // PBFT010
            public class F([Trusted] Func<int> fee, ImmutableArray<string> codes, TimeProvider time) : ReplicatedGrain;
            public class Stamper(Func<long> clock) { public long Stamp() => clock(); } // PBFT010
            public class Counter { int _count; public int Next() => ++_count; } // PBFT010
            public class Sample(Stamper stamper, IEnumerable<Counter> counters) : ReplicatedGrain
            {
                long Run() => stamper.Stamp() + counters.First().Next();
            }
            """
        );
}
