using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft;

namespace Vault;

public sealed record PactTotal(string Pact, long Cents);

[Private]
public interface IPact : IReplicatedGrain, IGrainWithStringKey
{
    static IndexName<IPact> ByCents => new("Cents");

    /// <summary>Returns the new total.</summary>
    Task<long> Charge(long cents);

    /// <summary>Discloses the total.</summary>
    Task Report();

    /// <summary>Lists the charges with their callers, in order.</summary>
    [ReadOnly]
    Task<string> List();
}

/// <summary>A public grain with the disclosures of one circle, whose id is its key.</summary>
public interface IBulletin : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly, AllowAnonymous]
    Task<string> List();
}

[Authorize(Roles = "billing"), KeepHistory(Days = 36_500)]
[AllowRead(GrainData.Keys | GrainData.State | GrainData.History, Roles = "billing")]
public sealed class Pact([FromKeyedServices("charges")] IReplicatedList<string> charges) : ReplicatedGrain, IPact
{
    private long _cents;

    [Indexed]
    public long Cents => _cents;

    public Task<long> Charge(long cents)
    {
        charges.Add($"{CallerName} {cents}");
        return Task.FromResult(_cents += cents);
    }

    public Task Report()
    {
        Disclose(new PactTotal(Key, _cents));
        return Task.CompletedTask;
    }

    public Task<string> List() => Task.FromResult(string.Join(", ", charges));
}

[ImplicitStreamSubscription(Disclosure.Stream)]
public sealed class Bulletin([FromKeyedServices("totals")] IReplicatedList<string> totals)
    : ReplicatedGrain,
        IBulletin,
        IAsyncObserver<Disclosure>
{
    public Task<string> List() => Task.FromResult(string.Join(", ", totals));

    public Task OnNextAsync(Disclosure item, StreamSequenceToken? token = null)
    {
        var total = item.Read<PactTotal>();
        totals.Add($"{total.Pact} {total.Cents}");
        return Task.CompletedTask;
    }

    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
}
