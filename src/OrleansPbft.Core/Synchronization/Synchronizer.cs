namespace OrleansPbft.Core;

/// <summary>
/// Recovers from lost messages. Replicas report their view and progress in STATUS messages, and a peer that receives a
/// STATUS resends what the sender lacks (TOCS 2002, section 5.2).
/// </summary>
/// <remarks>
/// Only small messages are pushed. <see cref="BatchFetcher"/> pulls batches, and <see cref="StateTransfer"/> states.
/// The retransmission timer follows TCP's (RFC 6298). A cluster that is merely slow stops retransmitting, and a replica
/// that waits for a message never waits longer than 16 status intervals.
/// </remarks>
internal sealed class Synchronizer(ReplicaContext context) : ReplicaComponent(context)
{
    /// <summary>For how many sequence numbers votes are sent again at a time.</summary>
    public const int MaxResentSlots = 16;

    /// <summary>
    /// How many heartbeats a primary with open work sends within <see cref="ProtocolOptions.SilenceTimeout"/>, at least.
    /// A primary that has been idle for <see cref="ProtocolOptions.HeartbeatInterval"/> leaves out every second
    /// heartbeat, and makes up for it as soon as a request arrives.
    /// </summary>
    private const int HeartbeatsPerTimeout = 3;

    /// <summary>How often an interval doubles, at most.</summary>
    private const int MaxDoublings = 4;

    private static readonly Instant LongAgo = new(long.MinValue / 2);

    private readonly Instant[] _answeredAt = [.. Enumerable.Repeat(LongAgo, context.Options.Cluster.Replicas)];
    private Instant _announcedAt = LongAgo; // when OnStatus last rebroadcast our vote to end the view
    private Instant _statusDue = Instant.Never;
    private Instant _broadcastAt;
    private bool _wasIdle = true; // true if the replica was waiting for no message when _statusDue was set
    private Instant _waitingSince; // when _statusDue was set
    private TimeSpan _estimate; // twice the recent waiting time until a batch was executed
    private bool _isViewNew; // from the start of a view change to the first batch after it
    private int _backOff; // how often the time-out is doubled
    private int _expirations; // how often in a row _statusDue has passed

    public override Instant NextDue => Instant.Min(_statusDue, HeartbeatDue);

    private Instant HeartbeatDue =>
        IsPrimary && Replica.IsActive && Cluster.Replicas > 1
            ? _broadcastAt.Plus(Options.SilenceTimeout / HeartbeatsPerTimeout * (_wasIdle && _expirations > 0 ? 2 : 1))
            : Instant.Never;

    private TimeSpan MaxTimeout => MaxTimeoutOf(Options);

    /// <summary>The time-out before any back-off.</summary>
    /// <remarks>
    /// A view change takes much longer than a batch, because a NEW-VIEW has a quorum of VIEW-CHANGEs. To retransmit too
    /// early costs most here: every peer would relay the NEW-VIEW to every replica that still waits for it.
    /// </remarks>
    private TimeSpan Timeout => TimeSpans.Max(_estimate * (_isViewNew ? Cluster.Quorum : 1), Options.StatusInterval);

    private TimeSpan Interval =>
        _wasIdle
            ? Options.HeartbeatInterval * (1 << _expirations)
            : TimeSpans.Min(Timeout * (1 << _backOff), MaxTimeout);

    /// <summary>The longest time between two retransmissions.</summary>
    public static TimeSpan MaxTimeoutOf(ProtocolOptions options) => options.StatusInterval * (1 << MaxDoublings);

    public void Start() => _broadcastAt = Now;

    /// <summary>
    /// Postpones the next STATUS, because executing a batch is progress. The STATUS is not postponed if this replica's
    /// state differs from the quorum's, or if the replica may have missed a view change.
    /// </summary>
    public void OnExecuted()
    {
        if (Replica.IsDiverged)
            return;
        _broadcastAt = Now; // our votes for this batch have served as a heartbeat
        if (!Replica.IsActive || Replica.IsViewOver)
            return;
        if (!_wasIdle && _statusDue != Instant.Never)
            AdaptTimeout(Now.Since(_waitingSince));
        (_statusDue, _isViewNew) = (Instant.Never, false);
    }

    /// <summary>Postpones the next STATUS, because the VIEW-CHANGE has just told the peers our view.</summary>
    public void OnViewChangeStarted()
    {
        _statusDue = Instant.Never;
        _backOff = 0;
        _isViewNew = true;
    }

    /// <summary>Ends the back-off, because a new view, certificate or fetched state shows that peers answer.</summary>
    public void ResetBackOff()
    {
        _backOff = 0;
        if (_statusDue != Instant.Never && Now.Plus(Interval) < _statusDue)
            StartTimer();
    }

    /// <summary>
    /// Handles a peer's STATUS. Answers are limited to two in a status interval, so that a faulty peer cannot cause
    /// unlimited retransmissions.
    /// </summary>
    public void OnStatus(Status peer)
    {
        ref var answeredAt = ref _answeredAt[peer.Sender.Index];
        if (Now < answeredAt.Plus(Options.StatusInterval / 2))
        {
            Ignore(IgnoreReason.TooSoon, peer.Sender);
            return;
        }

        answeredAt = Now;

        // The sender has left our view, and may be waiting for replicas that have not heard that we gave the view up.
        // They leave the view only when a quorum has done so. So tell all replicas again. One broadcast serves all such
        // senders. A broadcast for each sender would cost n³ messages in the cluster.
        var isAwaited = Replica.WantedView > Replica.View && peer.View > Replica.View;
        if (isAwaited && Now >= _announcedAt.Plus(Options.StatusInterval / 2))
        {
            _announcedAt = Now;
            BroadcastStatus();
        }

        Raise(new ReplicaEvent.RetransmissionRequested(peer));
    }

    /// <summary>
    /// Resends our votes for the slots that a peer has not executed. A peer that is ahead gets our STATUS, so that it
    /// resends the messages that we lack.
    /// </summary>
    /// <param name="sentBefore">
    /// How many messages the replica's other components have just resent to the peer. It is only added to the count in
    /// the diagnostic event.
    /// </param>
    public void Retransmit(Status peer, int sentBefore)
    {
        var before = Context.Output.Count - sentBefore;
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
        var sent = Context.Output.Count - before;
        if (sent > 0)
            Report(ProtocolEventKind.Resent, peer.LastExecuted, about: peer.Sender, amount: sent);
    }

    /// <summary>Sends our STATUS after a time-out without progress, and more rarely when there is nothing to wait for.</summary>
    public override void Poll()
    {
        if (Cluster.Replicas == 1)
            return;
        var isIdle = !Replica.HasOpenWork;
        if (_statusDue == Instant.Never || isIdle != _wasIdle)
        {
            (_wasIdle, _expirations) = (isIdle, 0);
            StartTimer();
        }

        if (Now < NextDue)
            return;

        BroadcastStatus();
        if (Now < _statusDue)
            return;
        _expirations = Math.Min(_expirations + 1, MaxDoublings);
        if (!isIdle)
            _backOff = Math.Min(_backOff + 1, MaxDoublings);
        else if (_expirations == MaxDoublings)
            _backOff = 0; // the replica has been idle for long, so the cause of the back-off is gone
        StartTimer();
        if (isIdle)
            return;
        foreach (var peer in Cluster.All.Without(Self))
            ResendVotes(peer, Replica.LastExecuted);
        Raise(new ReplicaEvent.Stalled());
    }

    private void StartTimer() => (_waitingSince, _statusDue) = (Now, Now.Plus(Interval));

    /// <summary>Moves the time-out towards twice the wait for a batch.</summary>
    /// <remarks>
    /// One sample at most doubles the time-out, so a single outage has little effect. The time-out falls by at most an
    /// eighth, because the batches of a pipeline execute in bursts with tiny waits. A wait that included a
    /// retransmission is not measured in full, so the back-off stays until a batch needs no retransmission (Karn's
    /// algorithm).
    /// </remarks>
    private void AdaptTimeout(TimeSpan waited)
    {
        var sample = TimeSpans.Min(waited, TimeSpans.Max(_estimate, Options.StatusInterval));
        _estimate = TimeSpans.Min(TimeSpans.Max(2 * sample, _estimate * 7 / 8), MaxTimeout);
        if (_expirations == 0)
            _backOff = 0;
    }

    private void BroadcastStatus()
    {
        _broadcastAt = Now;
        Emit(Effect.Broadcast(Replica.Status));
    }

    /// <summary>Sends our votes for the slots after <paramref name="executed"/>.</summary>
    /// <remarks>
    /// A replica that is fetching a state executes nothing, so the same first slots would be resent for ever, although
    /// others may need its votes in later slots. In that case, the slots for which the peer has already sent COMMIT are
    /// skipped.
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
