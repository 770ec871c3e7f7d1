using System.Collections.Immutable;
using System.Numerics;
using System.Text;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A value in a state, an argument or a result is kept or refused, and never changed.</summary>
public sealed class KeptValueTests
{
    public static TheoryData<string, string> Losses =>
        new()
        {
            { "private field", "Drawer.Mixed._extra would be read back as another value" },
            { "skipped default", "Drawer.Tries would be read back as another value" },
            { "shared object", "Drawer.Orders[] is an object that another member holds too" },
            { "shared list", "Drawer.Tags is an object that another member holds too" },
            { "comparer", "Drawer.Names has a comparer" },
            { "half a character", "Drawer.Tags[] is not valid Unicode" },
            { "subclass of the state", "Drawer is a BigDrawer, and would be read back as a Drawer" },
            { "subclass of a list", "Drawer.Tags is a CountedList, and would be read back as a List" },
            { "parameter with another name", "could not be read again: InvalidOperationException" },
            { "setter that needs a later member", "could not be read again: ArgumentException" },
        };

    [Theory]
    [InlineData(typeof(PrivateField), "Box.State._cents would not be kept.")]
    [InlineData(typeof(PrivateList), "Box.State._items would not be kept.")]
    [InlineData(typeof(Internal), "Box.State.Cents would not be kept.")]
    [InlineData(typeof(PrivateSetter), "Box.State._cents would not be kept.")]
    [InlineData(
        typeof(Holder<BigInteger>),
        "Box.State.value is of the type BigInteger, whose value would not be kept."
    )]
    [InlineData(
        typeof(Holder<StringBuilder>),
        "Box.State.value is of the type StringBuilder, whose value would not be kept."
    )]
    [InlineData(typeof(Holder<Money>), "Box.State.value.cents would not be kept.")]
    [InlineData(typeof(Holder<Step>), "Box.State.value can be a Shipped, which would be read back as a Step.")]
    public void A_type_that_would_lose_something_is_refused_at_the_start(Type state, string problem)
    {
        var grain = typeof(ContractTests.Grain<>).MakeGenericType(state);

        var refusal = Assert.Throws<NotSupportedException>(() =>
            new GrainClasses([grain], new ServiceCollection().BuildServiceProvider())
        );

        Assert.StartsWith(problem, refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Losses))]
    public async Task A_call_whose_state_would_lose_something_is_refused_and_the_grain_stays_usable(
        string change,
        string problem
    )
    {
        var desk = new ReplicatedGrainTester(typeof(Desk)).GetGrain<IDesk>("a");
        await desk.Change("nothing");

        var refusal = await Assert.ThrowsAsync<OperationRejectedException>(() => desk.Change(change));

        Assert.StartsWith("The value at Desk/a", refusal.Message, StringComparison.Ordinal);
        Assert.Contains(problem, refusal.Message, StringComparison.Ordinal);
        Assert.Equal(2, await desk.Change("nothing"));
    }

    [Theory]
    [InlineData("setter with a body")]
    [InlineData("shared record")]
    [InlineData("shared read-only list")]
    [InlineData("ordinal comparer")]
    [InlineData("ignored member")]
    [InlineData("array as a list")]
    public async Task What_json_keeps_is_accepted(string change)
    {
        var desk = new ReplicatedGrainTester(typeof(Desk)).GetGrain<IDesk>("a");

        Assert.Equal((1, 2), (await desk.Change(change), await desk.Change("nothing")));
    }

    [Fact]
    public async Task An_argument_that_would_arrive_as_something_else_is_not_sent()
    {
        var desk = new ReplicatedGrainTester(typeof(Desk)).GetGrain<IDesk>("a");

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => desk.Take(new Mixed().WithExtra()));

        Assert.StartsWith("An argument cannot be kept: Mixed._extra", refusal.Message, StringComparison.Ordinal);
        Assert.False(refusal.MayHaveExecuted);
        Assert.Equal(0, await desk.Count());
    }

    [Theory]
    [InlineData("result", "The result could not be read again")]
    [InlineData("argument", "An argument cannot be kept")]
    [InlineData("key", "The key of a grain is not valid Unicode")]
    public async Task A_value_that_is_lost_between_grains_fails_the_transaction_although_it_is_caught(
        string what,
        string problem
    )
    {
        var grains = new ReplicatedGrainTester(typeof(Desk));

        var refusal = await Assert.ThrowsAsync<OperationRejectedException>(() =>
            grains.GetGrain<IDesk>("a").TryOther(what)
        );

        Assert.StartsWith(problem, refusal.Message, StringComparison.Ordinal);
        Assert.Equal((0, 0), (await grains.GetGrain<IDesk>("a").Count(), await grains.GetGrain<IDesk>("b").Count()));
    }

    public interface IDesk : IReplicatedGrain
    {
        Task<int> Change(string change);

        Task Take(Mixed mixed);

        Task<Outcome> Pay();

        Task TryOther(string what);

        [ReadOnly]
        Task<int> Count();
    }

    public sealed class Desk : ReplicatedGrain<Drawer>, IDesk
    {
        public Task<int> Change(string change)
        {
            switch (change)
            {
                case "private field":
                    State.Mixed.WithExtra();
                    break;
                case "skipped default":
                    State.Tries = 0;
                    break;
                case "shared object":
                    State.Orders.Add(State.Last = new());
                    break;
                case "shared list":
                    State.View = State.Tags;
                    break;
                case "comparer":
                    State.Names = new(StringComparer.OrdinalIgnoreCase);
                    break;
                case "half a character":
                    State.Tags.Add("\U0001F600"[..1]);
                    break;
                case "subclass of the state":
                    State = new BigDrawer();
                    break;
                case "subclass of a list":
                    State.Tags = new CountedList();
                    break;
                case "parameter with another name":
                    State.Payout = new("DE02");
                    break;
                case "setter that needs a later member":
                    (State.Limit, State.Cents) = (50, -20);
                    break;
                case "setter with a body":
                    State.Mixed.Plain = 7;
                    break;
                case "shared record":
                    State.Labels = [.. Enumerable.Repeat(new Label("a", ["b"]), 2)];
                    break;
                case "shared read-only list":
                    State.Labels = [new("a", new List<string> { "b" })];
                    State.Labels = State.Labels.Add(State.Labels[0] with { Name = "c" });
                    break;
                case "ordinal comparer":
                    State.Names = new(StringComparer.Ordinal) { "a" };
                    break;
                case "ignored member":
                    State.Cache = 7;
                    break;
                case "array as a list":
                    State.View = "a b".Split(' ');
                    break;
            }

            return Task.FromResult(++State.Calls);
        }

        public Task Take(Mixed mixed) => Change("nothing");

        public Task<Outcome> Pay()
        {
            State.Calls++;
            return Task.FromResult(Outcome.Ok());
        }

        public async Task TryOther(string what)
        {
            State.Calls++;
            try
            {
                if (what == "result")
                    await GrainFactory.GetGrain<IDesk>("b").Pay();
                else if (what == "argument")
                    await GrainFactory.GetGrain<IDesk>("b").Take(new Mixed().WithExtra());
                else
                    await GrainFactory.GetGrain<IDesk>("\U0001F600"[..1]).Change("nothing");
            }
            catch (OperationRejectedException)
            {
                State.Calls++;
            }
        }

        public Task<int> Count() => Task.FromResult(State.Calls);
    }

    public class Drawer
    {
        public int Calls { get; set; }

        public Mixed Mixed { get; set; } = new();

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public int Tries { get; set; } = 2;

        [JsonIgnore]
        public int Cache { get; set; }

        public Order? Last { get; set; }

        public List<Order> Orders { get; set; } = [];

        public IReadOnlyList<string> View { get; set; } = [];

        public List<string> Tags { get; set; } = [];

        public HashSet<string> Names { get; set; } = [];

        public ImmutableList<Label> Labels { get; set; } = [];

        public Iban? Payout { get; set; }

        public long Cents
        {
            get;
            set => field = value >= -Limit ? value : throw new ArgumentException("Overdrawn.");
        }

        public long Limit { get; set; }
    }

    public sealed class BigDrawer : Drawer;

    public sealed class CountedList : List<string>;

    public sealed class Order
    {
        public bool IsPaid { get; set; }
    }

    public sealed record Label(string Name, IReadOnlyList<string> Tags);

    /// <summary>
    /// Only its values can show that a field is lost, because a setter with a body may fill any field.
    /// </summary>
    [GenerateSerializer]
    public sealed class Mixed
    {
        [Id(0)]
        private int _plain;

        [Id(1)]
        private int _extra;

        public int Plain
        {
            get => _plain;
            set => _plain = value;
        }

        public Mixed WithExtra()
        {
            _extra = checked(_extra + 1);
            return this;
        }
    }

    public sealed class Iban(string text)
    {
        public string Value { get; init; } = text.Trim();
    }

    [GenerateSerializer]
    public sealed class Outcome
    {
        private Outcome() { }

        [Id(0)]
        public bool IsOk { get; init; }

        public static Outcome Ok() => new() { IsOk = true };
    }

    public sealed class Holder<T>
    {
        public T? Value { get; set; }
    }

    public sealed class PrivateField
    {
        private long _cents;

        public long Cents => _cents;

        public void Add(long cents) => _cents += cents;
    }

    public sealed class PrivateList
    {
        private readonly List<string> _items = [];

        public IReadOnlyList<string> Items => _items;
    }

    public sealed class Internal
    {
        internal long Cents { get; set; }
    }

    public sealed class PrivateSetter
    {
        private long _cents;

        public long Cents
        {
            get => _cents;
            private set => _cents = value;
        }
    }

    public readonly struct Money(long cents)
    {
        public long Cents => cents;
    }

    [JsonDerivedType(typeof(Shipped))]
    public record Step;

    public sealed record Shipped : Step;
}
