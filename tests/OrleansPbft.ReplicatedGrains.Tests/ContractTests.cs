using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What replicas could write differently is refused at the start, with its place.</summary>
public sealed class ContractTests
{
    [Theory]
    [InlineData(typeof(Grain<Dated>), "Box.State.at is of the type DateTime, which replicas could write differently")]
    [InlineData(
        typeof(Grain<Deep>),
        "Box.State.inner[].any is of the type Object, which replicas could write differently"
    )]
    [InlineData(
        typeof(Grain<Hashed>),
        "Box.State.set is of the type ImmutableHashSet<String>, which replicas could write differently"
    )]
    [InlineData(typeof(Grain<Lost>), "Box.State.names is written, but cannot be read again. Give it a public setter.")]
    [InlineData(typeof(Grain<Converted>), "Box.State.day has a converter, which may write anything. Remove it.")]
    [InlineData(typeof(Grain<Open>), "Box.State.Count is a field, which is not written. Make it a property.")]
    [InlineData(
        typeof(Grain<Ordered>),
        "Box.State.prices is of the type IReadOnlyDictionary<String, Int32>, which replicas could write differently"
    )]
    [InlineData(
        typeof(Grain<Parent>),
        "Box.State.entries[] can be a Child, of which only the Entry would be written. Add [JsonDerivedType(typeof(Child), \"name\")]"
    )]
    [InlineData(typeof(Twice), "Pair has two methods Put. Give one of them an [Alias].")]
    [InlineData(typeof(Idle), "IIdle.Count returns IAsyncEnumerable<Int32>. Let it return a Task or ValueTask.")]
    [InlineData(typeof(Nothing), "Nothing must implement one interface that is an IReplicatedGrain, not 0.")]
    public void A_grain_that_replicas_could_disagree_about_is_refused(Type grain, string problem)
    {
        Assert.StartsWith(
            problem,
            Assert.Throws<NotSupportedException>(() => Create(grain)).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Two_classes_cannot_be_the_same_grain() =>
        Assert.Equal(
            "Two classes are the grain Box. Give one of their interfaces an [Alias].",
            Assert.Throws<NotSupportedException>(() => Create(typeof(Grain<Fine>), typeof(Grain<Finer>))).Message
        );

    [Fact]
    public void The_contract_says_how_to_call_a_grain()
    {
        var classes = new GrainClasses(
            [typeof(Account)],
            new ServiceCollection().AddSingleton(new Fees(0)).BuildServiceProvider()
        );

        Assert.Equal(
            [
                "Balance(): Int64",
                "Close()",
                "Deposit(Int64 cents): Int64",
                "Meet(): String",
                "Rename(Profile profile)",
                "Transfer(String to, Int64 cents)",
                "TryTransfer(String to, Int64 cents): String",
                "Who(): Profile",
            ],
            Assert.Single(classes.Contracts).Methods.Select(static method => method.ToString())
        );
        Assert.Empty(classes.Uncounted);
    }

    private static GrainClasses Create(params Type[] types) =>
        new(types, new ServiceCollection().BuildServiceProvider());

    public interface IBox : IReplicatedGrain
    {
        Task<int> Open();
    }

    public interface IPair : IReplicatedGrain
    {
        Task Put(int one);

        Task Put(string one);
    }

    public interface IIdle : IReplicatedGrain
    {
        IAsyncEnumerable<int> Count();
    }

    public sealed class Dated
    {
        public DateTime At { get; set; }
    }

    public sealed class Deep
    {
        public List<Inner> Inner { get; set; } = [];
    }

    public sealed record Inner(object Any);

    public sealed class Hashed
    {
        public ImmutableHashSet<string> Set { get; set; } = [];
    }

    public sealed class Lost
    {
        public List<string> Names { get; } = [];
    }

    public sealed class Open
    {
#pragma warning disable CA1051 // that is what is wrong
        public int Count;
#pragma warning restore CA1051
    }

    public sealed class Ordered
    {
        public IReadOnlyDictionary<string, int> Prices { get; set; } = new Dictionary<string, int>();
    }

    public sealed class Parent
    {
        public List<Entry> Entries { get; set; } = [];
    }

    public record Entry(long At);

    public sealed record Child(long At, long Cents) : Entry(At);

    public sealed class Converted
    {
        [JsonConverter(typeof(JsonNumberEnumConverter<DayOfWeek>))]
        public DayOfWeek Day { get; set; }
    }

    public sealed class Fine;

    public sealed class Finer;

    public sealed class Grain<TState> : ReplicatedGrain<TState>, IBox
        where TState : class, new()
    {
        public Task<int> Open() => Task.FromResult(1);
    }

    public sealed class Twice : ReplicatedGrain, IPair
    {
        public Task Put(int one) => Task.CompletedTask;

        public Task Put(string one) => Task.CompletedTask;
    }

    public sealed class Idle : ReplicatedGrain, IIdle
    {
        public IAsyncEnumerable<int> Count() => throw new NotSupportedException();
    }

    public sealed class Nothing : ReplicatedGrain;
}
