namespace OrleansPbft.Core;

/// <summary>
/// Signs checkpoints, collects their certificates, and owns the low watermark (OSDI 1999, section 4.3; ADR 0041).
/// </summary>
/// <remarks>Only a certificate moves the window. If this replica's own state is then older than the window, or differs
/// from the certified one, <see cref="StateTransfer"/> fetches it.</remarks>
internal sealed class Checkpointer(ReplicaContext context, StateStore store) : ReplicaComponent(context)
{
    /// <summary>How long earlier states are kept after the last checkpoint. They hold the room of deleted rows.</summary>
    private static readonly TimeSpan QuietTime = TimeSpan.FromMinutes(1);

    private readonly CheckpointLog _log = new(context.Options);
    private readonly List<StateSnapshot> _snapshots = []; // in ascending order

    // May be ahead of Stable.
    private CheckpointCertificate _latest = CheckpointCertificate.OfStart(context.Options.Start);
    private StateSnapshot? _wrongState; // our own, where it differed from the certified one
    private CheckpointCertificate? _awaitingOwn; // becomes stable once our own digest can be compared with it
    private SequenceNumber? _lastFetched;
    private Instant _dropEarlierAt = Instant.Never;
    private SequenceNumber _lastSplit;

    /// <inheritdoc cref="IReplicaState.Stable"/>
    public CheckpointCertificate Stable { get; private set; } = CheckpointCertificate.OfStart(context.Options.Start);

    /// <inheritdoc cref="IReplicaState.IsDiverged"/>
    public bool IsDiverged => _wrongState is not null;

    /// <inheritdoc cref="IReplicaState.NeedsState"/>
    public bool NeedsState => IsDiverged || Replica.IsStateLost || Replica.LastExecuted < Stable.Sequence;

    /// <inheritdoc cref="IReplicaState.IsStateDurable"/>
    public bool IsStateDurable { get; private set; } = true;

    /// <inheritdoc cref="IReplicaState.StableState"/>
    public StateSnapshot? StableState => NeedsState ? null : FindSnapshot(Stable.Sequence);

    /// <inheritdoc cref="IReplicaState.KeptStates"/>
    public IEnumerable<StateSnapshot> KeptStates => _wrongState is null ? _snapshots : _snapshots.Append(_wrongState);

    /// <summary>True once the journal has saved a state, or had one.</summary>
    public bool HasSavedState { get; private set; }

    public override bool HasOpenWork =>
        NeedsState
        || _latest.Sequence > Stable.Sequence
        || Replica.LastExecuted >= Stable.Sequence.Plus(Options.CheckpointInterval);

    /// <summary>How many stable states are kept for peers. A download may outlast several checkpoints.</summary>
    private int SnapshotsKept => Math.Clamp(Options.LogWindow / Options.CheckpointInterval, 4, 256);

    public StateSnapshot? FindSnapshot(SequenceNumber sequence) => _snapshots.Find(one => one.Sequence == sequence);

    public void Recover(RecoveredCheckpoints checkpoints, List<StateSnapshot> snapshots)
    {
        Stable = _latest = checkpoints.Stable;
        _snapshots.AddRange(snapshots);
        HasSavedState = snapshots.Count > 0;
    }

    /// <summary>Keeps the state after a multiple of K for peers that fall behind, and signs its digest.</summary>
    public void OnCheckpointReached(StateSnapshot snapshot)
    {
        var newest = _snapshots is [.., var last] ? last.Sequence : SequenceNumber.Zero;
        Invariant.RequireAbove(snapshot.Sequence, newest, "checkpoints are reached in order");
        _snapshots.Add(snapshot);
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

    /// <summary>Handles a certificate. The window stays as long as the log may still lead to that checkpoint.</summary>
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
            // Moving the window now would drop the batches, and fetch a state that this replica has in a moment.
            _awaitingOwn = _awaitingOwn?.Sequence > sequence ? _awaitingOwn : certificate;
            return;
        }

        using var measured = Measure(WorkloadKind.Checkpoint);
        var own = IsDiverged ? null : FindSnapshot(sequence);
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
        Emit(Effect.Persist(JournalRecordKind.Certificate, Replica.View, sequence, digest, message));
        if (own?.Digest == digest && store.Save(own))
        {
            Emit(Effect.Persist(JournalRecordKind.StableState, Replica.View, sequence, digest, own));
            Report(ProtocolEventKind.CheckpointStable, sequence, digest);
        }

        _snapshots.RemoveAll(one => one.Sequence < sequence && one.Unsaved is not null);
        while (_snapshots.Count > SnapshotsKept && _snapshots[SnapshotsKept].Sequence <= sequence)
            _snapshots.RemoveAt(0);
        _dropEarlierAt = Now.Plus(QuietTime);
        Raise(new ReplicaEvent.CheckpointStable());
    }

    /// <summary>Moves the window to the latest certificate, because the log no longer leads there.</summary>
    public void SkipToLatest() => MakeStable(_latest);

    /// <summary>
    /// Takes over a fetched state. The journal does not lead there, so nothing relies on it until it is saved.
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
        (_lastFetched, HasSavedState, IsStateDurable) = (snapshot.Sequence, false, false);
    }

    /// <summary>
    /// Handles that the journal has saved a state: signs the checkpoints that were reached meanwhile.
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
    /// Skips ahead after a transfer, because the messages that follow the fetched state were beyond the window.
    /// </summary>
    public override void Poll()
    {
        if (_awaitingOwn is { } certificate && !Replica.IsAboutToReach(certificate.Sequence))
        {
            _awaitingOwn = null;
            MakeStable(certificate);
        }

        if (_lastFetched == Replica.LastExecuted && !NeedsState)
            SkipToLatest();
        if (Now < _dropEarlierAt)
            return;
        _dropEarlierAt = Instant.Never;
        _snapshots.RemoveAll(one => one.Sequence < Stable.Sequence);
    }

    /// <summary>
    /// Skips ahead if the others have dropped the log that this replica waits for, and repeats our CHECKPOINTs.
    /// </summary>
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
                .Where(one => one.Sequence > Stable.Sequence)
                .Select(one => _log.Find(one.Sequence, Self))
                .OfType<Checkpoint>();

    private void Sign(StateSnapshot snapshot)
    {
        Invariant.Require(IsStateDurable, "a CHECKPOINT is signed only for a state that survives a crash");
        if (IsDiverged || snapshot.Sequence <= Stable.Sequence)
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
        else if (checkpoint.Sequence > _lastSplit && _log.IsSplit(checkpoint.Sequence))
        {
            _lastSplit = checkpoint.Sequence;
            Report(ProtocolEventKind.StatesDiffer, checkpoint.Sequence);
        }
    }
}
