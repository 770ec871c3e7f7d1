using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft;

namespace Harbour;

public interface IVessel : IReplicatedGrain, IGrainWithStringKey
{
    static IndexName<IVessel> ByOwner => new("Owner");

    /// <summary>Stores the vessel, and subscribes it to the office's notices.</summary>
    [Authorize(Roles = "clerk")]
    Task Register(string owner, string currency, long cents);

    /// <summary>Returns the seller, who must be the caller.</summary>
    [Authorize]
    Task<string> Sell(string buyer);

    /// <summary>Deletes the vessel, and erases its history and its events.</summary>
    [Authorize(Roles = "clerk")]
    Task Scrap();

    [OneWay, GrainsOnly]
    Task Inspect(string note);

    /// <summary>Lists the owner, the value in euros, the notices and the inspections.</summary>
    [ReadOnly, AllowAnonymous]
    Task<string> Describe();
}

public sealed record Sold([property: Id(0)] string Seller, [property: Id(1)] string Buyer);

/// <summary>
/// Edition 2 converts the value to euros, which fails while the office has no rate for the currency. Work for such a
/// vessel is held. Edition 3 corrects the migration with a default rate.
/// </summary>
[KeepHistory(Days = 36_500)]
[AllowRead(GrainData.State | GrainData.Events | GrainData.History, OwnerOnly = true)]
[AllowRead(
    GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History | GrainData.Changes,
    Roles = "clerk"
)]
#if !EDITION_1
[Retired(0)]
#endif
public sealed class Vessel(
    [FromKeyedServices("notices")] IReplicatedList<string> notices,
    [FromKeyedServices("inspections")] IReplicatedList<string> inspections
) : ReplicatedGrain, IVessel
{
#if EDITION_1
    [Id(0)]
    private long _cents;
#endif

    [Id(1)]
    private string? _currency;

    [Id(2)]
    private string? _owner;

#if !EDITION_1
    [Id(3)]
    private decimal _euros;
#endif

    [Indexed]
    public string? Owner => _owner;

    protected override IEnumerable<string> Owners => _owner is null ? [] : [_owner];

    public async Task Register(string owner, string currency, long cents)
    {
        (_owner, _currency) = (owner, currency);
#if EDITION_1
        _cents = cents;
#else
        await ConvertToEuros(cents);
#endif
        await this.GetStreamProvider("any").GetStream<string>("notices", Office.Name).SubscribeAsync(OnNotice);
    }

    public Task<string> Sell(string buyer)
    {
        if (CallerName != _owner)
            throw new UnauthorizedAccessException($"Only the owner can sell {Key}.");
        Publish(new Sold(_owner!, buyer));
        _owner = buyer;
        return Task.FromResult(CallerName!);
    }

    public Task Scrap()
    {
        DeleteGrain();
        EraseHistory();
        return Task.CompletedTask;
    }

    public Task Inspect(string note)
    {
        inspections.Add(note);
        return Task.CompletedTask;
    }

    public Task<string> Describe()
    {
#if EDITION_1
        var value = FormattableString.Invariant($"{_cents} cents of {_currency}");
#else
        var value = FormattableString.Invariant($"{_euros:F2}");
#endif
        return Task.FromResult($"{_owner}; {value}; {string.Join(' ', notices)}; {string.Join(' ', inspections)}");
    }

    private Task OnNotice(string notice, StreamSequenceToken? token)
    {
        notices.Add(notice);
        return Task.CompletedTask;
    }

#if !EDITION_1
    [Migration(1)]
    private async Task ConvertToEuros([FromField(0)] long cents)
    {
        var rate = await GrainFactory.GetGrain<IOffice>(Office.Name).FindRate(_currency!);
#if EDITION_2
        _euros = cents / 100m * (rate ?? throw new InvalidOperationException($"{_currency} has no rate."));
#else
        _euros = cents / 100m * (rate ?? Office.DefaultRate);
#endif
    }
#endif
}
