using Orleans.Concurrency;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface INamed : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task<string> Name();
}

/// <summary>Counts up to 10, and has a reminder. Tests of hosting use it when any grain will do.</summary>
public interface ICounterGrain : INamed
{
    Task<int> Add(int amount);

    Task ScheduleReminder();

    [ReadOnly]
    Task<int> Count();

    [ReadOnly]
    Task<bool> WasReminded();
}

public sealed class CounterState
{
    public int Count { get; set; }

    public bool WasReminded { get; set; }
}

public sealed class CounterGrain : ReplicatedGrain<CounterState>, ICounterGrain, IRemindable
{
    public Task<string> Name() => Task.FromResult(Key);

    public Task<int> Add(int amount)
    {
        State.Count += amount;
        return State.Count > 10
            ? throw new OperationRejectedException("The count would exceed 10.")
            : Task.FromResult(State.Count);
    }

    public Task ScheduleReminder() =>
        RegisterOrUpdateReminder("due", TimeSpan.FromMilliseconds(200), Timeout.InfiniteTimeSpan);

    public Task<int> Count() => Task.FromResult(State.Count);

    public Task<bool> WasReminded() => Task.FromResult(State.WasReminded);

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        State.WasReminded = true;
        return Task.CompletedTask;
    }
}

/// <summary>An ordinary grain, which calls a replicated one.</summary>
public interface IOrdinaryGrain : IGrainWithStringKey
{
    Task<int> ReadCounter();
}

public sealed class OrdinaryGrain : Grain, IOrdinaryGrain
{
    public Task<int> ReadCounter() => GrainFactory.GetGrain<ICounterGrain>("shared").Count();
}

/// <summary>Calls an injected action before it counts, so that a test can block or observe the call.</summary>
public interface IBlockingGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task<int> Increment(CancellationToken cancellationToken);
}

public sealed class BlockingState
{
    public int Count { get; set; }
}

public sealed class BlockingGrain([Trusted] Action<CancellationToken> hold)
    : ReplicatedGrain<BlockingState>,
        IBlockingGrain
{
    public Task<int> Increment(CancellationToken cancellationToken)
    {
        hold(cancellationToken);
        return Task.FromResult(++State.Count);
    }
}

public interface INondeterministicGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Run();
}

public sealed class NondeterministicState
{
    public bool Differs { get; set; }
}

/// <summary>
/// A deliberately nondeterministic grain. It uses a static field, so one of the four replicas in a process stores a
/// different value.
/// </summary>
[Trusted]
public sealed class NondeterministicGrain : ReplicatedGrain<NondeterministicState>, INondeterministicGrain
{
    private static int _calls;

    public Task Run()
    {
        State.Differs |= Interlocked.Increment(ref _calls) == 3;
        return Task.CompletedTask;
    }
}
