namespace OrleansPbft.Core;

/// <summary>One replica as a state machine: inputs go in, effects come out. It has no clock, no thread, and no input or output of its own.</summary>
/// <remarks>
/// The protocol is that of Castro and Liskov, "Practical Byzantine Fault Tolerance and Proactive Recovery", TOCS 2002. There is one partial file for
/// each section: requests and clients (4.1, 4.2), normal case (4.2), checkpoints (4.3), view changes and new views (4.4, 4.5), state transfer,
/// retransmission, recovery. The same inputs give the same effects, bit for bit. No input from a peer or a client makes a step throw. Not
/// thread-safe: one host calls one step at a time.
/// </remarks>
internal sealed partial class Replica
{
    private readonly ProtocolOptions _options;
    private readonly ClusterSize _cluster;
    private readonly ReplicaId _self;
    private readonly ReplicatedState _state;
    private readonly MessageLog _log;
    private readonly CheckpointLog _checkpoints;
    private readonly PendingRequests _pending;
    private SequenceNumber _leadsFrom;

    /// <summary>Starts a replica in view 0 with nothing executed.</summary>
    /// <exception cref="ArgumentException"><paramref name="options"/> contradict themselves, or <paramref name="self"/> is not in the cluster.</exception>
    public Replica(ReplicaId self, ProtocolOptions options, ReplicatedState state)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(state);
        if (options.Problems() is [var problem, ..]) throw new ArgumentException(problem, nameof(options));
        if (!options.Cluster.Contains(self)) throw new ArgumentException($"{self} is not one of {options.Cluster}.", nameof(self));

        _options = options;
        _cluster = options.Cluster;
        _self = self;
        _state = state;
        _log = new(_cluster, options.LogWindow);
        _checkpoints = new(_cluster, options.CheckpointInterval, options.LogWindow);
        _pending = new(options);
        _suspicions = new (View, Instant)[_cluster.Replicas];
        _viewChanges = new ViewChange?[_cluster.Replicas];
        _viewsWanted = new View[_cluster.Replicas];
        _batchesServed = new(options, times: 16);
        _demandsTaken = new(options, DemandsTakenMax);
        _chunksServed = new(options, times: 2 * AskedMax);
        _asks = new Ask?[_cluster.Replicas];
        _asked = new int[_cluster.Replicas];
        _owes = new int[_cluster.Replicas];
        _far = new Checkpoint?[_cluster.Replicas * ((2 * options.LogWindow / options.CheckpointInterval) + 1)];
        _readAdmission = new(options);
        _answersAgain = new(options);
        _reports = new(_cluster, self);
        _incarnationsKnown = new long[_cluster.Replicas];
        _statusAnswered = new Instant[_cluster.Replicas];
        Array.Fill(_statusAnswered, new Instant(long.MinValue / 2));
        _resending = new Resending[_cluster.Replicas];
        _copies = [.. Enumerable.Range(0, _cluster.Replicas).Select(_ => new CopiesInFlight(options))];
    }

    /// <summary>v: the current view, or the one being changed to.</summary>
    public View View => _view;

    /// <summary>The last sequence number executed.</summary>
    public SequenceNumber LastExecuted => _state.LastExecuted;

    /// <summary>h: the last stable checkpoint.</summary>
    public SequenceNumber StableCheckpoint => _log.LowWatermark;

    /// <summary>The state at the last stable checkpoint; null if this replica does not have it.</summary>
    public StateSnapshot? StableState => SnapshotAt(StableCheckpoint) is { } own && own.Digest == _stable.Digest ? own : null;

    /// <summary>Requests that wait to be executed.</summary>
    public int Pending => _pending.Count;

    /// <summary>How many sequence numbers were proposed or voted on, and are not executed yet.</summary>
    public int InFlight => (int)Math.Max(0, _log.HighestOpen.Value - Math.Max(LastExecuted.Value, StableCheckpoint.Value));

    /// <summary>Open sessions.</summary>
    public int Sessions => _state.Sessions;

    private bool IsPrimary => _cluster.PrimaryOf(_view) == _self;

    /// <summary>Continues what was recovered, and tells the leader whether it leads. The host calls it once, before the first input.</summary>
    public void Start(Instant now, Outbox outbox)
    {
        ArgumentNullException.ThrowIfNull(outbox);
        _told = _now = _heardAt = _spokeAt = now;
        ResumeRecovered(outbox);
        LeadFrom(LastExecuted);
        LeadFrom(StableCheckpoint);
        InformLeader(outbox);
        StartLearning(outbox);
        WatchProgress(outbox); // if all replicas start together, nobody else wakes this one
        AskToBeWoken(outbox);
    }

    /// <summary>Takes one authenticated input, and adds what must be done to <paramref name="outbox"/>, in order.</summary>
    /// <param name="now">The host's time. If it is earlier than the last one, the last one counts.</param>
    /// <param name="input">What happened.</param>
    /// <param name="outbox">The host's outbox. Effects are added at its end.</param>
    public void Step(Instant now, in Input input, Outbox outbox)
    {
        ArgumentNullException.ThrowIfNull(outbox);
        TellTime(now);
        CountIdleTime();
        var workBefore = _state.WorkDone;

        switch (input.Kind)
        {
            case InputKind.Request: OnRequest(input.Request, input.PassedOnBy, outbox); break;
            case InputKind.PrePrepare: OnPrePrepare(input.PrePrepare, outbox); break;
            case InputKind.Vote: OnVote(input.Vote, outbox); break;
            case InputKind.Checkpoint: OnCheckpoint(input.Checkpoint, outbox); break;
            case InputKind.Status: OnStatus(input.Status, outbox); break;
            case InputKind.Suspect: OnSuspect(input.Suspect, outbox); break;
            case InputKind.ViewChange: OnViewChange(input.ViewChange, outbox); break;
            case InputKind.NewView: OnNewView(input.NewView, outbox); break;
            case InputKind.FetchBatch: OnFetchBatch(input.FetchBatch, outbox); break;
            case InputKind.Batch: OnFetchedBatch(input.Batch, outbox); break;
            case InputKind.FetchChunks: OnFetchChunks(input.FetchChunks, outbox); break;
            case InputKind.Chunks: OnChunks(input.Chunks, outbox); break;
            case InputKind.Read: OnRead(input.Read, outbox); break;
            case InputKind.Tick: _wakeAt = Instant.Never; break; // what is due is found below, after every input
            case InputKind.StateKept: OnStateKept(input.Kept, outbox); break;
            case InputKind.Resign: Resign(outbox); break;
            case InputKind.Gone: OnGone(input.Peer); break;
            case InputKind.WallClock: _wallAhead = input.WallTime.Microseconds - _told.Microseconds; break;
            default: Ignore(IgnoreReason.WrongRole, default, outbox); break;
        }

        AnswerWaitingReads(outbox);
        ReturnWhenBeyond(outbox);
        OnTimePassed(outbox);
        if (_forgotten is not null) InformLeader(outbox);

        // After much work, the time until the next step is our own, and says nothing about the primary (C-11). A tick makes that step come at once.
        var workedHard = _state.WorkDone - workBefore >= Work.Noticeable;
        _idles = IsPrimaryIdle && !workedHard;
        if (workedHard) WakeBy(_now, outbox);
        else AskToBeWoken(outbox);
    }

    /// <summary>Says where this replica stands. Computes the digest of its state, at a cost that depends on what changed since the last time.</summary>
    public ReplicaSnapshot Snapshot() => new(
        _self,
        Condition,
        _view,
        _cluster.PrimaryOf(_view),
        LastExecuted,
        StableCheckpoint,
        _state.ComputeDigest(),
        Pending,
        InFlight,
        _state.Sessions,
        _evidence,
        IsLearner ? _silentUpTo : null);

    /// <summary>How it is doing.</summary>
    public ReplicaCondition Condition =>
        _diverged ? ReplicaCondition.Diverged :
        IsLearner ? ReplicaCondition.Learner :
        !_isActive ? ReplicaCondition.ViewChanging :
        IsTransferring ? ReplicaCondition.Behind : ReplicaCondition.Normal;

    private static void Ignore(IgnoreReason reason, ReplicaId sender, Outbox outbox) =>
        outbox.Add(Effect.Report(ProtocolEventKind.Ignored, default, default, about: sender, amount: (long)reason));

    private void Accuse(Evidence evidence, Outbox outbox)
    {
        _evidence++;
        outbox.Add(Effect.Accuse(evidence));
    }

    private void InformLeader(Outbox outbox)
    {
        var leads = IsPrimary && _isActive && !_abdicated && !IsLearner;
        var next = leads ? _leadsFrom : SequenceNumber.Zero;
        outbox.Add(Effect.InformLeader(new(_view, leads, next, LastExecuted, StableCheckpoint) { Forgotten = _forgotten, PutOff = _putOff?.ToHashSet() }));
        _forgotten = null;
    }

    private void Answer(Reply reply, Outbox outbox)
    {
        if (AnswersForState) outbox.Add(Effect.Answer(reply));
    }

    /// <summary>Checks what must be true in every schedule. If it is not, this replica is no longer correct, and its host stops it
    /// (docs/protocol.md, promises).</summary>
    internal static void Require(bool holds, string invariant)
    {
        if (!holds) throw new System.Diagnostics.UnreachableException($"A promise would be broken: {invariant}");
    }
}
