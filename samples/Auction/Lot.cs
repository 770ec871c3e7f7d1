using OrleansPbft.ReplicatedGrains;

namespace Auction;

/// <summary>
/// A lot, with its name as the key. The highest bid wins when it closes, five minutes after its first bid.
/// </summary>
public interface ILot : IReplicatedGrain
{
    /// <summary>Bids in cents.</summary>
    Task<Standing> Bid(long amount);
}

/// <summary>The result of a bid.</summary>
/// <param name="Accepted">Whether the bid is now the highest.</param>
/// <param name="Highest">The highest bid in cents.</param>
public sealed record Standing(bool Accepted, long Highest);

/// <summary>What the replicas remember of a lot.</summary>
public sealed class LotState
{
    /// <summary>The highest bid in cents.</summary>
    public long Highest { get; set; }

    /// <summary>Who made it.</summary>
    public string Bidder { get; set; } = "";

    /// <summary>When the lot closes; null before the first bid.</summary>
    public DateTimeOffset? ClosesAt { get; set; }
}

/// <inheritdoc cref="ILot"/>
public sealed class Lot : ReplicatedGrain<LotState>, ILot
{
    /// <inheritdoc/>
    public Task<Standing> Bid(long amount)
    {
        // The bidder gets this message.
        if (amount <= 0)
            throw new InvalidOperationException("A bid is more than nothing.");
        State.ClosesAt ??= Now.AddMinutes(5); // the time that the replicas agreed on, not this machine's
        if (Now >= State.ClosesAt || amount <= State.Highest)
            return Task.FromResult(new Standing(false, State.Highest));
        (State.Highest, State.Bidder) = (amount, $"{Caller}");
        return Task.FromResult(new Standing(true, amount));
    }
}
