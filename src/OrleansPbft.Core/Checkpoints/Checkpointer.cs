namespace OrleansPbft.Core;

/// <summary>
/// Signs checkpoints, collects their certificates, and owns the low watermark (OSDI 1999, section 4.3;
/// docs/internals/agreement.md#checkpoint-certificates).
/// </summary>
/// <remarks>
/// Only a certificate moves the log window. Moving the window discards votes and batches. That is safe because f + 1
/// correct signers have the resulting state, and because our VIEW-CHANGEs carry the certificate, so no view that uses
/// them starts earlier. If this replica's state is then older than the window, or differs from the certified state,
/// <see cref="StateTransfer"/> fetches the certified state.
/// </remarks>
internal sealed class Checkpointer(ReplicaContext context, StateStore store) : ReplicaComponent(context)
{
    /// <summary>
    /// How long older snapshots are kept after the last stable checkpoint. A snapshot keeps deleted data readable, so
    /// the storage cannot free that space until the snapshot is dropped.
    /// </summary>
    private static readonly TimeSpan QuietTime = TimeSpan.FromMinutes(1);

    private readonly CheckpointLog _log = new(context.Options);
    private readonly List<StateSnapshot> _snapshots = []; // in ascending order

    // The newest known certificate. It is ahead of Stable while this replica catches up.
    private CheckpointCertificate _latest = CheckpointCertificate.OfStart(context.Options.Start);
    private StateSnapshot? _wrongState; // our own snapshot that differed from the certified state
    private CheckpointCertificate? _awaitingOwn; // becomes stable once our own digest can be compared with it
    private SequenceNumber? _lastFetched;
    private Instant _dropEarlierAt = Instant.Never;

    /// <inheritdoc cref="IReplicaState.Stable"/>
    public CheckpointCertificate Stable { get; private set; } = CheckpointCertificate.OfStart(context.Options.Start);

    /// <inheritdoc cref="IReplicaState.IsDiverged"/>
    public bool IsDiverged => _wrongState is not null;

    /// <inheritdoc cref="IReplicaState.IsSplit"/>
    public bool IsSplit { get; private set; }

    /// <inheritdoc cref="IReplicaState.NeedsState"/>
    public bool NeedsState => IsDiverged || Replica.IsStateLost || Replica.LastExecuted < Stable.Sequence;

    /// <inheritdoc cref="IReplicaState.IsStateDurable"/>
    public bool IsStateDurable { get; private set; } = true;

    /// <inheritdoc cref="IReplicaState.StableState"/>
    public StateSnapshot? StableState => NeedsState ? null : FindSnapshot(Stable.Sequence);

    /// <inheritdoc cref="IReplicaState.KeptStates"/>
    public IEnumerable<StateSnapshot> KeptStates => _wrongState is null ? _snapshots : _snapshots.Append(_wrongState);

    /// <summary>
    /// True once the journal has recorded that a checkpoint's state is safely on disk, or a restart has found such a
    /// saved state. False again from a state transfer until the fetched state is saved.
    /// </summary>
    public bool HasSavedState { get; private set; }

    public override bool HasOpenWork =>
        NeedsState
        || _latest.Sequence > Stable.Sequence
        || Replica.LastExecuted >= Stable.Sequence.Plus(Options.CheckpointInterval);

    /// <summary>How many stable states are kept for peers. A download may outlast several checkpoints.</summary>
    private int SnapshotsKept => Math.Clamp(Options.LogWindow / Options.CheckpointInterval, 4, 256);

    public StateSnapshot? FindSnapshot(SequenceNumber sequence) =>
        _snapshots.Find(snapshot => snapshot.Sequence == sequence);

    public void Recover(RecoveredCheckpoints checkpoints, List<StateSnapshot> snapshots)
    {
        Stable = _latest = checkpoints.Stable;
        _snapshots.AddRange(snapshots);
        HasSavedState = snapshots.Count > 0;
    }

    /// <summary>Restores <see cref="IsSplit"/> after a restart.</summary>
    public void RecoverSplit() => IsSplit = true;

    /// <summary>Keeps the state at a checkpoint for peers that fall behind, and signs its digest.</summary>
    public void OnCheckpointReached(StateSnapshot snapshot)
    {
        var newest = _snapshots is [.., var last] ? last.Sequence : SequenceNumber.Zero;
        Invariant.RequireAbove(snapshot.Sequence, newest, "checkpoints are reached in order");
        _snapshots.Add(snapshot);
        // Peers discard their logs because of our CHECKPOINT, so we must be able to rebuild this state after a crash.
        // After a state transfer, that holds only once the fetched state is saved. OnStateSaved signs then.
        if (IsStateDurable)
            Sign(snapshot);
        var certificate = _latest.Sequence == snapshot.Sequence ? _latest : _log.FindCertificate(snapshot.Sequence);
        if (certificate is not null)
            OnCertificate(certificate);
    }

    public void OnCheckpoint(Checkpoint checkpoint)
    {
        var known = _log.Find(checkpoint.Sequence, checkpoint.Sender);
        var reason =
            checkpoint.Sequence.Value % Options.CheckpointInterval != 0 ? IgnoreReason.NotACheckpoint
            : checkpoint.Sequence <= Stable.Sequence ? IgnoreReason.BelowWindow
            : known?.Digest == checkpoint.Digest ? IgnoreReason.Duplicate
            : IgnoreReason.None;
        if (reason != IgnoreReason.None)
        {
            Ignore(reason, checkpoint.Sender);
            return;
        }

        if (known is not null)
        {
            Accuse(
                new(
                    EvidenceKind.EquivocatingCheckpoint,
                    known.Sender,
                    Replica.View,
                    known.Sequence,
                    known.Digest,
                    checkpoint.Digest,
                    known.Envelope,
                    checkpoint.Envelope
                )
            );
        }

        Count(checkpoint);
    }

    /// <summary>
    /// Handles a certificate. A replica that may still reach the checkpoint by executing its log does not move its
    /// window yet, because moving would drop those batches and force a state transfer.
    /// </summary>
    public void OnCertificate(CheckpointCertificate certificate)
    {
        if (certificate.Sequence > _latest.Sequence)
        {
            _latest = certificate;
            Raise(new ReplicaEvent.CheckpointCertified());
        }

        var isBeyondLog = certificate.Sequence > Stable.Sequence.Plus(2L * Options.LogWindow);
        if (!NeedsState && (certificate.Sequence <= Replica.LastExecuted || isBeyondLog))
            MakeStable(certificate);
    }

    /// <summary>Moves the window to a certified checkpoint, unless it is there already.</summary>
    public void MakeStable(CheckpointCertificate certificate)
    {
        var (sequence, digest) = certificate.Id;
        if (sequence <= Stable.Sequence)
            return;
        Invariant.Require(sequence.Value % Options.CheckpointInterval == 0, "h is a multiple of K");
        Invariant.RequireAtLeast(certificate.Checkpoints.Length, Cluster.Quorum, "a certificate has q signers");
        if (Replica.IsAboutToReach(sequence))
        {
            // This replica has all batches up to the checkpoint, and will soon have computed its state. Moving the
            // window now would drop those batches, and force a needless state transfer.
            _awaitingOwn = _awaitingOwn?.Sequence > sequence ? _awaitingOwn : certificate;
            return;
        }

        using var measured = Measure(WorkloadKind.Checkpoint);
        var own = IsDiverged ? null : FindSnapshot(sequence);
        // The certificate has f + 1 correct signers, so if the digests differ, our state is the wrong state. The
        // replica stops voting and replying until it has fetched the certified state.
        if (own is not null && own.Digest != digest)
        {
            _wrongState = own;
            Emit(Effect.Persist(JournalRecordKind.StateDiverged, Replica.View, sequence, own.Digest));
            Report(ProtocolEventKind.StateDiverged, sequence, own.Digest);
            Raise(new ReplicaEvent.StateDiverged());
        }

        Stable = certificate;
        if (sequence > _latest.Sequence)
            _latest = certificate;
        var message = new StableCheckpoint(certificate, Self);
        // Persist the certificate before any vote in the new window. Otherwise a restart would bring back the old
        // window, and the next VIEW-CHANGE would omit the votes beyond it.
        Emit(Effect.Persist(JournalRecordKind.Certificate, Replica.View, sequence, digest, message));
        if (own?.Digest == digest && store.Save(own))
        {
            Emit(Effect.Persist(JournalRecordKind.StableState, Replica.View, sequence, digest, own));
            Report(ProtocolEventKind.CheckpointStable, sequence, digest);
        }

        _snapshots.RemoveAll(snapshot => snapshot.Sequence < sequence && snapshot.Unsaved is not null);
        while (_snapshots.Count > SnapshotsKept && _snapshots[SnapshotsKept].Sequence <= sequence)
            _snapshots.RemoveAt(0);
        _dropEarlierAt = Now.Plus(QuietTime);
        Raise(new ReplicaEvent.CheckpointStable());
    }

    /// <summary>
    /// Moves the window to the latest certificate. This is for a replica that cannot reach that checkpoint by executing
    /// its log.
    /// </summary>
    public void SkipToLatest() => MakeStable(_latest);

    /// <summary>
    /// Adopts a fetched state. Replaying the journal cannot rebuild that state, so the replica sends no CHECKPOINT and
    /// no reply until the state is saved.
    /// </summary>
    public void OnStateRestored(StateSnapshot snapshot)
    {
        Invariant.RequireEqual(snapshot.Sequence, Stable.Sequence, "a fetched state is the one at h");
        if (_wrongState is { } wrong)
        {
            var differences = wrong.NameDifferences(snapshot);
            Emit(Effect.Report(ProtocolEventKind.DifferenceFound, Replica.View, wrong.Sequence, differences));
            _wrongState = null;
            _log.Remove(Self);
        }

        _snapshots.Clear();
        _snapshots.Add(snapshot);
        _lastFetched = snapshot.Sequence;
        HasSavedState = false;
        IsStateDurable = false;
    }

    /// <summary>
    /// Called when the journal has saved a state. If that makes a fetched state durable, signs the checkpoints that
    /// were reached since the transfer.
    /// </summary>
    public void OnStateSaved(SequenceNumber saved)
    {
        HasSavedState |= !(saved < _lastFetched);
        if (IsStateDurable || saved < _lastFetched)
            return;
        IsStateDurable = true;
        foreach (var snapshot in _snapshots.ToArray())
            Sign(snapshot);
        Raise(new ReplicaEvent.StateSaved());
    }

    /// <summary>
    /// Applies a certificate that waited for our own digest, skips ahead after a state transfer, and drops old
    /// snapshots when the cluster is idle.
    /// </summary>
    public override void Poll()
    {
        if (_awaitingOwn is { } certificate && !Replica.IsAboutToReach(certificate.Sequence))
        {
            _awaitingOwn = null;
            MakeStable(certificate);
        }

        // Nothing could be executed after the fetched state. If a later certificate exists, the messages that lead
        // there were probably dropped as beyond our window, so fetch the later state.
        if (_lastFetched == Replica.LastExecuted && !NeedsState)
            SkipToLatest();
        if (Now < _dropEarlierAt)
            return;
        _dropEarlierAt = Instant.Never;
        _snapshots.RemoveAll(snapshot => snapshot.Sequence < Stable.Sequence);
    }

    /// <summary>Skips ahead if the others have dropped the log that this replica waits for, and repeats our CHECKPOINTs.</summary>
    public void OnStalled()
    {
        if (!NeedsState)
            SkipToLatest();
        foreach (var own in OwnCheckpoints())
            Emit(Effect.Broadcast(own));
    }

    /// <summary>Sends a peer the certificate and the CHECKPOINTs that it may lack.</summary>
    public void Retransmit(Status peer)
    {
        if (peer.StableCheckpoint < Stable.Sequence && !IsDiverged)
            Emit(Effect.Send(peer.Sender, new StableCheckpoint(Stable, Self)));
        foreach (var own in OwnCheckpoints())
        {
            if (own.Sequence > peer.StableCheckpoint)
                Emit(Effect.Send(peer.Sender, own));
        }
    }

    private IEnumerable<Checkpoint> OwnCheckpoints() =>
        IsDiverged
            ? []
            : _snapshots
                .Where(snapshot => snapshot.Sequence > Stable.Sequence)
                .Select(snapshot => _log.Find(snapshot.Sequence, Self))
                .OfType<Checkpoint>();

    private void Sign(StateSnapshot snapshot)
    {
        Invariant.Require(IsStateDurable, "a CHECKPOINT is signed only for a state that survives a crash");
        if (IsSplit || IsDiverged || snapshot.Sequence <= Stable.Sequence)
            return;
        var own = new Checkpoint(snapshot.Sequence, snapshot.Digest, Self);
        Emit(Effect.Broadcast(own));
        Count(own);
    }

    private void Count(Checkpoint checkpoint)
    {
        _log.Add(checkpoint);
        if (_log.FindCertificate(checkpoint.Sequence) is { } certificate)
        {
            OnCertificate(certificate);
        }
        else if (!IsSplit && _log.IsSplit(checkpoint.Sequence))
        {
            // Clients may have accepted answers from several of these states. After a restart the replicas might agree,
            // and certify other results than those answers. So only an operator ends the split.
            IsSplit = true;
            Emit(Effect.Persist(JournalRecordKind.StatesDiffer, Replica.View, checkpoint.Sequence, Digest.Zero));
            Report(ProtocolEventKind.StatesDiffer, checkpoint.Sequence);
        }
    }
}
