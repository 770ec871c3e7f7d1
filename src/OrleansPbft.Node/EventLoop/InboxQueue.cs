namespace OrleansPbft.Node;

/// <summary>
/// One queue of a replica's <see cref="Inbox"/>: the envelopes from one sender that wait to be processed. Not
/// thread-safe.
/// </summary>
internal class InboxQueue(QueueBounds bounds, Account account = default)
{
    private readonly Queue<IncomingEnvelope> _envelopes = [];

    public int Count { get; private set; }

    /// <summary>
    /// True if the last <see cref="Peek"/> found that the sender had exceeded its share of the replica's processing
    /// time.
    /// </summary>
    public bool IsThrottled { get; private set; }

    public bool IsBelowHalf => 2 * Count < bounds.Count && 2 * Bytes < bounds.Bytes;

    protected QueueBounds Bounds => bounds;

    protected long Bytes { get; private set; }

    public bool TryAdd(in IncomingEnvelope envelope)
    {
        if (Count >= bounds.Count || Bytes + envelope.Bytes.Length > bounds.Bytes || !TryEnqueue(envelope))
            return false;
        Count++;
        Bytes += envelope.Bytes.Length;
        return true;
    }

    /// <summary>
    /// Finds whose share of the processing time pays for the next envelope, and returns the time until which that payer
    /// is throttled. The envelope may be processed from then on.
    /// </summary>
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

/// <summary>The capacity of an <see cref="InboxQueue"/>.</summary>
/// <param name="Count">The maximum number of envelopes.</param>
/// <param name="Bytes">The maximum total size of the envelopes.</param>
internal readonly record struct QueueBounds(int Count, long Bytes);
