using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// The queue of the replica's inbox that holds the envelopes (encoded messages) of all clients. Clients take turns. A
/// client with waiting envelopes may add more only while it occupies less than the remaining free space, so no client
/// can fill the queue. Not thread-safe.
/// </summary>
/// <remarks>
/// The public key in an envelope identifies its client. This queue need not verify that key: either the silo's listener
/// for client connections has verified it, or the envelope comes from a client grain of this process.
/// </remarks>
internal sealed class ClientLane(LaneBounds bounds, WireLimits limits) : Lane(bounds)
{
    private readonly Dictionary<ClientId, Share> _shares = [];
    private readonly Queue<ClientId> _turns = [];

    /// <summary>
    /// Moves the first client that is not throttled (for using too much of the replica's time) to the front of the
    /// round-robin order.
    /// </summary>
    public override Instant Peek(TimeShares shares, Instant now, out Account payer)
    {
        payer = default;
        var earliest = Instant.Never;
        for (var left = _turns.Count; left > 0; left--)
        {
            payer = Account.Of(_turns.Peek());
            earliest = Instant.Min(earliest, shares.ThrottledUntil(payer));
            if (earliest <= now)
                break;
            _turns.Enqueue(_turns.Dequeue());
        }

        return earliest;
    }

    protected override bool TryEnqueue(in IncomingEnvelope envelope)
    {
        var client = ClientOf(envelope);
        if (!_shares.TryGetValue(client, out var share))
        {
            _shares.Add(client, share = new());
            _turns.Enqueue(client);
        }
        else if (
            share.Waiting.Count >= Bounds.Count - Count
            || share.Bytes + envelope.Bytes.Length > Bounds.Bytes - Bytes
        )
        {
            return false;
        }

        share.Waiting.Enqueue(envelope);
        share.Bytes += envelope.Bytes.Length;
        return true;
    }

    protected override bool TryDequeue(out IncomingEnvelope envelope)
    {
        envelope = default;
        if (!_turns.TryDequeue(out var client))
            return false;
        var share = _shares[client];
        envelope = share.Waiting.Dequeue();
        share.Bytes -= envelope.Bytes.Length;
        if (share.Waiting.Count > 0)
            _turns.Enqueue(client);
        else
            _shares.Remove(client);
        return true;
    }

    private ClientId ClientOf(in IncomingEnvelope envelope) =>
        envelope.Verified is IClientMessage message ? message.Client
        : EnvelopeFrame.TryRead(envelope.Bytes, limits, out var frame) == RejectReason.None && frame.IsFromClient
            ? ClientId.Of(frame.ClientKey.Span)
        : default;

    private sealed class Share
    {
        public Queue<IncomingEnvelope> Waiting { get; } = [];

        public long Bytes { get; set; }
    }
}
