using System.Diagnostics.Metrics;

namespace OrleansPbft.Node;

/// <summary>
/// The values of one replica's gauges, as of the last iteration of its loop. Gauges do not use the replica's status,
/// because reading the status waits for the loop and hashes the state.
/// </summary>
/// <param name="Pending">Requests that wait to be executed.</param>
/// <param name="InFlight">Sequence numbers that were proposed or voted on, and are not executed yet.</param>
/// <param name="Received">Received messages that wait to be verified.</param>
/// <param name="Queued">Requests that wait at the primary to be put into a batch.</param>
/// <param name="Outgoing">Large replies that wait for a later iteration.</param>
internal sealed record ReplicaGauges(
    int Replica,
    string State,
    long View,
    long LastExecuted,
    long StableCheckpoint,
    long Pending,
    long InFlight,
    long Sessions,
    long Received,
    long Queued,
    long Outgoing,
    PeerProgress Peers,
    TimeSpan LongestIteration = default
);

/// <summary>
/// All metrics of the replicas of one process (docs/reference/telemetry.md). An instrument without a listener costs
/// nothing.
/// </summary>
internal sealed class ReplicaMetrics(Meter meter) : IDisposable
{
    private const string Problem = "pbft.problem";
    private const string Evidence = "pbft.evidence";

    private static readonly string[] IgnoreNames = Enum.GetNames<IgnoreReason>();

    // The tags of all replicas and peers, made once so that recording allocates nothing.
    private static readonly KeyValuePair<string, object?>[] ReplicaTags = TagsOf(PbftTelemetry.Replica);
    private static readonly KeyValuePair<string, object?>[] PeerTags = TagsOf(PbftTelemetry.Peer);

    private readonly Histogram<double> _phases = meter.Durations(
        "pbft.phase.duration",
        "How long a slot was in a phase, by pbft.phase: endorse, pre-prepare, prepare, commit, execute."
    );
    private readonly Histogram<long> _batchSizes = meter.CreateHistogram(
        "pbft.batch.size",
        "{request}",
        "Requests in an executed batch.",
        tags: null,
        advice: MetricBuckets.Counts
    );
    private readonly TaggedCounter _rejected = meter.Counter(
        "pbft.envelopes.rejected",
        "{envelope}",
        "Envelopes dropped before they reached the protocol, by pbft.reason."
    );
    private readonly TaggedCounter _ignored = meter.Counter(
        "pbft.inputs.ignored",
        "{input}",
        "Authenticated inputs that the protocol ignored, by pbft.reason."
    );
    private readonly TaggedCounter _busy = meter.Counter(
        "pbft.requests.refused",
        "{request}",
        "Requests and reads rejected with the status Busy."
    );
    private readonly TaggedCounter _deferred = meter.Counter(
        "pbft.requests.deferred",
        "{request}",
        "Times that a request was deferred to a later batch, because its client had reached the work limit."
    );
    private readonly TaggedCounter _fullBatches = meter.Counter(
        "pbft.batches.full",
        "{batch}",
        "Batches that this replica, as the primary, ended at a limit while more calls waited, by pbft.reason: Count, Bytes, Outcomes, Window, Steps, Memory, Time."
    );
    private readonly TaggedCounter _callProblems = meter.Counter(
        "pbft.call.problems",
        "{request}",
        "Grain calls that the replicas did not all compute alike, by pbft.problem: not-agreed, not-finished, outvoted, abandoned."
    );
    private readonly TaggedCounter _accusations = meter.Counter(
        "pbft.accusations",
        "{accusation}",
        "Messages that prove their sender faulty, by pbft.evidence."
    );
    private readonly TaggedCounter _divergences = meter.Counter(
        "pbft.divergences",
        "{divergence}",
        "Times that a replica's state differed from the state that a quorum certified."
    );
    private readonly TaggedCounter _resent = meter.Counter(
        "pbft.messages.resent",
        "{message}",
        "Messages sent again to a peer that lacked them, by pbft.peer."
    );
    private readonly TaggedCounter _suspicions = meter.Counter(
        "pbft.suspicions",
        "{suspicion}",
        "Times that a replica suspected its view, by pbft.cause."
    );
    private readonly TaggedCounter _viewChanges = meter.Counter(
        "pbft.view_changes",
        "{change}",
        "Times that a replica left a view, by pbft.cause."
    );
    private readonly Histogram<double> _viewChangeDurations = meter.Durations(
        "pbft.view_change.duration",
        "Time from leaving a view until the next view begins."
    );
    private readonly Histogram<double> _checkpoints = meter.Durations(
        "pbft.checkpoint.duration",
        "Time from taking a checkpoint until it is stable."
    );
    private readonly Histogram<double> _transfers = meter.Durations(
        "pbft.state_transfer.duration",
        "How long state transfers took."
    );
    private readonly TaggedCounter _transferred = meter.Counter(
        "pbft.state_transfer.received",
        "By",
        "Bytes of chunks fetched by completed state transfers."
    );

    public ReplicaMetrics()
        : this(new(PbftTelemetry.Name)) { }

    public Meter Meter => meter;

    /// <summary>True if a metrics listener collects the durations of the PBFT phases, such as prepare and commit.</summary>
    public bool TimesPhases => _phases.Enabled;

    /// <summary>Begins the counters of a replica at 0. They keep their sums if an earlier epoch had that replica.</summary>
    public void Declare(int replica, int replicas)
    {
        var tag = ReplicaTags[replica];
        _rejected.Declare(
            PbftTelemetry.Reason,
            [.. Enum.GetNames<RejectReason>(), .. Enum.GetNames<DropReason>()],
            tag
        );
        _ignored.Declare(PbftTelemetry.Reason, IgnoreNames, tag);
        _busy.Declare(tag);
        _deferred.Declare(tag);
        _fullBatches.Declare(PbftTelemetry.Reason, Enum.GetNames<BatchLimit>()[1..], tag);
        _divergences.Declare(tag);
        _callProblems.Declare(Problem, CallProblemDocument.Kinds, tag);
        _accusations.Declare(Evidence, Enum.GetNames<EvidenceKind>(), tag);
        _suspicions.Declare(PbftTelemetry.Cause, Enum.GetNames<SuspicionCause>(), tag);
        _viewChanges.Declare(PbftTelemetry.Cause, ViewTimeline.Causes, tag);
        _transferred.Declare(tag);
        foreach (var peer in Enumerable.Range(0, replicas).Where(peer => peer != replica))
            _resent.Declare(tag, PeerTags[peer]);
    }

    /// <summary>Adds the gauges, which are read on demand.</summary>
    public void Observe(Func<IEnumerable<ReplicaGauges>> replicas)
    {
        Gauge("pbft.view", "{view}", "v: the view a replica is in, or changes to.", static replica => replica.View);
        Gauge("pbft.last_executed", "{sequence}", "The last sequence number executed.", static replica =>
            replica.LastExecuted
        );
        Gauge("pbft.stable_checkpoint", "{sequence}", "h: the last stable checkpoint.", static replica =>
            replica.StableCheckpoint
        );
        Gauge("pbft.pending", "{request}", "Requests that wait to be executed.", static replica => replica.Pending);
        Gauge(
            "pbft.in_flight",
            "{sequence}",
            "Sequence numbers proposed or voted on and not executed.",
            static replica => replica.InFlight
        );
        Gauge("pbft.sessions", "{session}", "Open sessions of clients.", static replica => replica.Sessions);
        Meter.CreateObservableGauge(
            "pbft.step.longest",
            () =>
                replicas()
                    .Select(static replica => new Measurement<double>(
                        replica.LongestIteration.TotalSeconds,
                        ReplicaTags[replica.Replica]
                    )),
            "s",
            "The longest time that a replica's thread computed without sending, in the last one to two minutes."
        );
        Meter.CreateObservableGauge(
            "pbft.replica.state",
            () =>
                replicas()
                    .Select(static replica => new Measurement<long>(
                        1,
                        ReplicaTags[replica.Replica],
                        new("pbft.state", replica.State)
                    ))
                    .DefaultIfEmpty(
                        new(1, new KeyValuePair<string, object?>("pbft.state", ReplicaStatusDocument.Inactive))
                    ),
            "{replica}",
            "1 for the state that a replica is in, by pbft.state: Normal, Behind, ViewChanging, Diverged, Split, OutOfSpace, Halted. Inactive if the silo runs none."
        );
        Meter.CreateObservableGauge(
            "pbft.peer.lag",
            () => replicas().SelectMany(LagsOf),
            "{sequence}",
            "How far a peer is behind, according to its own reports, by pbft.peer."
        );
        Meter.CreateObservableGauge(
            "pbft.queue.depth",
            () => replicas().SelectMany(QueuesOf),
            "{item}",
            "Queue lengths, by pbft.queue: received (envelopes to verify), order (requests to propose), outgoing (replies to send)."
        );

        void Gauge(string name, string unit, string description, Func<ReplicaGauges, long> read) =>
            Meter.CreateObservableGauge(
                name,
                () => replicas().Select(replica => new Measurement<long>(read(replica), ReplicaTags[replica.Replica])),
                unit,
                description
            );
    }

    /// <summary>Adds the gauges of health, which are read on demand.</summary>
    public void ObserveHealth(Func<IEnumerable<(int Replica, ReplicaHealthDocument Health)>> replicas)
    {
        Gauge(
            "pbft.replica.ready",
            "{replica}",
            "1 while a replica can vote and has a quorum, else 0.",
            static health => health.IsReady ? 1 : 0
        );
        Gauge(
            "pbft.fault_tolerance",
            "{replica}",
            "How many more replicas may fail. Negative without a quorum.",
            static health => health.FaultTolerance
        );
        Gauge(
            "pbft.clock.offset",
            "s",
            "How far a replica's clock is ahead of the median of all. Negative if it is behind.",
            static health => health.ClockOffsetSeconds
        );
        Gauge(
            "pbft.agreed_time.offset",
            "s",
            "How far the agreed time is ahead of a replica's clock, or 0.",
            static health => health.AgreedTimeOffsetSeconds
        );
        Gauge("pbft.state.size", "By", "The size of the state, as it counts against the quota.", static health =>
            health.Storage?.SizeBytes
        );
        Gauge("pbft.state.quota", "By", "The size beyond which the state may not grow.", static health =>
            health.Storage?.QuotaBytes
        );
        Meter.CreateObservableGauge(
            "pbft.state.member.size",
            () =>
                from replica in replicas()
                from member in replica.Health.Storage?.MemberBytes ?? Enumerable.Empty<KeyValuePair<string, long>>()
                select new Measurement<long>(
                    member.Value,
                    ReplicaTags[replica.Replica],
                    new("pbft.member.name", member.Key)
                ),
            "By",
            "Bytes that a member has added to the state, by pbft.member.name."
        );
        Gauge("pbft.state.member.quota", "By", "Bytes that each member may add to the state.", static health =>
            health.Storage?.MemberLimitBytes
        );
        Gauge("pbft.call_ids.size", "By", "The part of the state that call ids occupy.", static health =>
            health.Storage?.CallIdBytes
        );
        Gauge(
            "pbft.call_ids.forecast",
            "By",
            "The size that call ids will reach at their recent rate.",
            static health => health.Storage?.CallIdForecastBytes
        );
        Gauge("pbft.ledger.size", "By", "The size of the ledger's retained entries.", static health =>
            health.Storage?.Ledger?.SizeBytes
        );
        Gauge("pbft.ledger.retention", "By", "The size beyond which the oldest entries are dropped.", static health =>
            health.Storage?.Ledger?.RetentionBytes
        );
        Gauge("pbft.ledger.appended", "{entry}", "Entries ever appended to the ledger.", static health =>
            health.Storage?.Ledger?.Count
        );
        Gauge("pbft.ledger.dropped", "{entry}", "Ledger entries that are no longer retained.", static health =>
            health.Storage?.Ledger?.First
        );
        Gauge(
            "pbft.state.repairs",
            "{repair}",
            "How often damage to the state was found in this epoch, counting a repair under way.",
            static health => health.Storage is { } storage ? storage.Repairs + (storage.IsDamaged ? 1 : 0) : null
        );
        Gauge(
            "pbft.state.transfer.remaining",
            "By",
            "How much of the state is still to be fetched or verified, or 0. "
                + "It rises when the transfer moves on to a newer checkpoint, or from recent changes to the whole state.",
            static health => health.Storage?.TransferBytes - health.Storage?.TransferredBytes ?? 0
        );
        Gauge("pbft.journal.disk.available", "By", "Free space on the journal's disk.", static health =>
            health.Disk?.AvailableBytes
        );
        Gauge("pbft.journal.disk.capacity", "By", "The size of the journal's disk.", static health =>
            health.Disk?.CapacityBytes
        );
        Gauge("pbft.journal.flush.wait", "s", "How long the flush under way has lasted, or 0.", static health =>
            health.Disk?.FlushWaitSeconds
        );
        Gauge("pbft.scheduled.age", "s", "How long the oldest scheduled work has been due, or 0.", static health =>
            health.OldestWork?.AgeSeconds ?? 0
        );
        Gauge(
            "pbft.scheduled.failed",
            "{call}",
            "Failed one-way calls and stream items that wait for a member.",
            static health => health.FailedWork ?? 0
        );
        Gauge("pbft.scheduled.gaps", "{gap}", "Subscriptions that have missed items for lack of room.", static health =>
            health.StreamGaps ?? 0
        );
        Gauge("pbft.outbox.age", "s", "How long the oldest request of the outbox has waited, or 0.", static health =>
            health.OldestRequest?.AgeSeconds ?? 0
        );
        Meter.CreateObservableGauge(
            "pbft.outbox.waiting",
            () =>
                from replica in replicas()
                from member in replica.Health.Storage?.Outbox ?? Enumerable.Empty<KeyValuePair<string, int>>()
                select new Measurement<long>(
                    member.Value,
                    ReplicaTags[replica.Replica],
                    new("pbft.member.name", member.Key)
                ),
            "{request}",
            "Requests of the outbox that wait for a member, by pbft.member.name."
        );
        Meter.CreateObservableGauge(
            "pbft.peer.available",
            () =>
                from replica in replicas()
                from peer in replica.Health.Peers
                select new Measurement<long>(
                    peer.State == PeerHealthDocument.Available ? 1 : 0,
                    ReplicaTags[replica.Replica],
                    PeerTags[peer.Id]
                ),
            "{replica}",
            "1 while a peer counts towards a replica's quorum, else 0, by pbft.peer."
        );

        void Gauge(string name, string unit, string description, Func<ReplicaHealthDocument, double?> read) =>
            Meter.CreateObservableGauge(
                name,
                () =>
                    from replica in replicas()
                    let value = read(replica.Health)
                    where value is not null
                    select new Measurement<double>(value.Value, ReplicaTags[replica.Replica]),
                unit,
                description
            );
    }

    public void OnPhase(int replica, string phase, TimeSpan duration) =>
        _phases.Record(duration.TotalSeconds, ReplicaTags[replica], new("pbft.phase", phase));

    public void OnExecuted(int replica, long requests) => _batchSizes.Record(requests, ReplicaTags[replica]);

    public void OnRejected(int replica, string reason) =>
        _rejected.Add(1, ReplicaTags[replica], new(PbftTelemetry.Reason, reason));

    public void OnIgnored(int replica, IgnoreReason reason) =>
        _ignored.Add(1, ReplicaTags[replica], new(PbftTelemetry.Reason, IgnoreNames[(int)reason]));

    public void OnRefusedBusy(int replica) => _busy.Add(1, ReplicaTags[replica]);

    public void OnDeferred(int replica, long requests) => _deferred.Add(requests, ReplicaTags[replica]);

    public void OnBatchFull(int replica, BatchLimit limit) =>
        _fullBatches.Add(1, ReplicaTags[replica], new(PbftTelemetry.Reason, limit.ToString()));

    public void OnCallProblem(int replica, string kind) =>
        _callProblems.Add(1, ReplicaTags[replica], new(Problem, kind));

    public void OnAccusation(int replica, EvidenceKind kind) =>
        _accusations.Add(1, ReplicaTags[replica], new(Evidence, kind.ToString()));

    public void OnDiverged(int replica) => _divergences.Add(1, ReplicaTags[replica]);

    public void OnResent(int replica, int peer, long messages) =>
        _resent.Add(messages, ReplicaTags[replica], PeerTags[peer]);

    public void OnSuspected(int replica, SuspicionCause cause) =>
        _suspicions.Add(1, ReplicaTags[replica], new(PbftTelemetry.Cause, cause.ToString()));

    public void OnViewChange(int replica, string cause) =>
        _viewChanges.Add(1, ReplicaTags[replica], new(PbftTelemetry.Cause, cause));

    public void OnViewEntered(int replica, TimeSpan duration) =>
        _viewChangeDurations.Record(duration.TotalSeconds, ReplicaTags[replica]);

    public void OnCheckpoint(int replica, TimeSpan duration) =>
        _checkpoints.Record(duration.TotalSeconds, ReplicaTags[replica]);

    public void OnTransfer(int replica, TimeSpan duration, long bytes)
    {
        _transfers.Record(duration.TotalSeconds, ReplicaTags[replica]);
        if (bytes > 0)
            _transferred.Add(bytes, ReplicaTags[replica]);
    }

    public void Dispose() => Meter.Dispose();

    private static KeyValuePair<string, object?>[] TagsOf(string name) =>
        [.. Enumerable.Range(0, ClusterSize.MaxReplicas).Select(id => new KeyValuePair<string, object?>(name, id))];

    private static IEnumerable<Measurement<long>> LagsOf(ReplicaGauges replica) =>
        from peer in Enumerable.Range(0, replica.Peers.Count)
        where peer != replica.Replica
        select new Measurement<long>(
            replica.Peers.LagOf(peer, replica.LastExecuted),
            ReplicaTags[replica.Replica],
            PeerTags[peer]
        );

    private static IEnumerable<Measurement<long>> QueuesOf(ReplicaGauges replica) =>
        [
            QueueOf(replica.Replica, "received", replica.Received),
            QueueOf(replica.Replica, "order", replica.Queued),
            QueueOf(replica.Replica, "outgoing", replica.Outgoing),
        ];

    private static Measurement<long> QueueOf(int replica, string queue, long depth) =>
        new(depth, ReplicaTags[replica], new("pbft.queue", queue));
}
