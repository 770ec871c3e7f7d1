namespace OrleansPbft.Core;

/// <summary>
/// Decides which of a replica's waiting client requests is forwarded to the primary next. Clients take turns in a round
/// robin.
/// </summary>
/// <param name="repeatAfter">When a request that still waits is sent again, because it may have been lost.</param>
internal sealed class ForwardQueue(TimeSpan repeatAfter)
{
    private readonly Dictionary<ClientId, LinkedListNode<LinkedList<PendingRequest>>> _byClient = [];
    private readonly LinkedList<LinkedList<PendingRequest>> _turns = [];
    private readonly LinkedList<PendingRequest> _forwarded = []; // the oldest first

    /// <summary>The earliest time at which <see cref="Next"/> returns a request.</summary>
    public Instant NextDue =>
        _turns.Count > 0 ? new(long.MinValue) : _forwarded.First?.Value.ForwardedAt.Plus(repeatAfter) ?? Instant.Never;

    /// <summary>Puts a request behind the others of its client.</summary>
    public void Enqueue(PendingRequest pending)
    {
        Remove(pending);
        var client = pending.Request.Id.Client;
        if (!_byClient.TryGetValue(client, out var turn))
            _byClient.Add(client, turn = _turns.AddLast(new LinkedList<PendingRequest>()));
        turn.Value.AddLast(pending.ForwardNode);
    }

    /// <summary>
    /// The request whose turn it is, or null. Call <see cref="MarkForwarded"/> or <see cref="Remove"/> next.
    /// </summary>
    public PendingRequest? Next(Instant now)
    {
        while (_forwarded.First?.Value is { } oldest && oldest.ForwardedAt.Plus(repeatAfter) <= now)
            Enqueue(oldest);
        if (_turns.First is not { } turn)
            return null;
        _turns.RemoveFirst();
        _turns.AddLast(turn);
        return turn.Value.First!.Value;
    }

    public void MarkForwarded(PendingRequest pending, Instant now)
    {
        Remove(pending);
        pending.ForwardedAt = now;
        _forwarded.AddLast(pending.ForwardNode);
    }

    public void Remove(PendingRequest pending)
    {
        if (pending.ForwardNode.List is not { } list)
            return;
        list.Remove(pending.ForwardNode);
        if (list != _forwarded && list.Count == 0 && _byClient.Remove(pending.Request.Id.Client, out var turn))
            _turns.Remove(turn);
    }
}
