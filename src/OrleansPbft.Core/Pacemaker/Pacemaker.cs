namespace OrleansPbft.Core;

/// <summary>
/// Decides when a view ends. It is a view synchronizer with the two steps of Bracha's broadcast
/// (docs/internals/agreement.md#ending-a-view).
/// </summary>
/// <remarks>
/// <para>A view ends in three steps. A replica that <i>suspects</i> its view broadcasts SUSPECT, and keeps voting. When
/// f + 1 replicas suspect the view at the same time, the replica <i>gives up</i> the view: its suspicion becomes
/// permanent, but it still votes. When a quorum has given up the view, the replica <i>leaves</i> it and stops
/// voting.</para>
/// <para>So f faulty replicas cannot end a view, and no correct replica leaves a view alone. Only progress depends on
/// this class and its time-outs. A view change at any moment is safe.</para>
/// </remarks>
/// <param name="hasDrafts">True if a service needs endorsements.</param>
internal sealed class Pacemaker(ReplicaContext context, bool hasDrafts) : ReplicaComponent(context)
{
    /// <summary>
    /// How often a SUSPECT is sent within the time for which it counts (<see cref="Lease"/>), so that one lost message
    /// does not let the suspicion expire.
    /// </summary>
    private const int SendsPerLease = 4;

    // These constants are fractions of the primary's term. If the primary resigns, or f + 1 replicas suspect it, after
    // that fraction, the event is reported as the planned rotation instead of a failure. The two events are due at 0.8
    // and 1. The constants are lower because the term may have begun a little earlier at other replicas.
    private const double PlannedResignation = 0.6;
    private const double PlannedSuspicion = 0.9;

    private readonly ViewTimers _timers = new(context.Options, hasDrafts);
    private readonly (View View, Instant Until)[] _suspicions = new (View, Instant)[context.Options.Cluster.Replicas];

    // For each replica, the lowest view that it has not given up.
    private readonly View[] _wanted = new View[context.Options.Cluster.Replicas];
    private View _timedView; // the view that the timers run for
    private SuspicionCause _cause; // why this replica suspects the current view
    private SuspicionCause _resignation; // why this replica resigns after its last draft
    private bool _isLeaderStopped;
    private Instant _repeatAt = Instant.Never;
    private bool _primaryEquivocated;
    private bool _hasViewChangeQuorum;

    /// <inheritdoc cref="IReplicaState.WantedView"/>
    public View WantedView => HasGivenUp ? _wanted[Self.Index] : Replica.View;

    /// <inheritdoc cref="IReplicaState.IsViewOver"/>
    public bool IsViewOver => CountGivenUp() - (HasGivenUp ? 1 : 0) >= Cluster.WeakQuorum;

    /// <inheritdoc cref="IReplicaState.HasTermEnded"/>
    /// <remarks>The primary can provoke another cause, such as equivocation, so this also asks the timers.</remarks>
    public bool HasTermEnded =>
        _cause == SuspicionCause.TermEnded || (_cause != SuspicionCause.None && _timers.IsRotationDue(Now));

    public override Instant NextDue => Instant.Min(_repeatAt, _timers.NextDue(Primary, Now));

    public override bool HasOpenWork => _cause != SuspicionCause.None || IsViewOver;

    private bool HasGivenUp => _wanted[Self.Index] > Replica.View;

    private bool MayResignForTerm =>
        _timers.IsRotationExpected(PlannedResignation, Now) || _timers.IsResignationDue(PlannedResignation, Now);

    /// <summary>How long a suspicion counts after it was received.</summary>
    private TimeSpan Lease => Options.RequestTimeout;

    /// <summary>True while some of the NEW-VIEW's re-proposals are not executed.</summary>
    private bool HasOpenReproposals => Replica.LastNewView?.Decision.Last > Replica.LastExecuted;

    public void Recover(in JournalRecord record) => NoteWanted(Self, record.View);

    public void Start()
    {
        _timedView = Replica.View;
        _timers.ResetSilence(Now);
        if (!Replica.IsActive)
            _timers.OnNewView();
    }

    /// <summary>Notes that a peer is running, and has given up all views before <paramref name="wanted"/>.</summary>
    public void OnHeard(ReplicaId peer, View wanted)
    {
        if (peer == Self)
            return;
        _timers.OnHeard(peer, Now);
        NoteWanted(peer, wanted);
    }

    /// <summary>Notes that the connection to a peer was lost, and that nobody listens at its address.</summary>
    public void OnGone(ReplicaId peer) => _timers.OnGone(peer, until: Now.Plus(Lease));

    public void OnWokenLate(TimeSpan delay) => _timers.OnWokenLate(delay, Now);

    public void OnEquivocation() => _primaryEquivocated = true;

    /// <inheritdoc cref="ViewTimers.OnTrialStarted"/>
    public void OnTrialStarted() => _timers.OnTrialStarted(Now);

    /// <inheritdoc cref="ViewTimers.OnTrialEnded"/>
    public void OnTrialEnded(bool isFinished) => _timers.OnTrialEnded(Now, isFinished);

    /// <summary>
    /// Handles a SUSPECT. A final SUSPECT never expires. Any other SUSPECT is valid for one lease, and only if its
    /// timestamp is recent.
    /// </summary>
    /// <remarks>
    /// Without the expiry, a Byzantine replica could collect occasional suspicions of correct replicas, and replay them
    /// together to depose a correct primary.
    /// </remarks>
    public void OnSuspect(Suspect suspect)
    {
        var age = Int128.Abs((Int128)suspect.At.Microseconds - Context.Clock.WallTime.Microseconds);
        var reason =
            suspect.View < Replica.View ? IgnoreReason.OtherView
            : suspect.IsFinal ? IgnoreReason.None
            : suspect.View < _suspicions[suspect.Sender.Index].View ? IgnoreReason.Duplicate
            : age > (Int128)Options.MaxTimestampSkew.TotalMicroseconds + (Int128)Lease.TotalMicroseconds
                ? IgnoreReason.TimestampOutOfBounds
            : IgnoreReason.None;
        if (reason != IgnoreReason.None)
        {
            Ignore(reason, suspect.Sender);
            return;
        }

        if (!suspect.IsFinal)
            _suspicions[suspect.Sender.Index] = (suspect.View, Now.Plus(Lease));
        OnHeard(suspect.Sender, suspect.IsFinal ? suspect.View.Next : suspect.View);
    }

    /// <summary>
    /// Notes that a batch was executed. A new view counts as making progress only once all its re-proposals are
    /// executed. Otherwise the time-outs would not grow, and slow replicas could repeat the same re-proposals in view
    /// after view.
    /// </summary>
    public void OnExecuted(ReplicaEvent.BatchExecuted executed)
    {
        if (Replica.IsActive && !HasOpenReproposals)
            _timers.OnProgress(Now);
        if (!executed.Batch.Requests.IsEmpty)
            _timers.OnBusy(Now);
    }

    /// <summary>
    /// Resigns if this replica is the primary and its term is nearly over. Right after a checkpoint, the next view has
    /// the least to propose again.
    /// </summary>
    public void OnCheckpointStable()
    {
        if (_timers.IsTermEnding(Now))
            Resign(SuspicionCause.TermEnded);
    }

    public void OnViewChangeStarted() => BeginView();

    public void OnViewChangeQuorum() => _hasViewChangeQuorum = true;

    public void OnViewEntered()
    {
        BeginView();
        _timers.OnHeard(Primary, Now);
    }

    /// <summary>Gives up the view if this replica leads it. That makes the others suspect it at once.</summary>
    /// <remarks>
    /// The next view would have to wait for the trial of an open draft, and then repeat it. So the leader stops, and the
    /// replica resigns when that draft is proposed, unless this process is about to end. The view change then overlaps
    /// with the votes on the last batch.
    /// </remarks>
    public void Resign(SuspicionCause cause)
    {
        if (!IsPrimary || !Replica.IsActive || Replica.IsDiverged || HasGivenUp || Cluster.Replicas == 1)
            return;
        if (hasDrafts && !_isLeaderStopped)
        {
            _resignation = cause;

            // A view change that began now would miss the votes on the proposed batch, so it waits for the next batch.
            if (cause == SuspicionCause.TermEnded && Replica.LastDraft == DraftPhase.Proposed)
                return;
            _isLeaderStopped = true;
            Raise(new ReplicaEvent.Resigning());
        }

        if (Replica.LastDraft is DraftPhase.Open or DraftPhase.Slow && cause != SuspicionCause.PrimaryResigned)
            return;
        // The backups see only a resignation and not its cause, so only this replica can report its slow disk.
        if (cause == SuspicionCause.SlowDisk)
            Report(ProtocolEventKind.Suspected, Replica.LastExecuted, about: Self, amount: (long)cause);
        GiveUpBefore(Replica.View.Next, cause);
        _repeatAt = Now;
        Raise(new ReplicaEvent.Resigned());
    }

    public override void Poll()
    {
        if (Replica.HasPendingRequests)
            _timers.OnBusy(Now);
        if (_resignation != SuspicionCause.None)
            Resign(_resignation);
        else if (hasDrafts && _timers.IsTermOver(Now))
            Resign(SuspicionCause.TermEnded);
        var isWaiting = Replica.IsActive ? Replica.HasPendingRequests || HasOpenReproposals : _hasViewChangeQuorum;
        // While this replica fetches or saves a state, its requests wait through no fault of the primary, so the
        // time-outs do not run.
        _timers.SetWaiting(isWaiting && !Replica.NeedsState && Replica.IsStateDurable, Now);

        var isSuspicionDue = UpdateSuspicion();
        // Give up the view when f + 1 replicas suspect it. One of them is correct, so the faulty replicas alone cannot
        // depose a primary.
        var isSuspected = CountSuspecting() >= Cluster.WeakQuorum;
        var wanted = isSuspected && IsViewOver ? ViewWantedBy(Cluster.WeakQuorum) : Replica.View.Next;
        if (isSuspected && wanted > WantedView)
        {
            // The backups' answers to a resignation may overtake it. After a failure, our own time-out is near too.
            var isPlanned =
                _timers.IsRotationExpected(PlannedSuspicion, Now)
                || (!IsPrimary && MayResignForTerm && !_timers.IsTimeoutNear(Primary, Now));
            GiveUpBefore(wanted, isPlanned ? SuspicionCause.TermEnded : SuspicionCause.None);
            isSuspicionDue = true;
        }

        if (isSuspicionDue)
            BroadcastSuspicion();
        // Leave only when a quorum has given up. That quorum includes f + 1 correct replicas, whose final SUSPECTs make
        // every correct replica give up, and then leave, too. If f + 1 were enough, faulty replicas could send their
        // SUSPECTs to this replica only. It would stop voting while the others stayed in the view.
        var next = isSuspected ? ViewWantedBy(Cluster.Quorum) : Replica.View;
        if (next <= Replica.View)
            return;
        Invariant.RequireAtLeast(WantedView, next, "a replica leaves only views that it has given up");
        Raise(new ReplicaEvent.ViewEnded(next));
    }

    /// <summary>Why this replica suspects the current view now.</summary>
    private SuspicionCause FindCause()
    {
        if (Replica.IsDiverged || Cluster.Replicas == 1)
            return SuspicionCause.None;
        if (_primaryEquivocated)
            return SuspicionCause.Equivocation;
        if (Replica.IsActive && _wanted[Primary.Index] > Replica.View)
            return MayResignForTerm ? SuspicionCause.TermEnded : SuspicionCause.PrimaryResigned;

        // The primary is not to blame while a committed batch waits for a job of this replica, such as a slow read.
        if (Replica.RunningJob is not null && Replica.FindSlot(Replica.LastExecuted.Next)?.Committed is not null)
            return SuspicionCause.None;
        return _timers.FindExpired(IsPrimary ? null : Primary, Now);
    }

    /// <summary>Begins, renews or ends our own suspicion. Returns true if a SUSPECT is due.</summary>
    private bool UpdateSuspicion()
    {
        var cause = FindCause();
        if (cause == SuspicionCause.None)
        {
            EndSuspicion();
            return false;
        }

        if (_cause != SuspicionCause.None && Now < _repeatAt)
            return false;
        var hasResigned = IsPrimary && HasGivenUp; // Resign has reported the real cause already
        if (_cause == SuspicionCause.None && !hasResigned)
            Report(ProtocolEventKind.Suspected, Replica.LastExecuted, about: Primary, amount: (long)cause);
        _cause = cause;
        _suspicions[Self.Index] = (Replica.View, Now.Plus(Lease));
        return true;
    }

    private void EndSuspicion()
    {
        _cause = SuspicionCause.None;
        _repeatAt = Instant.Never;
        _suspicions[Self.Index] = default;
    }

    private void BroadcastSuspicion()
    {
        Invariant.Require(HasGivenUp || _cause != SuspicionCause.None, "a SUSPECT has a cause");
        _repeatAt = _cause == SuspicionCause.None ? Instant.Never : Now.Plus(Lease / SendsPerLease);
        var view = HasGivenUp ? new(WantedView.Number - 1) : Replica.View;
        Emit(Effect.Broadcast(new Suspect(view, Self) { At = Context.Clock.WallTime, IsFinal = HasGivenUp }));
    }

    /// <summary>
    /// Gives up all views before <paramref name="wanted"/>, and records that in the journal. A peer may leave the view
    /// because of our final SUSPECT, and could be stranded if a crash made us take the SUSPECT back.
    /// </summary>
    /// <param name="defaultCause">The cause to report if this replica does not suspect the view itself.</param>
    private void GiveUpBefore(View wanted, SuspicionCause defaultCause)
    {
        var cause = _cause == SuspicionCause.None ? defaultCause : _cause;
        NoteWanted(Self, wanted);
        Invariant.Require(HasGivenUp, "a view is given up before that is recorded");
        Emit(Effect.Persist(JournalRecordKind.ViewsGivenUp, wanted, SequenceNumber.Zero, Digest.Zero));
        var givenUp = new View(wanted.Number - 1);
        Emit(Effect.Report(ProtocolEventKind.ViewGivenUp, givenUp, Replica.LastExecuted, amount: (long)cause));
    }

    /// <summary>
    /// Clears our suspicion, and restarts the timers once for each view. It is called both when a view change starts
    /// and when a view is entered, because a NEW-VIEW can arrive without a view change at this replica.
    /// </summary>
    private void BeginView()
    {
        Invariant.RequireAtLeast(Replica.View, _timedView, "the timers never return to an earlier view");
        EndSuspicion();
        if (_timedView == Replica.View)
            return;
        _timedView = Replica.View;
        (_primaryEquivocated, _hasViewChangeQuorum, _resignation) = (false, false, SuspicionCause.None);
        _isLeaderStopped = false;
        _timers.OnNewView();
    }

    private void NoteWanted(ReplicaId replica, View wanted)
    {
        if (wanted > _wanted[replica.Index])
            _wanted[replica.Index] = wanted;
    }

    private int CountGivenUp()
    {
        var (count, view) = (0, Replica.View);
        foreach (var wanted in _wanted)
            count += wanted > view ? 1 : 0;
        return count;
    }

    /// <summary>Counts the replicas that suspect the view now. A replica that has given up the view always counts.</summary>
    private int CountSuspecting()
    {
        var (count, view) = (0, Replica.View);
        for (var i = 0; i < _wanted.Length; i++)
        {
            if (_wanted[i] > view || (_suspicions[i].View == view && _suspicions[i].Until > Now))
                count++;
        }

        return count;
    }

    /// <summary>The latest view such that this many replicas have given up all views before it.</summary>
    private View ViewWantedBy(int replicas) => _wanted.OrderDescending().ElementAt(replicas - 1);
}
