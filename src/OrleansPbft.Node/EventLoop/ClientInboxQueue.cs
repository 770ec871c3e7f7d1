namespace OrleansPbft.Node;

/// <summary>
/// The queue of the replica's inbox that holds the envelopes of all clients. Clients take turns. A client with waiting
/// envelopes may add more only while it occupies less than the remaining free space, so no client can fill the queue.
/// Not thread-safe.
/// </summary>
/// <remarks>
/// The public key in an envelope identifies its client. This queue need not verify that key: either the silo's listener
/// for client connections has verified it, or the envelope comes from a client grain of this process.
/// </remarks>
internal sealed class ClientInboxQueue(QueueBounds bounds, WireLimits limits) : InboxQueue(bounds)
{
    private readonly RoundRobin<ClientId, IncomingEnvelope> _turns = new();
    private readonly Dictionary<ClientId, long> _bytes = [];

    /// <summary>Moves the first client that is not throttled to the front of the round-robin order.</summary>
    public override Instant Peek(TimeShares shares, Instant now, out Account payer)
    {
        payer = default;
        var earliest = Instant.Never;
        for (var left = _turns.Parties; left > 0; left--)
        {
            payer = Account.Of(_turns.Next.Party);
            earliest = Instant.Min(earliest, shares.ThrottledUntil(payer));
            if (earliest <= now)
                break;
            _turns.EndTurn(payer.Client);
        }

        return earliest;
    }

    protected override bool TryEnqueue(in IncomingEnvelope envelope)
    {
        var client = ClientOf(envelope);
        var bytes = _bytes.GetValueOrDefault(client) + envelope.Bytes.Length;
        if (_turns.CountOf(client) >= Bounds.Count - Count || bytes > Bounds.Bytes - Bytes)
            return false;
        _turns.Add(client, new(envelope));
        _bytes[client] = bytes;
        return true;
    }

    protected override bool TryDequeue(out IncomingEnvelope envelope)
    {
        envelope = default;
        if (_turns.Count == 0)
            return false;
        (var client, envelope) = _turns.Next;
        _turns.RemoveFirst(client);
        _bytes[client] -= envelope.Bytes.Length;
        if (_turns.CountOf(client) == 0)
            _bytes.Remove(client);
        return true;
    }

    private ClientId ClientOf(in IncomingEnvelope envelope) =>
        envelope.Verified is IClientMessage message ? message.Client
        : EnvelopeFrame.TryRead(envelope.Bytes, limits, out var frame) == RejectReason.None && frame.IsFromClient
            ? ClientId.Of(frame.ClientKey.Span)
        : default;
}
