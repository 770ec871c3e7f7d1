namespace OrleansPbft.Node;

/// <summary>Queues each sender's <see cref="IncomingEnvelope"/>s until the loop takes them.</summary>
/// <remarks>
/// Every origin has its own queues, bounded in messages and bytes, and the queues are served round-robin. So a sender
/// that floods the replica loses only its own envelopes. A queue whose sender has exceeded its share of the node's time
/// is skipped until the sender is within its share again. Any thread may add envelopes, but only the loop removes them
/// for processing.
/// </remarks>
internal sealed class Inbox
{
    private const int QueuesPerPeer = 3;
    private const long LargestEnvelopes = 8;

    /// <summary>A correct peer has one FETCH-BATCH and one FETCH-CHUNKS outstanding, and a few that have timed out.</summary>
    private const int MaxFetches = 16;

    /// <summary>A throttled sender wakes the loop no more often than this, because an iteration has a cost of its own.</summary>
    private static readonly TimeSpan MinThrottleDelay = TimeSpan.FromMilliseconds(5);

    private readonly TimeShares _shares;
    private readonly int _replicas;
    private readonly Lock _gate = new(); // guards the queues and the next two fields

    // There are three groups of n queues, each indexed by replica id: protocol messages, forwarded client requests, and
    // fetches of batches or state. They are separate so that requests and fetches never delay a vote. One last queue is
    // shared by all clients.
    private readonly InboxQueue[] _queues;
    private int _count;
    private int _turn;

    public Inbox(ReplicaId self, ProtocolOptions options, WireLimits limits, TimeShares shares)
    {
        _shares = shares;
        _replicas = options.Cluster.Replicas;
        _queues = new InboxQueue[(QueuesPerPeer * _replicas) + 1];

        // A queue of protocol messages holds a peer's votes and proposals for twice the log window, and several
        // envelopes of the maximum size. A backup forwards requests in bursts, and their queue holds several bursts,
        // because a network delay can make them arrive together.
        var envelopeBytes = LargestEnvelopes * limits.MaxEnvelopeBytes;
        var messages = new QueueBounds(
            (8 * options.LogWindow) + options.MaxPendingRequests,
            envelopeBytes + options.MaxPendingBytes
        );
        var forwarded = new QueueBounds(8 * RequestPool.ForwardBurst, envelopeBytes);
        Array.Fill(_queues, new(default)); // a replica neither forwards to itself nor fetches from itself
        foreach (var peer in options.Cluster.All.Without(self))
        {
            _queues[peer.Index] = new(messages, new(AccountKind.PeerMessages, peer));
            _queues[_replicas + peer.Index] = new(forwarded, new(AccountKind.PeerRequests, peer));
            _queues[(2 * _replicas) + peer.Index] = new(new(MaxFetches, Bytes: 0), new(AccountKind.PeerRequests, peer));
        }

        _queues[self.Index] = new(messages);
        _queues[^1] = new ClientInboxQueue(new(2 * options.MaxPendingRequests, options.MaxPendingBytes), limits);
    }

    /// <summary>How many envelopes wait.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>
    /// The earliest time at which a queue that the last <see cref="TryTake"/> skipped may be served; <c>Never</c> if no
    /// queue was skipped.
    /// </summary>
    public Instant ThrottledUntil { get; private set; } = Instant.Never;

    /// <summary>How many bytes the queues of messages, forwarded requests and clients can hold together.</summary>
    public static long MaxBytes(ProtocolOptions options) =>
        ((options.Cluster.Replicas + 1L) * options.MaxPendingBytes)
        + (((2 * options.Cluster.Replicas) - 1) * LargestEnvelopes * new WireLimits(options).MaxEnvelopeBytes);

    /// <summary>Puts an envelope into the queue of its origin.</summary>
    /// <param name="isThrottled">
    /// True if the envelope is queued behind other envelopes in a throttled queue, so the loop need not be woken.
    /// </param>
    /// <returns>Why the envelope was dropped; null if it was queued.</returns>
    public DropReason? TryAdd(in IncomingEnvelope envelope, out bool isThrottled)
    {
        isThrottled = false;
        if (QueueOf(envelope) is not { } queue)
            return DropReason.UnknownOrigin;
        lock (_gate)
        {
            if (!queue.TryAdd(envelope))
            {
                if (envelope is { Origin: not IncomingEnvelope.FromClients, IsRequeued: false })
                    _shares.ChargeDropped(new(envelope.Origin), envelope.Bytes.Length);
                return DropReason.NoRoom;
            }

            _count++;
            isThrottled = queue is { IsThrottled: true, Count: > 1 };
            return null;
        }
    }

    /// <summary>
    /// Returns false while a peer's link should not be read, because the peer's queue is half full or too many of its
    /// envelopes were dropped.
    /// </summary>
    public bool HasRoom(ReplicaId peer)
    {
        lock (_gate)
            return _queues[peer.Index].IsBelowHalf && !_shares.OwesForDropped(peer);
    }

    /// <summary>Drops all waiting envelopes of a peer, and returns their number.</summary>
    public int Forget(ReplicaId peer)
    {
        lock (_gate)
        {
            var before = _count;
            for (var kind = 0; kind < QueuesPerPeer; kind++)
            {
                while (_queues[(kind * _replicas) + peer.Index].TryTake(out _))
                    _count--;
            }

            return before - _count;
        }
    }

    /// <summary>Takes the next envelope of the next queue that has one and is not throttled.</summary>
    public bool TryTake(Instant now, out IncomingEnvelope envelope, out Account payer)
    {
        lock (_gate)
        {
            ThrottledUntil = Instant.Never;
            for (var i = 0; _count > 0 && i < _queues.Length; i++)
            {
                var queue = _queues[_turn];
                _turn = _turn + 1 == _queues.Length ? 0 : _turn + 1;
                if (queue.Count == 0)
                    continue;
                var due = queue.Peek(_shares, now, out payer);
                if (due <= now)
                {
                    _count--;
                    return queue.TryTake(out envelope);
                }

                ThrottledUntil = Instant.Min(ThrottledUntil, Instant.Max(due, now.Plus(MinThrottleDelay)));
            }

            (envelope, payer) = (default, default);
            return false;
        }
    }

    private InboxQueue? QueueOf(in IncomingEnvelope envelope)
    {
        if (envelope.Origin == IncomingEnvelope.FromClients)
            return _queues[^1];
        if ((uint)envelope.Origin >= _replicas)
            return null;
        var kind =
            envelope.IsRequeued ? 2
            : EnvelopeEncoding.IsRequest(envelope.Bytes.Span) ? 1
            : 0;
        return _queues[(kind * _replicas) + envelope.Origin];
    }
}
