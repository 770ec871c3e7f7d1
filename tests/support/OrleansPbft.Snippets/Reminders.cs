// The code of docs/guides/events.md.
using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Snippets.Reminders;

public interface ISeat : IReplicatedGrain, IGrainWithStringKey
{
    Task Reserve(string guest);
}

[Authorize]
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

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        _guest = null;
        return Task.CompletedTask;
    }
}
