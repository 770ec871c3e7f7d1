using System.Globalization;
using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Consortium;

/// <summary>Sells an asset by sealed bids. No server learns a price before the bidding has closed.</summary>
public interface IAuction : IReplicatedGrain, IGrainWithStringKey
{
    static IndexName<IAuction> ByOpeningTime => new(nameof(Auction.OpenedAt));

    /// <summary>Reserves the caller's asset. After a week, the bidding closes by itself.</summary>
    [Authorize]
    Task Open(IAsset asset);

    /// <summary>Makes or replaces the caller's bid.</summary>
    /// <param name="seal">A commitment to the price's decimal digits.</param>
    [Authorize]
    Task Bid(Commitment seal);

    /// <summary>Closes the bidding. The auction ends by itself when the time to reveal is over.</summary>
    [Authorize]
    Task Close(int secondsToReveal);

    /// <summary>Opens the caller's bid. To win, the caller must also approve the price at their account.</summary>
    [Authorize]
    Task Reveal(long price, byte[] salt);

    /// <summary>Ends the auction early, once all bids are revealed.</summary>
    [Authorize]
    Task<Outcome> End();

    /// <summary>Frees space: the seller's organisation deletes an auction that has ended, with its history.</summary>
    [Authorize(Roles = "minter"), AllowWhenFull]
    Task Delete();

    /// <summary>Returns null if there is no such auction.</summary>
    [AllowAnonymous, ReadOnly]
    Task<Standing?> Show();
}

public enum Phase
{
    Open,
    Closed,
    Ended,
}

public sealed record Offer(string Seller, IAsset Asset, DateTimeOffset OpenedAt);

/// <param name="Price">Null until it is revealed.</param>
public sealed record SealedBid(string Bidder, Commitment Seal, long? Price = null);

public sealed record Outcome(Phase Phase, string? Winner = null, long Price = 0);

public sealed record Standing(string Id, Offer Offer, List<SealedBid> Bids, DateTimeOffset? Deadline, Outcome Outcome);

[KeepHistory]
[AllowRead(GrainData.State | GrainData.History)]
public sealed class Auction([FromKeyedServices("bids")] IReplicatedDictionary<string, SealedBid> bids)
    : ReplicatedGrain,
        IAuction,
        IRemindable
{
    /// <summary>Keeps the end of an auction within the limits of one call.</summary>
    public const int MaxBids = 50;

    private const int MaxSecondsToReveal = 86_400;

    private Offer? _offer;
    private DateTimeOffset? _deadline;
    private Outcome _outcome = new(Phase.Open);

    [Indexed]
    public DateTime? OpenedAt => _offer?.OpenedAt.UtcDateTime;

    private Offer Offer => _offer ?? throw new KeyNotFoundException($"There is no auction {Key}.");

    public async Task Open(IAsset asset)
    {
        if (_offer is not null)
            throw new InvalidOperationException($"The name {Key} is taken.");
        // Otherwise a person could be named like the auction, and spend its allowances.
        if (Key.Contains('@'))
            throw new ArgumentException("The name of an auction has no @.");
        Names.RequireShort(Key);
        await AccountOf(CallerName!).RequireOpen();
        await asset.Reserve();
        _offer = new(CallerName!, asset, Now);
        await RegisterOrUpdateReminder("deadline", TimeSpan.FromDays(7), Timeout.InfiniteTimeSpan);
    }

    public Task Bid(Commitment seal)
    {
        Require(Phase.Open);
        if (CallerName == Offer.Seller)
            throw new InvalidOperationException("The seller cannot bid.");
        bids[CallerName!] = new(CallerName!, seal);
        if (bids.Count > MaxBids)
            throw new InvalidOperationException($"The auction has {MaxBids} bids already.");
        return AccountOf(CallerName!).RequireOpen();
    }

    public Task Close(int secondsToReveal)
    {
        RequireSeller();
        Require(Phase.Open);
        ArgumentOutOfRangeException.ThrowIfLessThan(secondsToReveal, 10);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(secondsToReveal, MaxSecondsToReveal);
        return CloseBidding(secondsToReveal);
    }

    public Task Reveal(long price, byte[] salt)
    {
        Require(Phase.Closed);
        if (Now >= _deadline) // the reminder may be late
            throw new InvalidOperationException("The time to reveal is over.");
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(price);
        var digits = price.ToString(CultureInfo.InvariantCulture);
        if (!bids.TryGetValue(CallerName!, out var bid) || !bid.Seal.Matches(salt, this, CallerName!, digits))
            throw new ArgumentException("That is not your bid.");
        bids[CallerName!] = bid with { Price = price };
        return Task.CompletedTask;
    }

    public Task<Outcome> End()
    {
        RequireSeller();
        Require(Phase.Closed);
        if (bids.Values.Any(static bid => bid.Price is null))
            throw new InvalidOperationException("A bid is still sealed. Wait for it, or for the deadline.");
        return Finish();
    }

    public Task Delete()
    {
        Names.RequireOrganisation(Offer.Seller, CallerDomain);
        Require(Phase.Ended);
        DeleteGrain();
        EraseHistory();
        return Task.CompletedTask;
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) =>
        _outcome.Phase switch
        {
            Phase.Open => CloseBidding(MaxSecondsToReveal),
            Phase.Closed => Finish(),
            _ => Task.CompletedTask,
        };

    public Task<Standing?> Show() =>
        Task.FromResult(_offer is null ? null : new Standing(Key, _offer, [.. bids.Values], _deadline, _outcome));

    private IAccount AccountOf(string person) => GrainFactory.GetGrain<IAccount>(person);

    private async Task CloseBidding(int secondsToReveal)
    {
        var timeToReveal = TimeSpan.FromSeconds(secondsToReveal);
        _deadline = Now + timeToReveal;
        _outcome = new(Phase.Closed);
        await RegisterOrUpdateReminder("deadline", timeToReveal, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Payment and delivery are one transaction.</summary>
    private async Task<Outcome> Finish()
    {
        _outcome = await CollectBestBid();
        await Offer.Asset.Release(_outcome.Winner ?? Offer.Seller);
        return _outcome;
    }

    /// <summary>Of equal bids, the first by name wins.</summary>
    private async Task<Outcome> CollectBestBid()
    {
        foreach (var bid in bids.Values.OrderByDescending(static bid => bid.Price ?? 0))
        {
            if (bid.Price is { } price && await TryCollect(bid.Bidder, price))
                return new(Phase.Ended, bid.Bidder, price);
        }

        return new(Phase.Ended);
    }

    private async Task<bool> TryCollect(string bidder, long price)
    {
        try
        {
            await AccountOf(bidder).Settle(Offer.Seller, price);
            return true;
        }
        catch (CannotPayException)
        {
            return false; // the failed call has changed nothing
        }
    }

    private void RequireSeller()
    {
        if (CallerName != Offer.Seller)
            throw new UnauthorizedAccessException("Only the seller can do that.");
    }

    private void Require(Phase phase)
    {
        if (_outcome.Phase != phase)
            throw new InvalidOperationException($"The auction is {_outcome.Phase}.");
    }
}
