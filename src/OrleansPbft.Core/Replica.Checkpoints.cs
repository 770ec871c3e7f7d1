namespace OrleansPbft.Core;

/// <content>Checkpoints and the window: PBFT 4.3, rules K-1 ... K-4.</content>
internal sealed partial class Replica
{
    private readonly Checkpoint?[] _far; // each replica's last CHECKPOINTs beyond the log, for as many checkpoints as the log has; not all replicas reach each at the same time
    private HeldCheckpoint _stable; // h and its digest; beyond n = 0 the digest is zero if h is proven to be stable, but its digest was never seen
    private SequenceNumber _certified; // the newest checkpoint that q replicas vouch for
    private StateSnapshot? _wrong; // our state where it first differed from a certified one
    private SequenceNumber _splitAt; // the last one about which the replicas were seen to disagree
    private SequenceNumber? _unkept; // where the last state was fetched, while the journal does not keep it yet
    private SequenceNumber _fetched; // where the last state was fetched; older states of ours say nothing about it
    private bool _diverged;
    private bool _abdicated; // diverged as the primary of this view: it cannot know what it proposed meanwhile, so it leads no more in this view

    /// <summary>Handles a peer's CHECKPOINT. Equal ones of q replicas make it stable.</summary>
    /// <remarks>This replica takes its own old CHECKPOINTs from nobody: they may be of a wrong state that was repaired since (K-3).</remarks>
    private void OnCheckpoint(Checkpoint checkpoint, Outbox outbox)
    {
        if (!IsPeer(checkpoint.Sender, outbox)) return;
        var reason =
            !_checkpoints.IsCheckpoint(checkpoint.Sequence) ? IgnoreReason.NotACheckpoint :
            _log.Admits(checkpoint.Sequence);
        if (reason == IgnoreReason.None) CountCheckpoint(checkpoint, outbox);
        else if (reason == IgnoreReason.AboveWindow) OnFarCheckpoint(checkpoint, outbox);
        else Ignore(reason, checkpoint.Sender, outbox);
    }

    /// <summary>Handles a checkpoint beyond everything we keep. If f + 1 replicas agree on one, we missed more than the log holds (ST-1).</summary>
    private void OnFarCheckpoint(Checkpoint checkpoint, Outbox outbox)
    {
        var each = _far.Length / _cluster.Replicas;
        ref var known = ref _far[(checkpoint.Sender.Index * each) + (int)(checkpoint.Sequence.Value / _options.CheckpointInterval % each)];
        if (known is not null && !IsLater(checkpoint, known.At)) return;
        known = checkpoint; // the last received, not the highest: every replica repeats what is stable
        var target = new HeldCheckpoint(checkpoint.Sequence, checkpoint.Digest);
        if (VouchersOf(target) < _cluster.WeakQuorum) return;
        Vouch(target);
        if (_download is null) BeginTransfer(target, outbox);
    }

    /// <summary>True when the journal leads to the current state, so that no crash can take back what we say of it. A silent replica
    /// says nothing of it anyway.</summary>
    private bool AnswersForState => !IsSilent && _unkept is null;

    private bool KnowsStable => StableCheckpoint == SequenceNumber.Zero || _stable.Digest != Digest.Zero;

    /// <summary>Counts the checkpoints that were beyond the window until it moved.</summary>
    private void TakeFar(Outbox outbox)
    {
        for (var i = 0; i < _far.Length; i++)
        {
            if (_far[i] is not { } far || _log.Admits(far.Sequence) == IgnoreReason.AboveWindow) continue;
            _far[i] = null;
            if (_log.Admits(far.Sequence) == IgnoreReason.None) CountCheckpoint(far, outbox);
        }
    }

    /// <summary>After executing a multiple of K: sends the digest of our state to all peers (K-1), and keeps the state for those that fell behind.</summary>
    private void TakeCheckpoint(Outbox outbox)
    {
        var snapshot = _state.TakeSnapshot();
        _snapshots.Add(snapshot);
        VouchFor(snapshot, outbox);
        CompareWithCertified(snapshot.Sequence, outbox);
    }

    private Checkpoint OwnCheckpoint(SequenceNumber sequence, Digest digest) => new(sequence, digest, _self) { At = WallTime };

    /// <summary>Says CHECKPOINT for a state. If a crash could still lose that state, <see cref="OnStateKept"/> says it later.</summary>
    private void VouchFor(StateSnapshot snapshot, Outbox outbox)
    {
        if (_unkept is not null || _diverged) return;
        var own = OwnCheckpoint(snapshot.Sequence, snapshot.Digest);
        if (snapshot.Sequence > StableCheckpoint) outbox.Add(Effect.Persist(JournalRecordKind.CheckpointSaid, _view, snapshot.Sequence, snapshot.Digest));
        if (!IsLearner && (snapshot.Sequence > StableCheckpoint || snapshot.Sequence > _certified)) outbox.Add(Effect.Broadcast(own)); // ours may be the vote that they lack
        if (snapshot.Sequence <= StableCheckpoint) return;
        _checkpoints.At(snapshot.Sequence).Forget(_self); // what we said there before a restart may have been wrong: the last word counts
        CountCheckpoint(own, outbox);
    }

    /// <summary>Handles that the journal keeps a fetched state now: says what was held back until then.</summary>
    private void OnStateKept(SequenceNumber kept, Outbox outbox)
    {
        if (_unkept is not { } fetched || kept < fetched) return;
        _unkept = null;
        foreach (var snapshot in _snapshots.Where(one => one.Sequence >= _fetched).ToArray()) VouchFor(snapshot, outbox);
        AnswerOwed(outbox);
    }

    /// <summary>Returns true when a CHECKPOINT was said after another one of its sender: a repaired replica takes back what it said (K-3). Clocks may
    /// be set back, so a recent one also counts as later than an old one.</summary>
    private bool IsLater(Checkpoint checkpoint, Instant before) => checkpoint.At >= before || (IsRecent(checkpoint.At) && !IsRecent(before));

    private void CountCheckpoint(Checkpoint checkpoint, Outbox outbox)
    {
        var votes = _checkpoints.At(checkpoint.Sequence);
        ref var saidAt = ref _checkpoints.SaidAt(checkpoint.Sequence)[checkpoint.Sender.Index];
        switch (votes.Count(checkpoint.Sender, checkpoint.Digest))
        {
            case VoteOutcome.Duplicate:
                Ignore(IgnoreReason.Duplicate, checkpoint.Sender, outbox);
                if (checkpoint.At == saidAt || !IsLater(checkpoint, saidAt)) return;
                break; // an old vote that is said again counts as recent
            case VoteOutcome.Equivocation:
                Ignore(IgnoreReason.Contradiction, checkpoint.Sender, outbox);
                Accuse(
                    new(EvidenceKind.EquivocatingCheckpoint, checkpoint.Sender, _view, checkpoint.Sequence, votes.VoteOf(checkpoint.Sender), checkpoint.Digest),
                    outbox);
                if (!IsLater(checkpoint, saidAt)) return;
                votes.Forget(checkpoint.Sender); // a liar still has only one vote
                votes.Count(checkpoint.Sender, checkpoint.Digest);
                break;
        }

        saidAt = checkpoint.At;
        var target = new HeldCheckpoint(checkpoint.Sequence, checkpoint.Digest);
        if (VouchersOf(target) >= _cluster.WeakQuorum)
        {
            Vouch(target); // f liars may say something else, so there may never be q
            if (_download?.Sequence == checkpoint.Sequence) FollowTarget(outbox);
            if (_fetched != SequenceNumber.Zero && _fetched == LastExecuted) NoticeFallingBehind(outbox); // what followed the fetched state may have come too early to be kept
        }

        if (checkpoint.Sequence > _splitAt && votes.IsSplit(_cluster.Quorum))
        {
            _splitAt = checkpoint.Sequence; // once is enough, however often a liar votes
            outbox.Add(Effect.Report(ProtocolEventKind.StatesDiffer, _view, checkpoint.Sequence));
        }

        if (votes.Agreed(_cluster.Quorum) is not { } digest) return;
        var certified = new HeldCheckpoint(checkpoint.Sequence, digest);
        if (certified.Sequence > _certified) _certified = certified.Sequence;
        if (certified.Sequence >= _baseProof?.Decision.Base.Sequence) _baseProof = null;
        CompareWithCertified(certified.Sequence, outbox);
    }

    /// <summary>Moves the window to a checkpoint that q replicas certified, or finds that our own state is wrong.</summary>
    /// <remarks>While we have yet to execute that far, the window stays: what is certified cannot be lost (K-4).</remarks>
    private void CompareWithCertified(SequenceNumber sequence, Outbox outbox)
    {
        if (sequence <= StableCheckpoint || sequence > LastExecuted || _checkpoints.At(sequence).Agreed(_cluster.Quorum) is not { } digest) return;
        var certified = new HeldCheckpoint(sequence, digest);
        if (IsContradicted(certified)) Diverge(certified, outbox);
        else MoveWindow(certified, outbox); // also when a later state was fetched
    }

    /// <summary>Returns true when our state is wrong, because it differed from the certified one at a checkpoint. A state from before the last
    /// transfer says nothing about the current one, and is only removed.</summary>
    private bool IsContradicted(HeldCheckpoint checkpoint)
    {
        if (SnapshotAt(checkpoint.Sequence) is not { } own || own.Digest == checkpoint.Digest) return false;
        if (checkpoint.Sequence >= _fetched) return true;
        _snapshots.Remove(own);
        return false;
    }

    /// <summary>Our state at a checkpoint, executed or fetched. Null if we never had it.</summary>
    private StateSnapshot? SnapshotAt(SequenceNumber sequence) => _snapshots.Find(one => one.Sequence == sequence);

    /// <summary>Drops the log up to a checkpoint, moves the window there, and votes for proposals that waited above it (K-1).</summary>
    /// <param name="to">The checkpoint.</param>
    /// <param name="outbox">Takes the effects.</param>
    /// <param name="isCertified">True if others vouch for its digest. Otherwise only this replica computed it, and the journal must
    /// not take it for certified.</param>
    private void MoveWindow(HeldCheckpoint to, Outbox outbox, bool isCertified = true)
    {
        Require(to.Sequence > StableCheckpoint, "the window never moves back");
        var snapshot = SnapshotAt(to.Sequence) is { } own && own.Digest == to.Digest ? own : null;
        var (digest, state) = isCertified ? (to.Digest, snapshot) : (Digest.Zero, null);
        outbox.Add(Effect.Persist(JournalRecordKind.StableCheckpoint, _view, to.Sequence, digest, state)); // votes follow that an older window does not admit (D-3)
        _log.Truncate(to.Sequence);
        _stable = to;
        _fullSince = Instant.Never;
        ForgetWanted();
        if (snapshot is not null)
        {
            outbox.Add(Effect.Report(ProtocolEventKind.CheckpointStable, _view, to.Sequence, to.Digest));
            MarkProgress();
        }

        while (_snapshots.Count > SnapshotsKept && _snapshots[SnapshotsKept].Sequence <= to.Sequence) _snapshots.RemoveAt(0); // also when states are only fetched
        VoteForWaiting(outbox);
        if (IsPrimary) InformLeader(outbox);
    }

    /// <summary>Votes for proposals that were ahead of the window until it moved (LESSONS B16).</summary>
    private void VoteForWaiting(Outbox outbox)
    {
        for (var n = _log.LowWatermark.Next; _isActive && !IsLearner && n <= _log.HighWatermark && n <= _log.HighestOpen; n = n.Next)
        {
            if (_log.Find(n) is not { Proposal: null } slot) continue;
            if (slot.Candidate is { IsDoubtful: false } waiting && waiting.View == _view
                && (slot.Chosen is not { } chosen || chosen == waiting.Digest) && IsTimely(slot, waiting))
            {
                Accept(slot, waiting, outbox);
            }
            else
            {
                Advance(slot, outbox); // q others may have committed it, whatever we think of it
            }
        }
    }

    /// <summary>Reports that our state is not what q replicas certified. This replica is silent until the state is repaired (K-3).</summary>
    private void Diverge(HeldCheckpoint certified, Outbox outbox)
    {
        if (_diverged) return;
        _diverged = _abdicated = true;
        _wrong = SnapshotAt(certified.Sequence);
        outbox.Add(Effect.Persist(JournalRecordKind.StateDiverged, _view, certified.Sequence, _wrong?.Digest ?? default));
        outbox.Add(Effect.Report(ProtocolEventKind.StateDiverged, _view, certified.Sequence, _wrong?.Digest ?? default));
        if (IsPrimary) InformLeader(outbox);
        _download = null; // it started from our own state, which is wrong
        BeginTransfer(certified, outbox);
    }
}
