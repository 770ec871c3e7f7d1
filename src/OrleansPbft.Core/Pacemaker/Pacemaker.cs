namespace OrleansPbft.Core;

/// <summary>
/// Decides when a view ends. It is a view synchronizer with the two steps of Bracha's broadcast (ADR 0034).
/// </summary>
/// <remarks>
/// A replica that suspects its view broadcasts SUSPECT, and keeps working. When f + 1 replicas suspect the view
/// at the same time, it gives the view up for good. When q have given it up, it leaves. So wherever one correct replica
/// goes, f + 1 correct ones bring all others along.
/// </remarks>
internal sealed class Pacemaker(ReplicaContext context) : ReplicaComponent(context)
{
    /// <summary>How often a suspicion is sent within its lease, so that a lost message does not end it.</summary>
    private const int SendsPerLease = 4;

    // After these shares of the term, a resignation or f + 1 suspicions are reported as the planned rotation. They are
    // due at 0.8 and 1, but the term may have begun a little earlier at other replicas.
    private const double PlannedResignation = 0.6;
    private const double PlannedSuspicion = 0.9;

    private readonly ViewTimers _timers = new(context.Options);
    private readonly (View View, Instant Until)[] _suspicions = new (View, Instant)[context.Options.Cluster.Replicas];

    // For each replica, the lowest view that it has not given up.
    private readonly View[] _wanted = new View[context.Options.Cluster.Replicas];
    private View _timedView; // the view that the timers run for
    private SuspicionCause _cause; // why this replica suspects the current view
    private Instant _repeatAt = Instant.Never;
    private bool _primaryEquivocated;
    private bool _hasViewChangeQuorum;

    /// <inheritdoc cref="IReplicaState.WantedView"/>
    public View WantedView => HasGivenUp ? _wanted[Self.Index] : Replica.View;

    /// <inheritdoc cref="IReplicaState.IsViewOver"/>
    public bool IsViewOver => CountGivenUp() - (HasGivenUp ? 1 : 0) >= Cluster.WeakQuorum;

    public override Instant NextDue => Instant.Min(_repeatAt, _timers.NextDue(Primary, Now));

    public override bool HasOpenWork => _cause != SuspicionCause.None || IsViewOver;

    private bool HasGivenUp => _wanted[Self.Index] > Replica.View;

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

    /// <summary>
    /// Handles a SUSPECT. A final one counts for ever. Any other counts for one lease, if it is recent.
    /// </summary>
    /// <remarks>Otherwise a Byzantine replica could collect old suspicions, and replay them together.</remarks>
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
    /// Notes progress. Re-proposals count only once all are executed, or slow replicas could vote on them for ever.
    /// </summary>
    public void OnExecuted(ReplicaEvent.BatchExecuted executed)
    {
        if (Replica.IsActive && !HasOpenReproposals)
            _timers.OnProgress(Now);
        if (!executed.Batch.Requests.IsEmpty)
            _timers.OnBusy(Now);
    }

    /// <summary>
    /// Ends our term a little early. Right after a checkpoint, the next view has the least to propose again.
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
    public void Resign(SuspicionCause cause)
    {
        if (!IsPrimary || !Replica.IsActive || Replica.IsDiverged || HasGivenUp || Cluster.Replicas == 1)
            return;
        // The backups see only a resignation, so nobody else can report this fault.
        if (cause == SuspicionCause.SlowDisk)
            Report(ProtocolEventKind.Suspected, Replica.LastExecuted, about: Self, amount: (long)cause);
        GiveUpBefore(Replica.View.Next, cause);
        _repeatAt = Now;
    }

    public override void Poll()
    {
        if (Replica.HasPendingRequests)
            _timers.OnBusy(Now);
        var isWaiting = Replica.IsActive ? Replica.HasPendingRequests || HasOpenReproposals : _hasViewChangeQuorum;
        // Fetching a state is our own delay.
        _timers.SetWaiting(isWaiting && !Replica.NeedsState && Replica.IsStateDurable, Now);

        var isSuspicionDue = UpdateSuspicion();
        var isSuspected = CountSuspecting() >= Cluster.WeakQuorum;
        var wanted = isSuspected && IsViewOver ? ViewWantedBy(Cluster.WeakQuorum) : Replica.View.Next;
        if (isSuspected && wanted > WantedView)
        {
            var isPlanned = _timers.IsRotationExpected(PlannedSuspicion, Now);
            GiveUpBefore(wanted, isPlanned ? SuspicionCause.TermEnded : SuspicionCause.None);
            isSuspicionDue = true;
        }

        if (isSuspicionDue)
            BroadcastSuspicion();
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
        {
            var isPlanned = _timers.IsRotationExpected(PlannedResignation, Now);
            return isPlanned ? SuspicionCause.TermEnded : SuspicionCause.PrimaryResigned;
        }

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
        var hasResigned = IsPrimary && HasGivenUp; // that was reported, with its real cause
        if (_cause == SuspicionCause.None && !hasResigned)
            Report(ProtocolEventKind.Suspected, Replica.LastExecuted, about: Primary, amount: (long)cause);
        _cause = cause;
        _suspicions[Self.Index] = (Replica.View, Now.Plus(Lease));
        return true;
    }

    private void EndSuspicion() =>
        (_cause, _repeatAt, _suspicions[Self.Index]) = (SuspicionCause.None, Instant.Never, default);

    private void BroadcastSuspicion()
    {
        Invariant.Require(HasGivenUp || _cause != SuspicionCause.None, "a SUSPECT has a cause");
        _repeatAt = _cause == SuspicionCause.None ? Instant.Never : Now.Plus(Lease / SendsPerLease);
        var view = HasGivenUp ? new(WantedView.Number - 1) : Replica.View;
        Emit(Effect.Broadcast(new Suspect(view, Self) { At = Context.Clock.WallTime, IsFinal = HasGivenUp }));
    }

    /// <summary>
    /// Gives up all views before <paramref name="wanted"/>. That is durable, because others may leave for it.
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
    /// Clears the suspicion of the last view. A NEW-VIEW can bring this replica to a view without a view change.
    /// </summary>
    private void BeginView()
    {
        Invariant.RequireAtLeast(Replica.View, _timedView, "the timers never return to an earlier view");
        EndSuspicion();
        if (_timedView == Replica.View)
            return;
        _timedView = Replica.View;
        (_primaryEquivocated, _hasViewChangeQuorum) = (false, false);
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

    /// <summary>How many replicas suspect the view now. One that has given it up suspects it for good.</summary>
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
