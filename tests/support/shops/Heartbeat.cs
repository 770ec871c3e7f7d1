using Orleans.Concurrency;
using OrleansPbft;

namespace Shops;

public interface IHeartbeat : IReplicatedGrain, IGrainWithStringKey
{
    Task Start();

    [ReadOnly]
    Task<DateTimeOffset> LastTick();
}

/// <summary>Has a periodic reminder that never ends.</summary>
public sealed class Heartbeat : ReplicatedGrain, IHeartbeat, IRemindable
{
    private DateTimeOffset _lastTick;

    public Task Start() => RegisterOrUpdateReminder("beat", TimeSpan.Zero, TimeSpan.FromSeconds(1));

    public Task<DateTimeOffset> LastTick() => Task.FromResult(_lastTick);

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.FromResult(_lastTick = Now);
}
