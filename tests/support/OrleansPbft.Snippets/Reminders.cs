// The code of docs/guides/events.md.
using Orleans.Concurrency;
using OrleansPbft;

namespace Snippets.Reminders;

public interface ISeat : IReplicatedGrain, IGrainWithStringKey
{
    Task Reserve(string guest);
}

public sealed class Seat : ReplicatedGrain, ISeat, IRemindable
{
    private string? _guest;

    public Task Reserve(string guest)
    {
        if (_guest is not null)
            throw new InvalidOperationException($"{Key} is reserved.");
        _guest = guest;
        return RegisterOrUpdateReminder("release", TimeSpan.FromMinutes(15), Timeout.InfiniteTimeSpan);
    }

    public Task ReceiveReminder(string name, TickStatus status)
    {
        _guest = null;
        return Task.CompletedTask;
    }
}

public interface IInbox : IReplicatedGrain, IGrainWithStringKey
{
    [OneWay, GrainsOnly]
    Task Deliver(string message);
}

public interface INewsletter : IReplicatedGrain, IGrainWithStringKey
{
    Task Cancel();
    Task Announce(List<string> readers, string message);
}

public sealed class Newsletter : ReplicatedGrain, INewsletter
{
    public async Task Cancel()
    {
        if (await GetReminder("release") is { } reminder)
            await UnregisterReminder(reminder);
    }

    public async Task Announce(List<string> readers, string message)
    {
        foreach (var reader in readers)
            await GrainFactory.GetGrain<IInbox>(reader).Deliver(message);
    }
}
