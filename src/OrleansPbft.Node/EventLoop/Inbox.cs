using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>The envelopes that wait for a replica's loop. What one origin sent stays in order.</summary>
/// <remarks>
/// Every origin has its own lane, bounded in messages and bytes, and the lanes take turns. So a sender that floods
/// pushes out nobody but itself. A peer's lane is served no faster than a correct peer can have something to say, and
/// clients share theirs evenly. The primary is the exception: its proposals are signed, and cost more to verify than
/// everything that the others say of them. Any thread may add, and only the loop takes.
/// </remarks>
internal sealed class Inbox
{
    /// <summary>How long to wait if everything that waits is from peers that have had their share.</summary>
    private static readonly TimeSpan ThrottleDelay = TimeSpan.FromMilliseconds(5);

    private readonly int _replicas;
    private readonly Lock _gate = new(); // guards the lanes and the next three fields

    // What a peer says has the lane with the number of its id. As many lanes follow for the requests that peers pass
    // on, and then one for all clients.
    private readonly Lane[] _lanes;
    private long _totalCost; // of all that was taken, in the units of PeerLane
    private int _count;
    private int _turn;
    private int _lastTaken;

    public Inbox(ReplicaId self, ProtocolOptions options, WireLimits limits)
    {
        _replicas = options.Cluster.Replicas;
        _lanes = new Lane[(2 * _replicas) + 1];

        // A peer's votes and proposals of two windows, and several of the largest envelopes. Then some bursts of
        // forwarded requests, which a delay may bring together.
        var envelopeBytes = 8L * limits.MaxEnvelopeBytes;
        var messages = new LaneBounds(
            (8 * options.LogWindow) + options.MaxPendingRequests,
            envelopeBytes + options.MaxPendingBytes
        );
        var forwarded = new LaneBounds(8 * RequestPool.ForwardBurst, envelopeBytes);
        foreach (var peer in options.Cluster.All.Without(self))
        {
            var main = new PeerLane(messages, options.Cluster);
            (_lanes[peer.Index], _lanes[_replicas + peer.Index]) = (
                main,
                new PeerLane(forwarded, options.Cluster, main)
            );
        }

        (_lanes[self.Index], _lanes[_replicas + self.Index]) = (new(messages), new(default));
        _lanes[^1] = new ClientLane(new(2 * options.MaxPendingRequests, options.MaxPendingBytes), limits);
    }

    /// <summary>How many envelopes wait.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>When a throttled peer may have its turn again; never if the last take found none waiting.</summary>
    public Instant ThrottledUntil { get; private set; } = Instant.Never;

    /// <summary>Puts an envelope into the lane of its origin.</summary>
    /// <param name="isThrottled">True if it waits behind others for <see cref="ThrottledUntil"/>.</param>
    /// <returns>Why it is dropped; null if it is not.</returns>
    public DropReason? TryAdd(in IncomingEnvelope envelope, out bool isThrottled)
    {
        isThrottled = false;
        if (LaneOf(envelope) is not { } lane)
            return DropReason.UnknownOrigin;
        lock (_gate)
        {
            if (!lane.TryAdd(envelope))
                return DropReason.NoRoom;
            _count++;
            isThrottled = lane is PeerLane { IsHeld: true, Count: > 1 };
            return null;
        }
    }

    /// <summary>Returns true while a peer's lane is less than half full. Otherwise its link should not be read.</summary>
    public bool HasRoom(ReplicaId peer)
    {
        lock (_gate)
            return _lanes[peer.Index].IsBelowHalf;
    }

    /// <summary>Drops everything that waits from a peer, and returns how many envelopes that were.</summary>
    public int Forget(ReplicaId peer)
    {
        lock (_gate)
        {
            var before = _count;
            while (_lanes[peer.Index].TryTake(out _) || _lanes[_replicas + peer.Index].TryTake(out _))
                _count--;
            return before - _count;
        }
    }

    /// <summary>Takes the next envelope of the next lane that has one and is not throttled.</summary>
    public bool TryTake(Instant now, out IncomingEnvelope envelope)
    {
        lock (_gate)
        {
            ThrottledUntil = Instant.Never;
            for (var i = 0; _count > 0 && i < _lanes.Length; i++)
            {
                var lane = _lanes[_lastTaken = _turn];
                _turn = _turn + 1 == _lanes.Length ? 0 : _turn + 1;
                if (lane.Count == 0 || (lane is PeerLane peer && !peer.MayVerify(now, _totalCost)))
                    continue;
                (lane as PeerLane)?.OnVerified(1);
                (_count, _totalCost) = (_count - 1, _totalCost + 1);
                return lane.TryTake(out envelope);
            }

            if (_count > 0)
                ThrottledUntil = now.Plus(ThrottleDelay);
            envelope = default;
            return false;
        }
    }

    /// <summary>Charges a peer for what the envelope that was taken last has cost to verify.</summary>
    public void Charge(int bytes, int verifications, List<Input> messages, ReplicaId primary)
    {
        if (_lanes[_lastTaken] is not PeerLane lane)
            return;
        var isOfPrimary = _lastTaken == primary.Index;
        var surcharge = PeerLane.SurchargeOf(bytes, verifications, messages, isOfPrimary);
        lock (_gate)
        {
            lane.OnVerified(surcharge, isFree: isOfPrimary);
            _totalCost += surcharge; // the primary's too: it may be the only other peer that speaks
        }
    }

    private Lane? LaneOf(in IncomingEnvelope envelope)
    {
        if (envelope.Origin == IncomingEnvelope.FromClients)
            return _lanes[^1];
        if ((uint)envelope.Origin >= _replicas)
            return null;
        return _lanes[envelope.Origin + (EnvelopeEncoding.IsRequest(envelope.Bytes.Span) ? _replicas : 0)];
    }
}
