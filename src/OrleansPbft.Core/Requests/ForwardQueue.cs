namespace OrleansPbft.Core;

/// <summary>
/// Decides which of a replica's waiting client requests is forwarded to the primary next. Clients take turns in a round
/// robin.
/// </summary>
/// <param name="repeatAfter">When a request that still waits is sent again, because it may have been lost.</param>
internal sealed class ForwardQueue(TimeSpan repeatAfter)
{
    private readonly RoundRobin<ClientId, PendingRequest> _turns = new();
    private readonly LinkedList<PendingRequest> _forwarded = []; // the oldest first

    /// <summary>The earliest time at which <see cref="Next"/> returns a request.</summary>
    public Instant NextDue =>
        _turns.Count > 0 ? new(long.MinValue) : _forwarded.First?.Value.ForwardedAt.Plus(repeatAfter) ?? Instant.Never;

    /// <summary>Puts a request behind the others of its client.</summary>
    public void Enqueue(PendingRequest pending)
    {
        Remove(pending);
        _turns.Add(pending.Request.Id.Client, pending.ForwardNode);
    }

    /// <summary>The request whose turn it is, or null. Call <see cref="MarkForwarded"/> or <see cref="Remove"/> next.</summary>
    public PendingRequest? Next(Instant now)
    {
        while (_forwarded.First?.Value is { } oldest && oldest.ForwardedAt.Plus(repeatAfter) <= now)
            Enqueue(oldest);
        if (_turns.Count == 0)
            return null;
        var (client, next) = _turns.Next;
        _turns.EndTurn(client);
        return next;
    }

    public void MarkForwarded(PendingRequest pending, Instant now)
    {
        Remove(pending);
        pending.ForwardedAt = now;
        _forwarded.AddLast(pending.ForwardNode);
    }

    public void Remove(PendingRequest pending)
    {
        if (pending.ForwardNode.List == _forwarded)
            _forwarded.Remove(pending.ForwardNode);
        else if (pending.ForwardNode.List is not null)
            _turns.Remove(pending.Request.Id.Client, pending.ForwardNode);
    }
}
