using System.Collections.Immutable;
using System.Text;
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// Unsupported grain code is rejected before anything runs, with an error that names the location and an alternative.
/// </summary>
public sealed class ContractTests
{
    [Theory]
    [InlineData(typeof(Grain<Deep>), "Box.state.inner[].any is of the type Object, which cannot be kept. Use a number")]
    [InlineData(
        typeof(Grain<Holder<ImmutableQueue<string>>>),
        "Box.state.value is of the type ImmutableQueue<String>, which cannot be kept. Write ImmutableList<String> instead."
    )]
    [InlineData(
        typeof(Grain<Holder<StringBuilder>>),
        "Box.state.value is of the type StringBuilder, which cannot be kept."
    )]
    [InlineData(typeof(Grain<Holder<Action>>), "Box.state.value is of the type Action, which cannot be kept.")]
    [InlineData(
        typeof(Grain<Holder<CountedList>>),
        "Box.state.value is of the type CountedList, which cannot be kept. Use a List"
    )]
    [InlineData(
        typeof(Grain<Holder<IOrdinaryGrain>>),
        "Box.state.value is of the type IOrdinaryGrain, which cannot be kept. Only a reference to a replicated grain can."
    )]
    [InlineData(
        typeof(Grain<Holder<IGrain>>),
        "Box.state.value is of the type IGrain, which cannot be kept. Only a reference to a replicated grain can"
    )]
    [InlineData(
        typeof(Grain<Holder<Three>>),
        "Box.state.value is of the type Three, which cannot be kept. Use an array."
    )]
    [InlineData(typeof(Grain<>), "Grain<TState> is generic, which a replicated grain cannot be.")]
    [InlineData(
        typeof(GrainWithoutInterface),
        "GrainWithoutInterface must implement an interface that extends IReplicatedGrain."
    )]
    [InlineData(typeof(Account), "Account asks for a Fees, which is not registered.")]
    public void An_invalid_grain_class_is_refused(Type grain, string problem) =>
        Assert.StartsWith(
            problem,
            Assert.Throws<NotSupportedException>(() => Create(grain)).Message,
            StringComparison.Ordinal
        );

    /// <summary>
    /// Results of ordered calls are stored in the replicated sessions, but the list of grains is not part of the agreed
    /// state.
    /// </summary>
    [Fact]
    public void The_list_of_grains_is_never_the_result_of_an_ordered_call()
    {
        var grains = new ReplicatedGrainTester(typeof(CounterGrain));

        Assert.Equal(1, grains.Run(GrainCall.Describe, isReadOnly: true).GetArrayLength());
        Assert.Throws<PbftOperationException>(() => grains.Run(GrainCall.Describe, isReadOnly: false));
    }

    [Fact]
    public void The_build_gets_all_problems_of_a_class_at_once()
    {
        var problems = GrainClassCheck
            .FindProblems(typeof(InvalidGrain).Assembly)
            .Where(static found => found.Type == typeof(InvalidGrain))
            .Select(static found => found.Problem);

        string[] expected =
        [
            "InvalidGrain.OnDeactivateAsync would never be called.",
            "IInvalidGrain has 2 kinds of keys.",
            "IInvalidGrain.Count returns IAsyncEnumerable<Int32>. Return pages, or call Publish.",
            "IInvalidGrain.Echo is generic",
            "IInvalidGrain.Guarded has [Authorize], with a policy",
            "InvalidGrain.state needs a storage name",
            "InvalidGrain.prices has keys of the type Double",
        ];
        Assert.Equal(expected, problems, static (start, problem) =>
            problem.StartsWith(start, StringComparison.Ordinal)
        );
    }

    [Fact]
    public void Two_classes_cannot_be_the_same_grain() =>
        Assert.Contains(
            "are both the grain Box.",
            Assert
                .Throws<NotSupportedException>(() => Create(typeof(Grain<Holder<int>>), typeof(Grain<Holder<long>>)))
                .Message,
            StringComparison.Ordinal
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

    public interface IBox : IReplicatedGrain, IGrainWithStringKey
    {
        Task<int> Open();
    }

    public interface IInvalidGrain : IReplicatedGrain, IGrainWithStringKey, IGrainWithGuidKey
    {
        IAsyncEnumerable<int> Count();

        Task<T> Echo<T>(T value);

        [Authorize("policy")]
        Task Guarded();
    }

    public sealed class Deep
    {
        public List<Inner> Inner { get; set; } = [];
    }

    public sealed record Inner(object Any);

    public sealed class Holder<T>
    {
        public T? Value { get; set; }
    }

    [System.Runtime.CompilerServices.InlineArray(3)]
    public struct Three
    {
        private int _first;
    }

    public sealed class CountedList : List<string>;

    public sealed class Grain<TState> : ReplicatedGrain<TState>, IBox
        where TState : class, new()
    {
        public Task<int> Open() => Task.FromResult(1);
    }

    [Trusted]
    public sealed class InvalidGrain(
        IPersistentState<int> state,
        [FromKeyedServices("prices")] IReplicatedDictionary<double, int> prices
    ) : ReplicatedGrain, IInvalidGrain
    {
        public IAsyncEnumerable<int> Count() => prices.Values.ToAsyncEnumerable();

        public Task<T> Echo<T>(T value) => Task.FromResult(value);

        public Task Guarded() => state.ClearStateAsync();

        public Task OnDeactivateAsync(DeactivationReason reason, CancellationToken token) => Guarded();
    }

    public sealed class GrainWithoutInterface : ReplicatedGrain;
}
