namespace OrleansPbft.Node;

/// <summary>The waiting envelopes of one origin, in order. Not thread-safe.</summary>
internal class Lane(LaneBounds bounds, Account account = default)
{
    private readonly Queue<IncomingEnvelope> _envelopes = [];

    /// <summary>How many wait.</summary>
    public int Count { get; private set; }

    /// <summary>True if the lane had to wait when it last had its turn.</summary>
    public bool IsThrottled { get; private set; }

    public bool IsBelowHalf => 2 * Count < bounds.Count && 2 * Bytes < bounds.Bytes;

    protected LaneBounds Bounds => bounds;

    protected long Bytes { get; private set; }

    /// <summary>Adds an envelope if there is room.</summary>
    public bool TryAdd(in IncomingEnvelope envelope)
    {
        if (Count >= bounds.Count || Bytes + envelope.Bytes.Length > bounds.Bytes || !TryEnqueue(envelope))
            return false;
        Count++;
        Bytes += envelope.Bytes.Length;
        return true;
    }

    /// <summary>Finds out who pays for the next envelope, and from when on that account may be served.</summary>
    public virtual Instant Peek(TimeShares shares, Instant now, out Account payer)
    {
        payer = account;
        var due = shares.ThrottledUntil(account);
        IsThrottled = due > now;
        return due;
    }

    /// <summary>Takes the next envelope. Returns false if none waits.</summary>
    public bool TryTake(out IncomingEnvelope envelope)
    {
        if (!TryDequeue(out envelope))
            return false;
        Count--;
        Bytes -= envelope.Bytes.Length;
        return true;
    }

    protected virtual bool TryEnqueue(in IncomingEnvelope envelope)
    {
        _envelopes.Enqueue(envelope);
        return true;
    }

    protected virtual bool TryDequeue(out IncomingEnvelope envelope) => _envelopes.TryDequeue(out envelope);
}

/// <summary>How much from one origin may wait to be verified.</summary>
/// <param name="Count">The most envelopes.</param>
/// <param name="Bytes">The most bytes of all these envelopes.</param>
internal readonly record struct LaneBounds(int Count, long Bytes);
