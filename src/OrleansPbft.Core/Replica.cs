namespace OrleansPbft.Core;

/// <summary>
/// One replica as a state machine. Its <em>host</em> is the code that runs it, and that owns the disk, the network and
/// the keys. In each <em>step</em> the host passes in one input, and then performs the resulting <see cref="Effect"/>s.
/// This class routes the inputs between the replica's components.
/// </summary>
/// <remarks>
/// The protocol is that of Castro and Liskov, "Practical Byzantine Fault Tolerance and Proactive Recovery", TOCS 2002.
/// A replica has no thread, no clock and no I/O of its own, so the same inputs give the same effects. No input from a
/// peer or a client makes a step throw. Not thread-safe.
/// </remarks>
internal sealed class Replica : IReplicaState
{
    private readonly ReplicaContext _context;
    private readonly ReplicatedState _state;
    private readonly Agreement _agreement;
    private readonly ViewChanger _viewChanger;
    private readonly Pacemaker _pacemaker;
    private readonly Checkpointer _checkpointer;
    private readonly Executor _executor;
    private readonly ReadHandler _reads;
    private readonly RequestPool _requests;
    private readonly NullRequester _nullRequests;
    private readonly LeaderUpdater _leader;
    private readonly Synchronizer _synchronizer;
    private readonly BatchFetcher _batchFetcher;
    private readonly StateTransfer _stateTransfer;
    private readonly StateDonor _donor;
    private readonly ServiceJobTracker _jobs;
    private readonly Endorser _endorser;
    private readonly EndorsementCollector _collector;
    private readonly ReplicaComponent[] _components;

    /// <summary>Creates a replica in view 0, at the start of its epoch.</summary>
    /// <exception cref="ArgumentException">The options contradict each other, or the replica is not in the cluster.</exception>
    public Replica(ReplicaId self, ProtocolOptions options, ReplicatedState state)
    {
        if (options.Problems() is [var problem, ..])
            throw new ArgumentException(problem, nameof(options));
        if (!options.Cluster.Contains(self))
            throw new ArgumentException($"{self} is not one of {options.Cluster}.", nameof(self));

        _context = new(self, options, this);
        _state = state;
        _agreement = new(_context);
        _agreement.Log.Truncate(options.Start.Sequence);
        _viewChanger = new(_context, _agreement);

        // The components are polled in this order. The leader must learn that this replica is the primary before the
        // request pool sends it requests. The pacemaker checks the view's time-outs only after execution and the pool
        // are up to date. The components that run grain code come last, because no batch can be executed while that
        // code runs.
        var prefetcher = new Prefetcher(_context, state);
        _jobs = new(_context);
        _endorser = new(_context, state, _jobs);
        _components =
        [
            _jobs,
            prefetcher,
            _executor = new(_context, state, prefetcher),
            _checkpointer = new(_context, state.Store),
            _stateTransfer = new(_context, state),
            _collector = new(_context, state.Endorsed),
            _nullRequests = new(_context),
            _leader = new(_context, state),
            _requests = new(_context),
            _pacemaker = new(_context, hasDrafts: state.Endorsed.Index is not null),
            _synchronizer = new(_context),
            _batchFetcher = new(_context),
            _agreement,
            _viewChanger,
            _donor = new(_context, state),
            new Scrubber(_context, state.Store.Storage),
            _reads = new(_context, state, _jobs, _endorser),
            _endorser,
        ];
    }

    public View View => _agreement.View;

    public bool IsActive => _agreement.IsActive;

    public SequenceNumber LastExecuted => _executor.LastExecuted;

    public SequenceNumber StableCheckpoint => _checkpointer.Stable.Sequence;

    public SequenceNumber HighestPrepared => _agreement.HighestPrepared;

    /// <inheritdoc cref="IReplicaState.StableState"/>
    public StateSnapshot? StableState => _checkpointer.StableState;

    /// <inheritdoc cref="Checkpointer.HasSavedState"/>
    public bool HasSavedState => _checkpointer.HasSavedState;

    /// <inheritdoc cref="ReplicatedState.Size"/>
    public long StateSize => _state.Size;

    /// <inheritdoc cref="ReplicatedState.Quota"/>
    public MemberQuota? Quota => _state.Quota;

    /// <inheritdoc cref="StateTransfer.IsDamaged"/>
    public bool IsStateDamaged => _stateTransfer.IsDamaged;

    /// <inheritdoc cref="ReplicatedState.IsLost"/>
    public bool IsStateLost => _executor.IsStateLost;

    /// <inheritdoc cref="StateTransfer.Progress"/>
    public (long Present, long Total)? TransferProgress => _stateTransfer.Progress;

    /// <inheritdoc cref="IReplicaState.HasEnded"/>
    public bool HasEnded => _executor.HasEnded;

    public CheckpointCertificate Stable => _checkpointer.Stable;

    /// <summary>The state with which the epoch has ended; null until then. It need not be certified yet.</summary>
    public StateSnapshot? FinalState =>
        HasEnded && !_checkpointer.IsDiverged ? _checkpointer.FindSnapshot(LastExecuted) : null;

    /// <summary>How many requests wait to be executed.</summary>
    public int Pending => _requests.Count;

    /// <summary>The clients of the <see cref="Pending"/> requests, in no fixed order.</summary>
    public IEnumerable<ClientId> PendingClients => _requests.Clients;

    /// <summary>How many sequence numbers were proposed or voted on, and are not executed yet.</summary>
    public int InFlight =>
        (int)Math.Max(0, _agreement.Log.HighestOpen.Value - SequenceNumber.Max(LastExecuted, StableCheckpoint).Value);

    public int Sessions => _state.Sessions;

    /// <inheritdoc cref="ReplicaSnapshot.AgreedTime"/>
    public Instant AgreedTime => _state.LastTimestamp;

    public ReplicaCondition Condition =>
        _checkpointer.IsSplit ? ReplicaCondition.Split
        : _checkpointer.IsDiverged ? ReplicaCondition.Diverged
        : !IsActive ? ReplicaCondition.ViewChanging
        : _checkpointer.NeedsState || !_checkpointer.IsStateDurable ? ReplicaCondition.Behind
        : ReplicaCondition.Normal;

    NewView? IReplicaState.LastNewView => _agreement.LastNewView;

    SequenceNumber IReplicaState.HighestOpen => _agreement.Log.HighestOpen;

    SequenceNumber IReplicaState.HighestAccepted => _agreement.HighestAccepted;

    IReadOnlyCollection<MissingBatch> IReplicaState.MissingBatches => _viewChanger.MissingBatches;

    View IReplicaState.WantedView => _pacemaker.WantedView;

    bool IReplicaState.IsViewOver => _pacemaker.IsViewOver;

    bool IReplicaState.HasTermEnded => _pacemaker.HasTermEnded;

    DraftPhase IReplicaState.LastDraft => _leader.LastDraft;

    bool IReplicaState.IsDiverged => _checkpointer.IsDiverged;

    bool IReplicaState.IsSplit => _checkpointer.IsSplit;

    bool IReplicaState.NeedsState => _checkpointer.NeedsState;

    bool IReplicaState.IsStateDurable => _checkpointer.IsStateDurable;

    IEnumerable<StateSnapshot> IReplicaState.KeptStates => _checkpointer.KeptStates;

    bool IReplicaState.HasPendingRequests => Pending > 0 || _nullRequests.HasOpenWork;

    SequenceNumber IReplicaState.NullRequested => _nullRequests.Requested;

    ServiceJob? IReplicaState.RunningJob => _jobs.Job;

    bool IReplicaState.MayStartJob => _jobs.Job is null && !_checkpointer.NeedsState && _executor.IsIdle;

    bool IReplicaState.HasWaitingBatch => !_executor.IsIdle || _endorser.HasOpenWork;

    EndorsedTrial? IReplicaState.LastTrial => _endorser.LastTrial;

    bool IReplicaState.HasOpenWork => Array.Exists(_components, static component => component.HasOpenWork);

    Status IReplicaState.Status =>
        new(View, IsActive, StableCheckpoint, LastExecuted, _context.Self)
        {
            ViewsGivenUp = _pacemaker.WantedView.Number - View.Number,
            HighestOpen = _agreement.Log.HighestOpen,
        };

    Slot? IReplicaState.FindSlot(SequenceNumber sequence) => _agreement.Log.Find(sequence);

    bool IReplicaState.IsAboutToReach(SequenceNumber checkpoint) => _executor.IsAboutToReach(checkpoint);

    StateSnapshot? IReplicaState.FindSnapshot(SequenceNumber sequence) => _checkpointer.FindSnapshot(sequence);

    Reply? IReplicaState.FindReply(Request request) => _executor.FindReply(request);

    bool IReplicaState.IsAllowed(ClientId client) => _state.Allows(client);

    /// <summary>
    /// Restores the durable state after a restart, so that the replica never contradicts an earlier vote. The host
    /// calls it once, before <see cref="Start"/>.
    /// </summary>
    /// <param name="records">
    /// The journal's records, in order. They are enumerated twice. Records up to the newest saved state may be missing.
    /// Of the records about views, only the last of each kind is required.
    /// </param>
    /// <exception cref="ArgumentException">
    /// The journal is damaged, or was not written by this replica with these options.
    /// </exception>
    public void Recover(IEnumerable<JournalRecord> records)
    {
        // Move the log window to the last stable checkpoint first. Votes within that window may precede its certificate
        // in the journal, and a log that was still at the epoch's start would drop them.
        var checkpoints = RecoveredCheckpoints.Read(records, _context.Options.Start);
        var replay = new CommittedReplay(_state, checkpoints);
        _agreement.Log.Truncate(checkpoints.Stable.Sequence);
        foreach (var record in records)
        {
            switch (record.Kind)
            {
                case JournalRecordKind.PrePrepared or JournalRecordKind.Prepared or JournalRecordKind.Committed:
                    replay.Add(record);
                    _agreement.Recover(record);
                    break;
                case JournalRecordKind.ViewLeft or JournalRecordKind.ViewEntered:
                    _viewChanger.Recover(record);
                    break;
                case JournalRecordKind.ViewsGivenUp:
                    _pacemaker.Recover(record);
                    break;
                case JournalRecordKind.StatesDiffer:
                    _checkpointer.RecoverSplit();
                    break;
                case JournalRecordKind.Certificate
                or JournalRecordKind.StableState
                or JournalRecordKind.StateFetched
                or JournalRecordKind.StateDiverged:
                    break;
                default:
                    throw new ArgumentException($"A journal has no record of kind {record.Kind}.", nameof(records));
            }
        }

        _checkpointer.Recover(checkpoints, replay.Snapshots);
    }

    /// <summary>Continues with what was recovered. The host calls it once, before the first input.</summary>
    /// <param name="scheduler">Schedules the work of all later steps; null to do everything within the steps.</param>
    public void Start(Instant now, EffectBuffer output, IReplicaScheduler? scheduler = null)
    {
        _context.Output = output;
        _context.Clock.Start(now);
        _pacemaker.Start();
        _synchronizer.Start();
        _leader.Start();
        _viewChanger.Start();
        _agreement.Resume();
        RunToCompletion();
        _context.Scheduler = scheduler ?? InlineScheduler.Instance;
    }

    /// <summary>Handles one authenticated input.</summary>
    /// <param name="now">
    /// The host's monotonic clock. A time before that of the previous step is treated as no time having passed.
    /// </param>
    public void Step(Instant now, in Input input, EffectBuffer output)
    {
        _context.Output = output;
        _pacemaker.OnWokenLate(_context.Clock.Advance(now));
        if (input.Sender is { } sender && !IsValidSender(sender, input.Kind))
            _context.Ignore(IgnoreReason.UnknownReplica, sender);
        else
            Route(input);
        RunToCompletion();
    }

    /// <summary>Keeps the rows of a snapshot readable for other threads, until <see cref="Release"/>.</summary>
    /// <returns>
    /// The snapshot to read and to release. Its rows are pinned, because a background write moves unpinned rows to a
    /// newer snapshot of the database, and the older snapshot would then be closed in the middle of a scan.
    /// </returns>
    public StateSnapshot Lease(StateSnapshot state)
    {
        var pinned = new StateSnapshot(state.Id, state.Header, state.Ranges, state.Rows.Pin(), state.Storage);
        _donor.LeasedByHost.Add(pinned);
        return pinned;
    }

    public void Release(StateSnapshot state) => _donor.LeasedByHost.Remove(state);

    /// <summary>The batch that this replica has accepted for a slot, or else the draft; null for neither.</summary>
    public Batch? FindAccepted(SequenceNumber sequence)
    {
        var slot = _agreement.Log.Find(sequence);
        return slot?.Proposal?.Batch ?? slot?.Committed ?? _endorser.FindDraft(sequence);
    }

    /// <inheritdoc cref="ReplicatedState.IsBackground"/>
    public bool IsBackground(ReadOnlyMemory<byte> operation) => _state.IsBackground(operation);

    /// <inheritdoc cref="ReplicatedState.OrganisationOf"/>
    public ClientId OrganisationOf(ClientId client) => _state.OrganisationOf(client);

    /// <inheritdoc cref="LeaderUpdater.TryAcceptProposals"/>
    public bool TryAcceptProposals(ReadOnlySpan<Effect> effects) => _leader.TryAcceptProposals(effects);

    /// <inheritdoc cref="EndorsementCollector.TryDropLate"/>
    public bool TryDropLate(Endorsement endorsement) => _collector.TryDropLate(endorsement);

    /// <summary>The slots of the message log, in the order of their numbers. Read them only between two steps.</summary>
    public IEnumerable<Slot> Slots => _agreement.Log.SlotsUpTo(_agreement.Log.LastKept);

    /// <summary>Returns this replica's view, progress and load, for status pages.</summary>
    public ReplicaSnapshot Snapshot() =>
        new(
            _context.Self,
            Condition,
            View,
            LastExecuted,
            StableCheckpoint,
            _executor.ComputeDigest(),
            Pending,
            InFlight,
            Sessions,
            _context.Accusations,
            AgreedTime
        );

    /// <summary>
    /// Returns true if the sender is a peer. Drafts, endorsements, proposals and votes may also come from this replica
    /// itself, because the host feeds our own messages of those kinds back as inputs.
    /// </summary>
    private bool IsValidSender(ReplicaId sender, InputKind kind) =>
        _context.Options.Cluster.Contains(sender)
        && (
            sender != _context.Self
            || kind is InputKind.PrePrepare or InputKind.Vote or InputKind.Draft or InputKind.Endorsement
        );

    private void Route(in Input input)
    {
        switch (input.Kind)
        {
            case InputKind.Request:
                _requests.OnRequest(input.Request, input.ForwardedBy);
                break;
            case InputKind.NullRequest:
                _nullRequests.OnNullRequest(input.NullRequest);
                break;
            case InputKind.Read:
                _reads.OnRead(input.Read);
                break;
            case InputKind.PrePrepare:
                _pacemaker.OnHeard(input.PrePrepare.Sender, input.PrePrepare.View);
                _agreement.OnPrePrepare(input.PrePrepare);
                break;
            case InputKind.Vote:
                _pacemaker.OnHeard(input.Vote.Sender, input.Vote.View);
                _agreement.OnVote(input.Vote);
                break;
            case InputKind.Draft:
                _pacemaker.OnHeard(input.Draft.Sender, input.Draft.View);
                if (input.Draft.Sender == _context.Self)
                    _collector.OnOwnDraft(input.Draft);
                _endorser.OnDraft(input.Draft);
                break;
            case InputKind.Endorsement:
                _collector.OnEndorsement(input.Endorsement);
                break;
            case InputKind.FetchOutcomes:
                _endorser.OnFetchOutcomes(input.FetchOutcomes);
                break;
            case InputKind.Outcomes:
                if (!_endorser.TryCompare(input.Outcomes))
                    _collector.OnOutcomes(input.Outcomes);
                break;
            case InputKind.Checkpoint:
                _checkpointer.OnCheckpoint(input.Checkpoint);
                _donor.OnCheckpoint(input.Checkpoint);
                break;
            case InputKind.StableCheckpoint:
                _checkpointer.OnCertificate(input.StableCheckpoint.Certificate);
                break;
            case InputKind.Suspect:
                _pacemaker.OnSuspect(input.Suspect);
                break;
            case InputKind.ViewChange:
                _pacemaker.OnHeard(input.ViewChange.Sender, input.ViewChange.View);
                _viewChanger.OnViewChange(input.ViewChange);
                break;
            case InputKind.NewView:
                _viewChanger.OnNewView(input.NewView);
                break;
            case InputKind.Status:
                _pacemaker.OnHeard(input.Status.Sender, input.Status.WantedView);
                _batchFetcher.OnStatus(input.Status);
                _synchronizer.OnStatus(input.Status);
                break;
            case InputKind.FetchBatch:
                _batchFetcher.OnFetchBatch(input.FetchBatch);
                break;
            case InputKind.Batch:
                if (!_viewChanger.TryTakeBatch(input.Batch))
                    _agreement.OnFetchedBatch(input.Batch);
                break;
            case InputKind.FetchChunks:
                _donor.OnFetchChunks(input.FetchChunks);
                break;
            case InputKind.Chunks:
                _stateTransfer.OnChunks(input.Chunks);
                break;
            case InputKind.StateSaved:
                _checkpointer.OnStateSaved(input.Saved);
                _stateTransfer.OnStateSaved(input.Saved);
                break;
            case InputKind.Resign:
                _pacemaker.Resign(input.Cause);
                break;
            case InputKind.CheckpointRequested:
                _leader.OnCheckpointRequested(input.Covered);
                break;
            case InputKind.LeaderReplaced:
                _leader.OnLeaderReplaced();
                _requests.EnqueueUnproposed(); // hands the new leader every waiting request that is not proposed yet
                break;
            case InputKind.Gone:
                _pacemaker.OnGone(input.Peer);
                break;
            case InputKind.WallClock:
                _context.Clock.SetWallTime(input.WallTime);
                break;
            case InputKind.Tick:
                _context.Clock.OnWoken();
                break;
            case InputKind.Health or InputKind.Position:
                break; // only the host uses these messages
            default:
                _context.Ignore(IgnoreReason.WrongRole, default);
                break;
        }
    }

    private void Route(ReplicaEvent raised)
    {
        switch (raised)
        {
            case ReplicaEvent.BatchExecuted executed:
                _requests.OnExecuted(executed);
                _nullRequests.OnExecuted();
                _leader.OnExecuted(executed);
                _pacemaker.OnExecuted(executed);
                _endorser.OnExecuted(executed);
                _synchronizer.OnExecuted();
                break;
            case ReplicaEvent.ServiceJobEnded { Job: Trial trial, IsValid: var mayEndorse }:
                _pacemaker.OnTrialEnded(isFinished: trial.Problem is null);
                if (mayEndorse)
                    _endorser.OnTried(trial);
                break;
            case ReplicaEvent.ServiceJobEnded { Job: ReadJob reads, IsValid: var isValid }:
                _reads.OnJobEnded(reads, isValid);
                break;
            case ReplicaEvent.TrialStarted:
                _pacemaker.OnTrialStarted();
                break;
            case ReplicaEvent.DraftEndorsed endorsed:
                _leader.OnEndorsed(endorsed.Batch);
                break;
            case ReplicaEvent.CheckpointReached reached:
                _checkpointer.OnCheckpointReached(reached.Snapshot);
                break;
            case ReplicaEvent.CheckpointCertified:
                _synchronizer.ResetBackOff();
                break;
            case ReplicaEvent.CheckpointStable:
                _agreement.OnCheckpointStable();
                _viewChanger.OnCheckpointStable();
                _pacemaker.OnCheckpointStable();
                break;
            case ReplicaEvent.RequestEvicted evicted:
                _leader.OnEvicted(evicted.Id);
                break;

            case ReplicaEvent.PrimaryEquivocated:
                _pacemaker.OnEquivocation();
                break;
            case ReplicaEvent.Resigning:
                _leader.OnResigning();
                break;
            case ReplicaEvent.Resigned:
                _requests.OnResigned();
                break;
            case ReplicaEvent.ViewEnded ended:
                _viewChanger.StartViewChange(ended.Next);
                break;
            case ReplicaEvent.ViewChangeStarted:
                _pacemaker.OnViewChangeStarted();
                _synchronizer.OnViewChangeStarted();
                break;
            case ReplicaEvent.ViewChangeQuorumReached:
                _pacemaker.OnViewChangeQuorum();
                break;
            case ReplicaEvent.StartingCheckpointChosen chosen:
                _checkpointer.MakeStable(chosen.Certificate);
                break;
            case ReplicaEvent.ViewEntered:
                _pacemaker.OnViewEntered();
                _leader.OnViewEntered();
                _requests.OnViewEntered();
                _batchFetcher.OnViewEntered();
                _synchronizer.ResetBackOff();
                break;

            case ReplicaEvent.StateDiverged:
                _agreement.OnStateDiverged();
                _leader.OnStateDiverged();
                break;
            case ReplicaEvent.StateUnavailable:
                _checkpointer.SkipToLatest();
                break;
            case ReplicaEvent.StateRestored restored:
                _checkpointer.OnStateRestored(restored.Snapshot);
                _donor.OnStateRestored();
                _jobs.DiscardResult();
                _endorser.OnStateRestored();
                _agreement.Resume();
                _viewChanger.Resume();
                _synchronizer.ResetBackOff();
                break;
            case ReplicaEvent.StateSaved:
                _requests.RemoveSettled();
                break;

            case ReplicaEvent.RetransmissionRequested { Status: var status }:
                var before = _context.Output.Count;
                _viewChanger.Retransmit(status);
                _checkpointer.Retransmit(status);
                _synchronizer.Retransmit(status, sentBefore: _context.Output.Count - before);
                break;
            case ReplicaEvent.Stalled:
                _checkpointer.OnStalled();
                _stateTransfer.OnStalled();
                _agreement.OnStalled();
                _viewChanger.OnStalled();
                _batchFetcher.OnStalled();
                _leader.OnStalled();
                _collector.OnStalled();
                break;
        }
    }

    /// <summary>Routes events and polls the components until nothing more happens. Then asks for the next tick.</summary>
    private void RunToCompletion()
    {
        var events = _context.Events;
        do
        {
            while (events.TryDequeue(out var raised))
                Route(raised);
            for (var i = 0; i < _components.Length && events.Count == 0; i++)
                _components[i].Poll();
        } while (events.Count > 0);

        Invariant.RequireEqual(_agreement.Log.LowWatermark, StableCheckpoint, "the log begins at h");
        Invariant.Require(
            !IsActive || (_agreement.LastNewView?.View ?? View.Initial) == View,
            "an active view has its NEW-VIEW"
        );

        var due = Instant.Never;
        foreach (var component in _components)
            due = Instant.Min(due, component.NextDue);
        _context.Clock.WakeBy(due, _context.Output);
    }
}
