using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Auction;

/// <summary>Something for sale. The highest bid wins when it closes.</summary>
public interface ILot : IReplicatedGrain, IGrainWithGuidKey
{
    /// <summary>Puts the lot up for sale.</summary>
    [Authorize(Roles = "seller")]
    Task Open(Offer offer);

    /// <summary>Bids in cents.</summary>
    /// <exception cref="BidTooLowException">Somebody has bid as much.</exception>
    [Authorize(Roles = "bidder")]
    Task Bid(long cents);

    /// <summary>Shows the lot, to anybody.</summary>
    [ReadOnly]
    Task<Standing> Show();
}

/// <summary>What a seller offers, and for how long.</summary>
public sealed record Offer(string Title, int Seconds);

/// <summary>How a lot stands. It is also the event that says so.</summary>
/// <param name="Title">What is sold.</param>
/// <param name="Seller">The name of the user who sells it.</param>
/// <param name="ClosesAt">The agreed time at which bidding ends.</param>
/// <param name="Cents">The highest bid.</param>
/// <param name="Bidder">The name of the user who made it; null if nobody has bid.</param>
/// <param name="IsClosed">True once bidding has ended.</param>
/// <param name="Payment">What has become of the winner's payment; null if none is due.</param>
/// <param name="Version">Grows with each change, so that a page can ignore an older standing.</param>
[GenerateSerializer]
public sealed record Standing(
    string Title,
    string Seller,
    DateTimeOffset ClosesAt,
    long Cents = 0,
    string? Bidder = null,
    bool IsClosed = false,
    string? Payment = null,
    int Version = 0
);

/// <summary>Asks a member to move money at its bank, which answers with its reference.</summary>
public sealed record Payment(string From, string To, long Cents) : IOutboxRequest<string>;

/// <summary>A bid is not above the highest one.</summary>
[GenerateSerializer]
public sealed class BidTooLowException(long highestCents) : Exception("The bid is too low.")
{
    /// <summary>The bid to beat.</summary>
    [Id(0)]
    public long HighestCents { get; } = highestCents;
}

/// <inheritdoc cref="ILot"/>
/// <param name="bids">The highest bid of each bidder, in cents.</param>
[KeepHistory]
[AllowRead(GrainData.State | GrainData.Events | GrainData.Changes)]
[AllowRead(GrainData.History, Roles = "bidder,seller")]
public sealed class Lot([FromKeyedServices("bids")] IDurableDictionary<string, long> bids)
    : ReplicatedGrain,
        ILot,
        IRemindable
{
    private Standing? _standing;

    private Standing Standing => _standing ?? throw new KeyNotFoundException("There is no such lot.");

    /// <summary>Finds the lots of a seller, by their highest bids.</summary>
    [Indexed]
    public (string Seller, long Cents)? Sales => _standing is null ? null : (_standing.Seller, _standing.Cents);

    /// <inheritdoc/>
    public Task Open(Offer offer)
    {
        var (title, duration) = (offer.Title, TimeSpan.FromSeconds(offer.Seconds));
        if (_standing is not null)
            throw new InvalidOperationException("This lot has been opened already.");
        if (title.Length is 0 or > 80 || duration < TimeSpan.FromSeconds(1) || duration > TimeSpan.FromDays(7))
            throw new InvalidOperationException(
                "A lot has a title of 1 to 80 characters, and is open for a second to a week."
            );
        Update(new(title, CallerName!, Now + duration));
        return RegisterOrUpdateReminder("close", duration, Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc/>
    public Task Bid(long cents)
    {
        if (Now >= Standing.ClosesAt) // the reminder may be late
            throw new InvalidOperationException("This lot is closed.");
        if (cents <= Standing.Cents)
            throw new BidTooLowException(Standing.Cents);
        bids[CallerName!] = cents;
        Update(Standing with { Cents = cents, Bidder = CallerName });
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task<Standing> Show() => Task.FromResult(Standing);

    /// <inheritdoc/>
    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        Update(
            Standing with
            {
                IsClosed = true,
                Payment = Standing.Bidder is null ? null : "Waiting for the payment.",
            }
        );
        if (Standing.Bidder is { } winner)
            Outbox.Send(
                Outbox.Members[0],
                new Payment(winner, Standing.Seller, Standing.Cents),
                OnPaid,
                TimeSpan.FromHours(1)
            );
        return Task.CompletedTask;
    }

    private Task OnPaid(OutboxResult<string> result)
    {
        var outcome = result.Status switch
        {
            OutboxStatus.Answered => $"Paid as {result.Answer}, says {result.Members[0]}.",
            OutboxStatus.AnswerUnusable => $"Paid, says {result.Members[0]}.",
            OutboxStatus.Refused => $"Not paid: {result.Error}",
            _ => $"Nobody knows whether it was paid. Ask the bank for {result.Id}.",
        };
        Update(Standing with { Payment = outcome });
        return Task.CompletedTask;
    }

    private void Update(Standing standing) => Publish(_standing = standing with { Version = standing.Version + 1 });
}
