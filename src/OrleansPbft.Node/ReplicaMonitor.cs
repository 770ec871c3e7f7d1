namespace OrleansPbft.Node;

/// <summary>
/// Watches a replica's event loop, and publishes its status, health and gauges. The monitor also sends the replica's
/// HEALTH messages, and makes a primary with a slow disk ask for a view change.
/// </summary>
/// <remarks>Any thread may use the public members. The properties never wait for the loop, so probes can read them.</remarks>
/// <param name="context">The context that <paramref name="loop"/> was made with.</param>
internal sealed class ReplicaMonitor(
    Replica machine,
    ReplicaLoop loop,
    LoopContext context,
    IReplicatedService[] services,
    ReplicaResources resources
) : ILoopObserver
{
    private const int MaxEvidence = 16; // how many recent proofs of a peer's misbehaviour the status lists

    private static readonly string[] IgnoreNames = Enum.GetNames<IgnoreReason>();

    private readonly IBacklogSource? _backlog = services.OfType<IBacklogSource>().FirstOrDefault();
    private readonly LedgerService? _ledger = services.OfType<LedgerService>().SingleOrDefault();
    private readonly RejectCounter _rejects = new();
    private readonly RecentCallProblems _callProblems = new();
    private readonly HealthTracker _health = new(context.Replica, context.Options, context.Clock);
    private readonly FullBatchTracker _batches = new(context.Options);
    private readonly PeerProgress _peers = new(context.Options.Cluster.Replicas);
    private readonly LongestIteration _longestIteration = new(context.Replica, resources.Log);
    private readonly long[] _ignored = new long[IgnoreNames.Length];

    // This array is immutable, because other threads read it while the loop runs.
    private ImmutableArray<string> _evidence = [];
    private long _accusations;
    private long _refusedBusy;
    private long _repairs;
    private volatile Stats _stats = new();
    private volatile DivergenceDocument? _divergence;
    private volatile LedgerDocument? _ledgerDocument;
    private volatile bool _hasStepped;
    private View? _resignedIn; // the view in which this replica last resigned because of a slow disk

    /// <inheritdoc cref="IReplicaEpoch.AwaitsProgram"/>
    public bool AwaitsProgram { get; init; }

    /// <summary>Called after every iteration, once the last checkpoint of the epoch is stable.</summary>
    public Action? OnEnded { get; set; }

    /// <summary>Called after an iteration that has changed the replica's condition or its last executed batch.</summary>
    public Action? OnChanged { get; set; }

    /// <summary>True once the first iteration is over. That iteration replays the journal.</summary>
    public bool HasStepped => _hasStepped;

    /// <summary>The primary of the replica's view, as of the last iteration.</summary>
    public ReplicaId Primary => context.Options.Cluster.PrimaryOf(_stats.View);

    /// <summary>The values of the gauges, as of the last iteration.</summary>
    public ReplicaGauges Gauges
    {
        get
        {
            var stats = _stats;
            return new(
                Id.Index,
                loop.Halted is not null ? ReplicaStatusDocument.Halted
                    : loop.DiskFullReason is not null ? ReplicaStatusDocument.OutOfSpace
                    : stats.Condition.ToString(),
                stats.View.Number,
                stats.LastExecuted.Value,
                stats.StableCheckpoint.Value,
                stats.Pending,
                stats.InFlight,
                stats.Sessions,
                loop.Inbox.Count,
                stats.Queued,
                loop.WaitingReplies,
                _peers,
                _longestIteration.Duration
            );
        }
    }

    /// <summary>The replica's health. This never waits for the loop or the file system.</summary>
    public ReplicaHealthDocument Health =>
        _health.Describe(
            loop.Halted is { } halted ? $"has halted: {halted.TrimEnd('.')}"
            : loop.DiskFullReason is not null ? "has a full disk"
            : loop.FlushWait > Doctor.HungFlush ? $"has waited for its disk for {loop.FlushWait.TotalSeconds:0} s"
            : AwaitsProgram ? "waits until a quorum of the members runs the same build"
            : _hasStepped ? null
            : "is executing its journal"
        ) with
        {
            Disk = resources.Disk?.Describe(_health.FlushTime, loop.FlushWait),
            Divergence = _divergence,
            Storage = _hasStepped ? DescribeStorage() : null,
            OldestWork = DescribeWaiting(_backlog?.OldestWork),
            OldestHeld = DescribeWaiting(_backlog?.OldestHeld),
            FailedWork = _backlog?.FailedWork.Kept is > 0 and var kept ? kept : null,
            RetriedWork = _backlog?.RetriedWork,
            StreamGaps = _backlog?.FailedWork.Gaps is > 0 and var gaps ? gaps : null,
            OldestRequest = DescribeWaiting(_backlog?.OldestRequest),
            UnindexedGrains = _backlog?.UnindexedGrains is > 0 and var unindexed ? unindexed : null,
            UnmigratedGrains = _backlog?.UnmigratedGrains is > 0 and var unmigrated ? unmigrated : null,
            CallProblems = Array.ConvertAll(CallProblems, static problem => problem with { Cause = null }),
            Quarantines = resources.ListQuarantines(),
            FullBatchVoteSeconds = _batches.FindVoteSeconds(context.Clock.Now),
            Throttles = loop.Shares.Clients.Describe(),
        };

    /// <summary>
    /// The recent call problems with their causes, which may quote state and are only for this silo's operator. Other
    /// parties can ask for <see cref="Health"/>, which therefore leaves the causes out.
    /// </summary>
    public CallProblemDocument[] CallProblems => _callProblems.At(context.Clock.Now);

    private ReplicaId Id => context.Replica;

    /// <summary>Gets the status of the replica. This waits while the replica handles inputs, but does not wait for the disk.</summary>
    public ReplicaStatusDocument GetStatus()
    {
        var health = Health;
        lock (loop.Stepping)
        {
            // A halted replica's state may be inconsistent, so report the numbers from its last complete iteration.
            var snapshot = loop.Halted is null ? machine.Snapshot() : null;
            return new(
                Id.Index,
                State: loop.DiskFullReason is not null
                    ? ReplicaStatusDocument.OutOfSpace
                    : snapshot?.Condition.ToString() ?? ReplicaStatusDocument.Halted,
                View: snapshot?.View.Number ?? _stats.View.Number,
                LastExecuted: snapshot?.LastExecuted.Value ?? _stats.LastExecuted.Value,
                StableCheckpoint: snapshot?.StableCheckpoint.Value ?? _stats.StableCheckpoint.Value,
                StateDigest: snapshot?.StateDigest?.ToHex() ?? "",
                Pending: snapshot?.Pending ?? _stats.Pending,
                InFlight: snapshot?.InFlight ?? _stats.InFlight,
                Sessions: snapshot?.Sessions ?? 0,
                Accusations: _accusations,
                RefusedBusy: _refusedBusy,
                HaltedBecause: loop.Halted ?? loop.DiskFullReason,
                Fault: context.Faults?.Current?.Fault?.ToString(),
                Health: health,
                AgreedTime: snapshot is { AgreedTime.Microseconds: > 0 } ? snapshot.AgreedTime.ToDateTimeOffset() : null
            )
            {
                Evidence = _evidence,
                Rejected = _rejects.ByReason(),
                Ignored = RejectCounter.ByName(IgnoreNames, _ignored),
            };
        }
    }

    public void OnGone(ReplicaId peer) => _health.OnGone(peer);

    void ILoopObserver.OnRejected(int origin, RejectReason reason)
    {
        _rejects.Count(reason);
        if (origin is not IncomingEnvelope.FromClients)
            resources.OnRejected?.Invoke(new(origin), reason);
    }

    void ILoopObserver.OnDropped(DropReason reason) => _rejects.Count(reason);

    void ILoopObserver.OnStepping(in Arrival arrival)
    {
        if (arrival.Input.Kind == InputKind.Health)
            _health.OnHeard(arrival.Input.Health, machine.View, machine.LastExecuted);
        _peers.OnInput(arrival.Input);
    }

    void ILoopObserver.OnFlushed(Instant began, Instant ended) => _health.OnFlushed(ended.Since(began));

    ActivityContext ILoopObserver.OnPerforming(Instant now, in Effect effect)
    {
        if (effect.Kind == EffectKind.Accuse)
            OnAccused(effect.Evidence);
        else if (effect.Kind == EffectKind.Report)
            OnReported(effect.Event, now);
        return default;
    }

    void ILoopObserver.OnSpaceChanged(string? reason)
    {
        if (reason is null)
            resources.Log.SpaceAvailable(Id);
        else
            resources.Log.OutOfSpace(Id, reason);
    }

    void ILoopObserver.OnHalted(Exception reason)
    {
        if (reason is JournalLostException)
            resources.Log.StoppedVoting(Id, reason.Message);
        else
            resources.Log.Halted(Id, machine.LastExecuted, reason);
    }

    void ILoopObserver.OnIterated(in IterationCost cost) => _longestIteration.OnIterated(context.Clock.Now, cost);

    void ILoopObserver.OnPerformed()
    {
        var hasChanged = _stats.LastExecuted != machine.LastExecuted || _stats.Condition != machine.Condition;
        _stats = new(
            machine.Condition,
            machine.View,
            machine.LastExecuted,
            machine.StableCheckpoint,
            machine.Pending,
            machine.InFlight,
            machine.Sessions,
            machine.StateSize,
            machine.IsStateDamaged,
            machine.TransferProgress,
            loop.Leader.Queued,
            hasChanged ? machine.Quota : _stats.Quota
        );
        if (_ledger is { Range: var range } && range.Count != _ledgerDocument?.Count)
        {
            _ledgerDocument = new(
                Count: range.Count,
                range.First,
                SizeBytes: _ledger.Size,
                RetentionBytes: context.Options.LedgerBytes
            );
        }

        // The HEALTH message is sent together with the votes, so a replica that cannot vote does not appear healthy.
        var progress = new ReplicaProgress(
            machine.Condition,
            machine.View,
            machine.LastExecuted,
            machine.Pending > 0,
            machine.AgreedTime
        );
        if (_health.OnProgress(progress) is { } health)
            loop.Broadcast(health);
        loop.WakeBy(_health.SendAt);
        if (Primary == Id && machine.IsActive && _resignedIn != machine.View && _health.HasSlowDisk)
        {
            _resignedIn = machine.View;
            loop.Post(Input.ResignFor(SuspicionCause.SlowDisk));
        }

        _hasStepped = true;
        if (hasChanged)
            OnChanged?.Invoke();
        if (loop.End is not null)
            OnEnded?.Invoke();
    }

    /// <remarks>The age follows this machine's clock, because the agreed time stands still without requests.</remarks>
    private WaitingWorkDocument? DescribeWaiting(WaitingWork? work) =>
        _hasStepped && work is not null && context.Clock.WallNow.Since(new(work.Since)).TotalSeconds is >= 0 and var age
            ? new(AgeSeconds: age, work.Name)
            : null;

    private StateStorageDocument DescribeStorage()
    {
        var stats = _stats;
        return new(
            SizeBytes: stats.StateSize,
            QuotaBytes: context.Options.MaxStateBytes,
            MemberBytes: stats.Quota?.Members.ToDictionary(
                static member => member,
                stats.Quota.Growth.GetValueOrDefault
            ),
            MemberLimitBytes: stats.Quota?.Limit,
            CallIdBytes: _backlog?.CallIds.Bytes,
            CallIdForecastBytes: (long?)_backlog?.CallIds.ForecastAt(context.Clock.WallNow),
            ClientNearCallIdLimit: _backlog?.CallIds.ClientNearLimit?.ToString(),
            Ledger: _ledgerDocument,
            Outbox: _backlog?.Waiting,
            IsDamaged: stats.IsStateDamaged,
            Repairs: Volatile.Read(ref _repairs),
            TransferredBytes: stats.Transfer?.Done,
            TransferBytes: stats.Transfer?.Total
        );
    }

    private void OnAccused(Evidence evidence)
    {
        _accusations++;
        _health.OnAccused(evidence.Accused);
        _evidence = [.. _evidence.TakeLast(MaxEvidence - 1), evidence.ToString()];

        // A faulty replica may misbehave indefinitely, so the log contains only the first accusation, the second, the
        // fourth, the eighth and so on.
        if (System.Numerics.BitOperations.IsPow2(_accusations))
            resources.Log.Accused(Id, evidence);
    }

    private void OnReported(in ProtocolEvent what, Instant now)
    {
        _batches.OnReported(what, now);
        if (what.Kind == ProtocolEventKind.Ignored)
            _ignored[(int)what.IgnoreReason]++;
        else if (what.Kind == ProtocolEventKind.RefusedBusy)
            _refusedBusy++;
        else if (CallProblem.Of(what, now, isReplaying: !_hasStepped) is { } problem)
            _callProblems.Add(problem);
        else if (what.Kind == ProtocolEventKind.StateRepaired)
            _repairs++;
        else if (what.Kind == ProtocolEventKind.StateDiverged)
            _divergence = new(what.Sequence.Value);
        else if (what.Kind == ProtocolEventKind.DifferenceFound)
            _divergence = new(what.Sequence.Value, Names: what.Detail);
    }

    /// <summary>An immutable copy of the replica's figures after one iteration, so that readers never see a partial update.</summary>
    private sealed record Stats(
        ReplicaCondition Condition = default,
        View View = default,
        SequenceNumber LastExecuted = default,
        SequenceNumber StableCheckpoint = default,
        int Pending = 0,
        int InFlight = 0,
        int Sessions = 0,
        long StateSize = 0,
        bool IsStateDamaged = false,
        (long Done, long Total)? Transfer = null,
        int Queued = 0,
        MemberQuota? Quota = null
    );
}
