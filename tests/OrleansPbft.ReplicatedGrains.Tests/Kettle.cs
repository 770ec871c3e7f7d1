using Orleans.Concurrency;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface INamed : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task<string> Name();
}

public interface IKettle : INamed
{
    Task<int> Fill(int litres);

    Task Boil();

    [ReadOnly]
    Task<int> Litres();

    [ReadOnly]
    Task<bool> HasBoiled();
}

public sealed class KettleState
{
    public int Litres { get; set; }

    public bool HasBoiled { get; set; }
}

public sealed class Kettle : ReplicatedGrain<KettleState>, IKettle, IRemindable
{
    public Task<string> Name() => Task.FromResult(Key);

    public Task<int> Fill(int litres)
    {
        State.Litres += litres;
        return State.Litres > 10 ? throw new OperationRejectedException("Too full.") : Task.FromResult(State.Litres);
    }

    public Task Boil() => RegisterOrUpdateReminder("boiled", TimeSpan.FromMilliseconds(200), Timeout.InfiniteTimeSpan);

    public Task<int> Litres() => Task.FromResult(State.Litres);

    public Task<bool> HasBoiled() => Task.FromResult(State.HasBoiled);

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        State.HasBoiled = true;
        return Task.CompletedTask;
    }
}

/// <summary>An ordinary grain, which calls a replicated one.</summary>
public interface ICook : IGrainWithStringKey
{
    Task<int> Look();
}

public sealed class Cook : Grain, ICook
{
    public Task<int> Look() => GrainFactory.GetGrain<IKettle>("kitchen").Litres();
}

public interface IOven : IReplicatedGrain, IGrainWithStringKey
{
    Task<int> Bake(CancellationToken cancellationToken);
}

public sealed class OvenState
{
    public int Cakes { get; set; }
}

public sealed class Oven([Trusted] Action<CancellationToken> hold) : ReplicatedGrain<OvenState>, IOven
{
    public Task<int> Bake(CancellationToken cancellationToken)
    {
        hold(cancellationToken);
        return Task.FromResult(++State.Cakes);
    }
}

public interface IOdd : IReplicatedGrain, IGrainWithStringKey
{
    Task Count();
}

public sealed class OddState
{
    public bool IsOdd { get; set; }
}

/// <summary>
/// A deliberately nondeterministic grain. It uses a static field, so one of the four replicas in a process stores a
/// different value.
/// </summary>
[Trusted]
public sealed class Odd : ReplicatedGrain<OddState>, IOdd
{
    private static int _calls;

    public Task Count()
    {
        State.IsOdd |= Interlocked.Increment(ref _calls) == 3;
        return Task.CompletedTask;
    }
}
