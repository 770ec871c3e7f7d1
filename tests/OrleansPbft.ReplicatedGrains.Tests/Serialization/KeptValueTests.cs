using System.Collections.Immutable;
using System.Numerics;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Orleans.Concurrency;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A value in a state, an argument or a result is kept or refused, and never changed.</summary>
public sealed class KeptValueTests
{
    private static readonly Codecs Codecs = Codecs.For(typeof(KeptValueTests).Assembly);
    private static readonly ValueReader Reader = new ClientGrainFactory(new ReplicatedGrainTester()).Reader;

    [Fact]
    public void Values_round_trip_and_have_one_encoding()
    {
        Keeps(BigInteger.Pow(10, 30), "\"1000000000000000000000000000000\"");
        Keeps(new DateTime(2030, 1, 2, 3, 4, 5, DateTimeKind.Utc), "\"2030-01-02T03:04:05Z\"");
        Keeps(new DateTime(2030, 1, 2).AddTicks(1), "\"2030-01-02T00:00:00.0000001\"");
        Keeps(double.NaN, "\"NaN\"");
        Keeps(12.50m, "12.50");
        Keeps(FileShare.Read | FileShare.Delete, "\"Read, Delete\"");
        Keeps(FileAccess.ReadWrite, "\"Read, Write\"");
        Keeps(FileShare.None, "\"None\"");
        Keeps((FileAccess)(-1), "\"-1\"");
        Keeps((Colour)7, "\"7\"");
        Keeps((true, "a"), """{"item1":true,"item2":"a"}""");
        Keeps(
            new[,]
            {
                { 1, 2, 3 },
                { 4, 5, 6 },
            },
            "[[2,3],[1,2,3,4,5,6]]"
        );
        Keeps<List<int>[]>(
            [
                [1],
                [],
            ],
            "[[1],[]]"
        );
        Keeps(new Stack<int>([1, 2, 3]), "[3,2,1]");
        Keeps(new SortedDictionary<int, int> { [2] = 1, [-1] = 2 }, """{"-1":2,"2":1}""");
        Keeps(new Dictionary<ClientId, int> { [new(10)] = 1 }, """{"0000000000000000000000000000000a":1}""");
        Keeps(new Dictionary<Label, int> { [new("a", null)] = 1 }, """[{"key":{"name":"a","tags":null},"value":1}]""");
        Keeps(
            new List<Step> { new Shipped("DHL"), new Lost() },
            """[{"$type":"Shipped","carrier":"DHL"},{"$type":"gone"}]"""
        );
        Keeps(new Money(500), """{"cents":500}""");
        Keeps(new Purse().Add(100), """{"0":100,"items":["100"],"doubled":200,"limit":3}""");
        Keeps(new BigPurse { Extra = 1 }, """{"0":0,"items":[],"doubled":0,"limit":3,"\u002B0":1}""");
    }

    [Fact]
    public void The_name_of_a_derived_type_that_is_not_Unicode_is_refused_with_a_reason()
    {
        var json = JsonElement.Parse("""{"$type":"\ud800"}""");

        var refusal = Assert.Throws<OperationRejectedException>(() => Reader.ReadAll(Codecs.Of<Step>(), json, "It"));

        Assert.Equal("It cannot be read: $ is not valid Unicode.", refusal.Message);
    }

    [Fact]
    public void An_enum_whose_members_share_a_name_cannot_be_kept() =>
        Assert.EndsWith(
            "Two of its members have the name 'Gray' in JSON. Rename one.",
            Codecs.Of<Shade>().Problem,
            StringComparison.Ordinal
        );

    [Theory]
    [InlineData("shared object", "KeptState.orders[] is an object that another member holds too")]
    [InlineData("shared list", "KeptState.tags is an object that another member holds too")]
    [InlineData("field that holds a part of the state", "KeptState.tags is an object that another member holds too")]
    [InlineData("elements that have become equal", "KeptState.marks has two equal keys")]
    [InlineData("view", "KeptState.view is a query or a view")]
    [InlineData("comparer", "KeptState.names has a comparer")]
    [InlineData("half a character", "KeptState.tags[] is not valid Unicode")]
    [InlineData("subclass of a list", "KeptState.tags is a CountedList, and would be read back as a List")]
    [InlineData("set as a collection", "KeptState.any is a HashSet<String>, and would be read back as a List")]
    public async Task A_call_whose_state_would_lose_something_is_refused_and_the_grain_stays_usable(
        string change,
        string problem
    )
    {
        var grain = new ReplicatedGrainTester(typeof(KeptValueGrain)).GetGrain<IKeptValueGrain>("a");
        await grain.Change("nothing");

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => grain.Change(change));

        Assert.StartsWith(
            $"The state of KeptValueGrain/a cannot be kept: {problem}",
            refusal.Message,
            StringComparison.Ordinal
        );
        Assert.Equal(2, await grain.Change("nothing"));
    }

    [Theory]
    [InlineData("shared record")]
    [InlineData("shared read-only list")]
    [InlineData("ordinal comparer")]
    [InlineData("sorted names")]
    [InlineData("array as a list")]
    [InlineData("subclass of the state")]
    public async Task A_state_that_can_be_stored_without_loss_is_accepted(string change)
    {
        var grain = new ReplicatedGrainTester(typeof(KeptValueGrain)).GetGrain<IKeptValueGrain>("a");

        Assert.Equal((1, 2), (await grain.Change(change), await grain.Change("nothing")));
    }

    [Fact]
    public async Task An_argument_that_would_change_in_transit_is_not_sent()
    {
        var grain = new ReplicatedGrainTester(typeof(KeptValueGrain)).GetGrain<IKeptValueGrain>("a");

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => grain.Change("\U0001F600"[..1]));

        Assert.StartsWith(
            "An argument cannot be kept: String is not valid Unicode",
            refusal.Message,
            StringComparison.Ordinal
        );
        Assert.False(refusal.MayHaveExecuted);
        Assert.Equal(0, await grain.Count());
    }

    [Fact]
    public async Task A_nested_call_whose_result_cannot_be_kept_has_changed_nothing()
    {
        var grains = new ReplicatedGrainTester(typeof(KeptValueGrain));

        Assert.StartsWith(
            "The result cannot be kept",
            await grains.GetGrain<IKeptValueGrain>("a").TryOther(),
            StringComparison.Ordinal
        );
        Assert.Equal(0, await grains.GetGrain<IKeptValueGrain>("b").Count());
    }

    [Fact]
    public void An_object_that_contains_itself_is_refused()
    {
        var child = new Order();
        child.Parent = child;

        var refusal = Assert.Throws<OperationRejectedException>(() =>
            ValueWriter.ToElement(Codecs.Of<Order>(), child, "It")
        );

        Assert.Contains("Keep it in one place and its key elsewhere", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_local_time_is_refused() =>
        Assert.StartsWith(
            "It cannot be kept: DateTime is a local time",
            Assert
                .Throws<OperationRejectedException>(() =>
                    ValueWriter.ToElement(Codecs.Of<DateTime>(), DateTime.UnixEpoch.ToLocalTime(), "It")
                )
                .Message,
            StringComparison.Ordinal
        );

    [Fact]
    public void A_member_that_was_not_stored_has_its_default()
    {
        Assert.Equal(new Limit(1, Tries: 3), Read<Limit>("""{"cents":1}"""));
        Assert.Equal(new Range(1, To: 3), Read<Range>("""{"from":1}"""));
        Assert.Equal(
            (100, 3, 7),
            Read<Purse>("""{"0":100}""") is var purse ? (purse.Cents, purse.Limit, purse.Cache) : default
        );
    }

    private static T Read<T>(string json) => (T)Reader.ReadAll(Codecs.Of<T>(), JsonElement.Parse(json), "It")!;

    private static void Keeps<T>(T value, string json)
    {
        Assert.Equal(json, Write(value));
        Assert.Equal(json, Write(Read<T>(json)));

        static string Write(T value) =>
            Encoding.UTF8.GetString(
                Services.StoredForm.ToJson(ValueWriter.Encode(Codecs.Of<T>(), value, ValueUse.State, "It"))
            );
    }

    public interface IKeptValueGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task<int> Change(string change);

        Task<string> Spoil();

        Task<string> TryOther();

        [ReadOnly]
        Task<int> Count();
    }

    public sealed class KeptValueGrain : ReplicatedGrain<KeptState>, IKeptValueGrain
    {
        public List<string>? Alias { get; set; }

        public Task<int> Change(string change)
        {
            var label = new Label("a", new List<string> { "b" });
            _ = change switch
            {
                "shared object" => State.Orders = [State.Last = new()],
                "shared list" => State.View = State.Tags,
                "field that holds a part of the state" => Alias = State.Tags,
                "elements that have become equal" => State.Marks.Last().Number = 1,
                "view" => State.View = State.Tags.AsReadOnly(),
                "comparer" => State.Names = new(StringComparer.OrdinalIgnoreCase),
                "half a character" => State.Tags = ["\U0001F600"[..1]],
                "subclass of a list" => State.Tags = new ContractTests.CountedList(),
                "set as a collection" => State.Any = new HashSet<string>(),
                "shared record" => State.Limits = [.. Enumerable.Repeat(new Limit(1), 2)],
                "shared read-only list" => State.Labels = [label, label with { Name = "c" }],
                "ordinal comparer" => State.Names = new(StringComparer.Ordinal) { "a" },
                "sorted names" => State.Sorted = new() { "b", "A" },
                "array as a list" => State.View = "a b".Split(' '),
                "subclass of the state" => State = new BigDrawer(),
                _ => (object?)null,
            };
            return Task.FromResult(++State.Calls);
        }

        public Task<string> Spoil()
        {
            State.Calls++;
            return Task.FromResult("\U0001F600"[..1]);
        }

        public async Task<string> TryOther()
        {
            try
            {
                return await GrainFactory.GetGrain<IKeptValueGrain>("b").Spoil();
            }
            catch (OperationRejectedException refusal)
            {
                return refusal.Message;
            }
        }

        public Task<int> Count() => Task.FromResult(State.Calls);
    }

    public class KeptState
    {
        public int Calls { get; set; }

        public Order? Last { get; set; }

        public List<Order> Orders { get; set; } = [];

        public IReadOnlyList<string> View { get; set; } = [];

        public List<string> Tags { get; set; } = [];

        public ICollection<string> Any { get; set; } = [];

        public HashSet<string> Names { get; set; } = [];

        public HashSet<Mark> Marks { get; } = [new() { Number = 1 }, new() { Number = 2 }];

        public SortedSet<string>? Sorted { get; set; }

        public ImmutableList<Label> Labels { get; set; } = [];

        public ImmutableList<Limit> Limits { get; set; } = [];
    }

    public enum Shade
    {
        Gray,

        [JsonStringEnumMemberName(nameof(Gray))]
        Grey,
    }

    public sealed record Mark
    {
        public int Number { get; set; }
    }

    public sealed class BigDrawer : KeptState;

    public sealed class Order
    {
        public Order? Parent { get; set; }
    }

    public sealed record Label(string Name, IReadOnlyList<string>? Tags);

    public sealed record Limit(long Cents, int Tries = 3);

    public readonly record struct Range(int From, int To = 3);

    public class Purse
    {
        [Id(0)]
        private long _cents;

        public long Cents => _cents;

        public List<string> Items { get; } = [];

        /// <summary>
        /// The setter doubles the value, so this property reveals whether loading the state runs setters.
        /// </summary>
        public long Doubled
        {
            get;
            private set => field = 2 * value;
        }

        public int Limit { get; init; } = 3;

        [field: NonSerialized]
        public int Cache { get; set; } = 7;

        public Purse Add(long cents)
        {
            Doubled = _cents += cents;
            Items.Add($"{cents}");
            return this;
        }
    }

    public sealed class BigPurse : Purse
    {
        [Id(0)]
        public int Extra { get; set; }
    }

    public readonly struct Money(long cents)
    {
        public long Cents => cents;
    }

    public abstract record Step;

    public sealed record Shipped(string Carrier) : Step;

    [Alias("gone")]
    public sealed record Lost : Step;
}
