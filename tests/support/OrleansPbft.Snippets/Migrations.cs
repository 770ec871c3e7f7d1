// The code of docs/guides/migrations.md.
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft;
using OrleansPbft.Testing;
using Xunit;

namespace Snippets.Migrations;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task<decimal> Balance();
}

public interface IMember : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task<int> CountVisits();
}

[Retired(0)]
[AllowAnonymous]
public sealed class Account : ReplicatedGrain, IAccount
{
    [Id(1)]
    private decimal _euros;

    public Task<decimal> Balance() => Task.FromResult(_euros);

    [Migration(1)]
    private void ConvertToEuros([FromField(0)] long cents) => _euros = cents / 100m;
}

[Retired(0)]
[Authorize]
public sealed class Member([FromKeyedServices("visits")] IReplicatedList<DateOnly> visits) : ReplicatedGrain, IMember
{
    public Task<int> CountVisits() => Task.FromResult(visits.Count);

    [Migration(1, PageSize = 200)]
    private void MoveVisits([FromField(0)] List<DateOnly> page) => page.ForEach(visits.Add);
}

public interface ITill : IReplicatedGrain, IGrainWithStringKey
{
    Task Take(long cents);
}

public sealed record Taken(long Cents);

public sealed class Takings
{
    public long Total { get; set; }

    public void Apply(Taken taken) => Total += taken.Cents;
}

[Authorize]
public sealed class Till : ReplicatedJournaledGrain<Takings>, ITill
{
    public Task Take(long cents)
    {
        RaiseEvent(new Taken(cents));
        return ConfirmEvents();
    }

    [Migration(1)]
    private async Task Recount()
    {
        State.Total = 0;
        foreach (var @event in await RetrieveConfirmedEvents(0, Version))
            TransitionState(State, @event);
    }
}

public static class Examples
{
    public static async Task Rehearse()
    {
        var grains = new ReplicatedGrainTester(typeof(Account));
        grains.Import(File.ReadAllText("version-1.jsonl"), "field:Account.0", "keep-past:field:Account.0");
        grains.RunScheduledWork();

        Assert.Equal(1.50m, await grains.GetGrain<IAccount>("alice").Balance());
    }
}
