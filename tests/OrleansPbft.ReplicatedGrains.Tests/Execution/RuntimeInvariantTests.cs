using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface IInvariantGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task PeekAtLostEntry(bool catches);

    Task ThrowUnreachable();

    /// <summary>Sends two texts of this length in a one-way call. Returns false if that is refused.</summary>
    Task<bool> TrySend(int length);

    [OneWay]
    Task Receive(string first, string second);

    Task<int> CountQueued();
}

[Trusted]
public sealed class InvariantGrain([FromKeyedServices("queue")] IReplicatedQueue<int> queue)
    : ReplicatedGrain,
        IInvariantGrain
{
    public Task PeekAtLostEntry(bool catches)
    {
        var state = GrainTransaction.Current!.State;
        state.Delete(CollectionHeader.Entries + state.Keys(CollectionHeader.Entries).Single());
        try
        {
            queue.Peek();
        }
        catch (Exception) when (catches)
        {
            // An application may ignore any exception.
        }

        return Task.CompletedTask;
    }

    public Task ThrowUnreachable() => throw new UnreachableException();

    public Task<bool> TrySend(int length)
    {
        var text = new string('x', length);
        var sent = GrainFactory.GetGrain<IInvariantGrain>(Key).Receive(text, text);
        sent.Ignore();
        return Task.FromResult(sent.IsCompletedSuccessfully);
    }

    public Task Receive(string first, string second)
    {
        queue.Enqueue(first.Length);
        return Task.CompletedTask;
    }

    public Task<int> CountQueued() => Task.FromResult(queue.Count);
}

public sealed class RuntimeInvariantTests
{
    private readonly ExecutedGrains _grains = new(replicas: 3, new ServiceCollection(), typeof(InvariantGrain));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void No_replica_endorses_a_call_in_which_an_invariant_is_violated(bool grainCatches)
    {
        Call(nameof(IInvariantGrain.Receive), "", "");

        var result = Call(nameof(IInvariantGrain.PeekAtLostEntry), grainCatches);

        Assert.Equal(ExecutionStatus.NotFinished, result.Status);
        Assert.Single(_grains.Service.Values.Keys(CollectionHeader.Entries));
        Assert.Equal("1", $"{Call(nameof(IInvariantGrain.CountQueued))}");
    }

    [Fact]
    public void An_UnreachableException_of_a_grain_is_an_ordinary_failure() =>
        Assert.Equal(ExecutionStatus.Rejected, Call(nameof(IInvariantGrain.ThrowUnreachable)).Status);

    [Fact]
    public void A_one_way_call_that_is_too_large_to_store_blocks_no_other_work()
    {
        Assert.Equal("false", $"{Call(nameof(IInvariantGrain.TrySend), ServiceState.MaxBytes / 2)}");
        Assert.Equal("true", $"{Call(nameof(IInvariantGrain.TrySend), 1)}");

        _grains.RunScheduled();

        Assert.Equal("1", $"{Call(nameof(IInvariantGrain.CountQueued))}");
    }

    /// <summary>Work is postponed after ordering, where an exception would halt every replica.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public void The_largest_one_way_call_that_is_accepted_can_be_postponed()
    {
        var now = Instant.Of(new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero));
        var state = _grains.Service.Values;
        var scheduled = new WorkStore(state);
        var empty = state.Save();
        var length = ServiceState.MaxBytes - (16 << 10);
        for (var step = 8 << 10; step > 0; step /= 2)
        {
            if (Record.Exception(() => scheduled.Add(CallWith(length + step))) is not OperationRejectedException)
                length += step;
            state.RollbackTo(empty);
        }

        scheduled.Add(CallWith(length));
        for (var hours = 0; hours < 3; hours++)
            _grains.Service.Applier.OnDiscarded(
                Client.GrainCall.Remind.Encode(),
                new(
                    default,
                    now.Plus(TimeSpan.FromHours(hours)),
                    new(hours + 1),
                    Position: 0,
                    Seed: 0,
                    FormatVersions.Newest
                )
            );

        Assert.Equal(2, Assert.Single(scheduled.All).Postponements);

        OneWayCall CallWith(int chars) =>
            new(
                "Grain",
                "a",
                "Receive",
                now.Microseconds,
                default,
                "Grain/b",
                Caller: null,
                [new(Formats.Text.Encode(new string('x', chars)))]
            );
    }

    private OperationResult Call(string method, params object[] arguments) =>
        _grains.Submit(ExecutedGrains.Authority, ExecutedGrains.CallOf<InvariantGrain>(method, arguments).Encode())[0];
}
