using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Node;

/// <summary>The loop of a <see cref="Replica"/>.</summary>
internal sealed class ReplicaLoop : MachineLoop
{
    private readonly Replica _machine;
    private readonly ClusterSize _cluster;
    private readonly SessionKeys? _sessions;
    private readonly ILeaderLink _leader;
    private volatile EpochEnd? _end;

    /// <summary>Makes the loop.</summary>
    /// <param name="machine">The replica.</param>
    /// <param name="context">What the loop gets from its host.</param>
    /// <param name="sessions">The session keys, which are told to peers at the start; null to sign everything.</param>
    /// <param name="leader">The way to the replica's own leader.</param>
    public ReplicaLoop(Replica machine, LoopContext context, SessionKeys? sessions, ILeaderLink leader)
        : base(context, BoundLanes(context.Replica, context.Options, context.Verifier.Limits))
    {
        _machine = machine;
        _cluster = context.Options.Cluster;
        _sessions = sessions;
        _leader = leader;
        context.Journal.OnStateSaved = kept => Post(Input.StateSaved(kept));
    }

    /// <summary>The stable checkpoint with which the epoch has ended; null until the journal leads to it.</summary>
    /// <remarks>
    /// The machine knows it a flush earlier. A certificate made then could name a state that a crash loses.
    /// </remarks>
    public EpochEnd? End => _end;

    /// <summary>Returns true when there is room for more from a peer.</summary>
    public bool HasRoom(ReplicaId from) => Inbound.HasRoom(from.Index);

    /// <summary>Has the replica hand its view over, if it is the primary.</summary>
    public void Resign(SuspicionCause cause = SuspicionCause.PrimaryResigned) => Post(Input.ResignFor(cause));

    /// <summary>Tells the replica that the process of a peer is gone.</summary>
    public void OnGone(ReplicaId peer) => Post(Input.Gone(peer));

    /// <summary>Drops everything that waits from a peer.</summary>
    public void Forget(ReplicaId from)
    {
        Inbound.Forget(from.Index);
        Inbound.Forget(_cluster.Replicas + from.Index);
    }

    // What a peer says has the lane with the number of its id. As many lanes follow for the requests that peers pass
    // on, and then one for all clients.
    protected override int LaneOf(in IncomingEnvelope envelope)
    {
        if (envelope.Origin == IncomingEnvelope.FromClients)
            return 2 * _cluster.Replicas;
        if (envelope.Origin >= _cluster.Replicas)
            return -1;
        return EnvelopeEncoding.IsRequest(envelope.Bytes.Span) ? _cluster.Replicas + envelope.Origin : envelope.Origin;
    }

    protected override void Start(Instant now, Outbox outbox)
    {
        _sessions?.Announce();
        _machine.Start(now, outbox);
    }

    protected override void Step(Instant now, in Arrival arrival, Outbox outbox)
    {
        var isPassedOn = arrival.Input.Kind == InputKind.Request && arrival.Origin != IncomingEnvelope.FromClients;
        _machine.Step(now, isPassedOn ? Input.Of(arrival.Input.Request, new(arrival.Origin)) : arrival.Input, outbox);
    }

    protected override void Lead(in Effect effect, string? traceParent)
    {
        if (effect.Kind == EffectKind.Order)
            _leader.Order(effect.Request!, traceParent); // every Order has a request
        else
            _leader.Inform(effect.LeaderUpdate);
    }

    protected override void OnDrained()
    {
        Inbound.Primary = _cluster.PrimaryOf(_machine.View).Index;
        _end =
            _machine.FinalState is { } state && _machine.Stable.Sequence == state.Sequence
                ? new(state, _machine.Stable)
                : null;
    }

    private static LaneBounds[] BoundLanes(ReplicaId self, ProtocolOptions options, WireLimits limits)
    {
        // A peer's votes and proposals of two windows, and several of the largest envelopes. Then some bursts of
        // forwarded requests, which a delay may bring together.
        var replicas = options.Cluster.Replicas;
        var peer = new LaneBounds(
            (8 * options.LogWindow) + options.MaxPendingRequests,
            (8L * limits.MaxEnvelopeBytes) + options.MaxPendingBytes,
            LaneOrigin.Peer
        );
        var lanes = new LaneBounds[(2 * replicas) + 1];
        for (var i = 0; i < replicas; i++)
        {
            lanes[i] = i == self.Index ? peer with { Origin = LaneOrigin.Own } : peer;
            lanes[replicas + i] =
                i == self.Index
                    ? default
                    : new(8 * RequestPool.ForwardBurst, 8L * limits.MaxEnvelopeBytes, LaneOrigin.Peer, Main: i);
        }

        lanes[^1] = new(2 * options.MaxPendingRequests, options.MaxPendingBytes, LaneOrigin.Clients);
        return lanes;
    }
}

/// <summary>The last state of an epoch, and the certificate of its checkpoint.</summary>
internal sealed record EpochEnd(StateSnapshot State, CheckpointCertificate Certificate);
