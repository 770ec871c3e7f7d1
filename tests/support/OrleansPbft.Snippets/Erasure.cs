// The code of docs/guides/erasure.md.
using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Snippets.Erasure;

public interface IPerson : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Rename(string name);
    Task Forget();
}

[KeepHistory, AllowRead(GrainData.History, Roles = "privacy")]
public sealed class Person : ReplicatedGrain, IPerson
{
    private string? _name;

    [Authorize(Roles = "clerk")]
    public Task Rename(string name)
    {
        _name = name;
        return Task.CompletedTask;
    }

    [Authorize(Roles = "privacy"), AllowWhenFull]
    public Task Forget()
    {
        DeleteGrain(); // fields, states, collections, a journaled grain's log, index entries and reminders
        EraseHistory(); // history, events and stream items; also works without [KeepHistory]
        return Task.CompletedTask;
    }
}
