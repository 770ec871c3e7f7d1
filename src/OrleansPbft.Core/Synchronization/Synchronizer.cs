namespace OrleansPbft.Core;

/// <summary>Exchanges STATUS messages, so that lost messages are sent again (TOCS 2002, section 5.2).</summary>
/// <remarks>
/// Only small messages are pushed. <see cref="BatchFetcher"/> pulls batches, and <see cref="StateTransfer"/> states.
/// </remarks>
internal sealed class Synchronizer(ReplicaContext context) : ReplicaComponent(context)
{
    /// <summary>For how many sequence numbers votes are sent again at a time.</summary>
    public const int MaxResentSlots = 16;

    /// <summary>
    /// How many heartbeats a primary sends within <see cref="ProtocolOptions.SilenceTimeout"/>, at least.
    /// </summary>
    private const int HeartbeatsPerTimeout = 3;

    private readonly Instant[] _answeredAt =
    [
        .. Enumerable.Repeat(new Instant(long.MinValue / 2), context.Options.Cluster.Replicas),
    ];
    private Instant _statusDue = Instant.Never;
    private Instant _broadcastAt;
    private bool _wasIdle = true; // when _statusDue was set

    public override Instant NextDue => Instant.Min(_statusDue, HeartbeatDue);

    private Instant HeartbeatDue =>
        IsPrimary && Replica.IsActive && Cluster.Replicas > 1
            ? _broadcastAt.Plus(Options.SilenceTimeout / HeartbeatsPerTimeout)
            : Instant.Never;

    public void Start() => _broadcastAt = Now;

    /// <summary>Postpones the next STATUS, unless this replica lacks something that execution does not bring.</summary>
    public void OnExecuted()
    {
        if (Replica.IsDiverged)
            return;
        _broadcastAt = Now; // it has just voted
        if (Replica.IsActive && !Replica.IsViewOver)
            _statusDue = Instant.Never;
    }

    /// <summary>Postpones the next STATUS, because the VIEW-CHANGE says everything.</summary>
    public void OnViewChangeStarted() => _statusDue = Instant.Never;

    /// <summary>Handles a peer's STATUS. A peer is answered no more often than a correct one asks.</summary>
    public void OnStatus(Status peer)
    {
        ref var answeredAt = ref _answeredAt[peer.Sender.Index];
        if (Now < answeredAt.Plus(Options.StatusInterval / 2))
        {
            Ignore(IgnoreReason.TooSoon, peer.Sender);
            return;
        }

        answeredAt = Now;

        // The sender may wait for others to give up this view too, who have not heard that we did.
        if (Replica.WantedView > Replica.View && peer.View > Replica.View)
            BroadcastStatus();
        Raise(new ReplicaEvent.RetransmissionRequested(peer));
    }

    /// <summary>
    /// Sends a peer the votes that it lacks. If it is ahead, it gets our STATUS, and so sends what we lack.
    /// </summary>
    /// <param name="sentBefore">How many messages the other components have sent it, for the report.</param>
    public void Retransmit(Status peer, int sentBefore)
    {
        var before = Context.Outbox.Count - sentBefore;
        var isAhead =
            peer.View > Replica.View
            || peer.LastExecuted > Replica.LastExecuted
            || peer.StableCheckpoint > LowWatermark;
        if (isAhead)
            Emit(Effect.Send(peer.Sender, Replica.Status));

        var keepsOurVotes =
            peer.View == Replica.View
            && peer.IsActive
            && LowWatermark < peer.StableCheckpoint.Plus(2L * Options.LogWindow);
        if (keepsOurVotes)
            ResendVotes(peer.Sender, peer.LastExecuted);
        var sent = Context.Outbox.Count - before;
        if (sent > 0)
            Report(ProtocolEventKind.Resent, peer.LastExecuted, about: peer.Sender, amount: sent);
    }

    /// <summary>
    /// Sends our STATUS after an interval without progress, and more rarely when there is nothing to wait for.
    /// </summary>
    public override void Poll()
    {
        if (Cluster.Replicas == 1)
            return;
        var isIdle = !Replica.HasOpenWork;
        var interval = isIdle ? Options.HeartbeatInterval : Options.StatusInterval;
        if (_statusDue == Instant.Never || isIdle != _wasIdle)
            _statusDue = Now.Plus(interval);
        _wasIdle = isIdle;
        if (Now < NextDue)
            return;

        BroadcastStatus();
        if (Now < _statusDue)
            return;
        _statusDue = Now.Plus(interval);
        if (isIdle)
            return;
        foreach (var peer in Cluster.All.Without(Self))
            ResendVotes(peer, Replica.LastExecuted);
        Raise(new ReplicaEvent.Stalled());
    }

    private void BroadcastStatus()
    {
        _broadcastAt = Now;
        Emit(Effect.Broadcast(Replica.Status));
    }

    /// <summary>Sends our votes for the slots after <paramref name="executed"/>.</summary>
    /// <remarks>
    /// A replica that fetches the state executes nothing meanwhile, but others may need its votes. So the slots for
    /// which it has sent COMMIT are skipped.
    /// </remarks>
    private void ResendVotes(ReplicaId peer, SequenceNumber executed)
    {
        if (Replica.IsDiverged || !Replica.IsActive)
            return;
        var left = MaxResentSlots;
        for (var n = SequenceNumber.Max(executed, LowWatermark).Next; left > 0 && n <= Replica.HighestOpen; n = n.Next)
        {
            var slot = Replica.FindSlot(n);
            if (executed < LowWatermark && slot?.Commits.Voters.Contains(peer) == true)
                continue;
            left--;
            foreach (var phase in (ReadOnlySpan<VotePhase>)[VotePhase.Prepare, VotePhase.Commit])
            {
                if (slot?.Proposal is not { } proposal || !slot.Votes(phase).Voters.Contains(Self))
                    continue;
                Emit(Effect.Send(peer, new Vote(phase, Replica.View, n, proposal.Digest, Self)));
            }
        }
    }
}
