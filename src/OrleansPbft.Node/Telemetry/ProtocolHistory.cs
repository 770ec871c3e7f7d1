using System.Globalization;

namespace OrleansPbft.Node;

/// <summary>
/// The recent activity of this process's replicas: message sequence diagrams, events, and rates. The protocol does not
/// depend on it.
/// </summary>
/// <remarks>Thread-safe, and bounded in size.</remarks>
internal sealed class ProtocolHistory
{
    /// <summary>How many of the newest events are kept, for all replicas of this process together.</summary>
    public const int EventsKept = 1024;

    private readonly ClusterSize _cluster;
    private readonly ReplicaSet _hosted;
    private readonly IReadOnlyList<string> _services;
    private readonly TimeSpan _patience;
    private readonly HostClock _clock;
    private readonly ReplicaTimelines?[] _timelines; // by replica; null for replicas of other processes
    private readonly RecentEvents _events = new(EventsKept);
    private readonly RateReport _rates;

    /// <summary>Allocates everything that the recorder will need.</summary>
    /// <param name="isKept">Whether to record activity. Spans and metrics work either way.</param>
    internal ProtocolHistory(
        ProtocolOptions options,
        ImmutableArray<ReplicaId> hosted,
        IReadOnlyList<string> services,
        bool isKept,
        TimeProvider time
    )
    {
        _cluster = options.Cluster;
        _services = services;
        _patience = options.RequestTimeout;
        _clock = new(time);
        _timelines = new ReplicaTimelines?[_cluster.Replicas];
        IsKept = isKept;
        foreach (var replica in hosted)
        {
            _hosted = _hosted.With(replica);
            _timelines[replica.Index] = new(replica, options, forDiagrams: isKept);
        }

        _rates = new([.. _timelines.Select(static timelines => timelines?.Rates).OfType<ReplicaRates>()]);
    }

    /// <summary>Whether activity is recorded, as set by <c>Pbft:Telemetry:Recorder</c>.</summary>
    public bool IsKept { get; }

    /// <summary>The number of the newest event; 0 if there is none.</summary>
    public long LastEvent => _events.Last;

    private DiagramScope Scope => new(_cluster, _hosted, _clock.Now.Microseconds, _services) { Patience = _patience };

    /// <summary>Lists the newest traces. A trace is the diagram of one batch, view change or checkpoint.</summary>
    /// <param name="kind">The <see cref="TraceDocument.Kind"/> to list; null for all.</param>
    public TraceListDocument List(int limit, string? kind = null)
    {
        var found = Collect()
            .Where(trace => kind is null || trace.Kind == kind)
            .OrderByDescending(static trace => trace.Began)
            .ThenByDescending(static trace => trace.Key)
            .Take(limit);
        var scope = Scope;
        return new(
            Hosted: _hosted.ToIndexes(),
            Items: [.. found.Select(trace => Draw(scope, trace.Kind, trace.Key).ToSummary())]
        );
    }

    /// <summary>Finds one trace; null if it is unknown or no longer kept.</summary>
    /// <param name="id">
    /// A <see cref="TraceDocument.Id"/>, or <see cref="TraceDocument.Last"/> for the newest batch that holds a request.
    /// </param>
    /// <param name="isForOperator">
    /// Whether the trace goes to this silo's operator. Only then do its events quote the results and state of grains.
    /// </param>
    public TraceDocument? Find(string id, bool isForOperator = false)
    {
        if (id == TraceDocument.Last)
            return FindNewest() is { } newest ? Find(newest.Id, isForOperator) : null;
        if (!TryParse(id, out var kind, out var key) || !IsKnown(kind, key))
            return null;
        var events = _events.Newest(EventsKept);
        if (!isForOperator)
            events = Array.ConvertAll(events, static what => what with { Cause = null });
        return Draw(Scope, kind, key).ToDocument(events);
    }

    /// <summary>Finds the newest batch that holds a request; null if there is none.</summary>
    public TraceSummaryDocument? FindNewest()
    {
        var scope = Scope;
        var keys = Collect()
            .Where(static trace => trace.Kind == TraceDocument.RequestKind)
            .Select(static trace => trace.Key)
            .OrderDescending();
        return keys.Select(key => Draw(scope, TraceDocument.RequestKind, key).ToSummary())
            .FirstOrDefault(static trace => trace.Requests is not 0);
    }

    /// <summary>Gets the newest events, newest last.</summary>
    public EventDocument[] NewestEvents(int limit) => Describe(_events.Newest(limit));

    /// <summary>Gets the retained events that follow a given event, oldest first.</summary>
    /// <param name="id">The number of the given event; 0 for all events.</param>
    /// <param name="limit">The maximum number of events. If there are more, the oldest are returned.</param>
    public EventDocument[] EventsAfter(long id, int limit) => Describe(_events.After(id, limit));

    /// <summary>Measures the throughput and latency of this process's replicas.</summary>
    public LiveDocument Measure() => _rates.Measure(_clock.Now);

    /// <summary>
    /// Measures how long the flushes of one replica's journal took in the last ten seconds; null if there were none.
    /// </summary>
    public LatencyDocument? MeasureFlushes(int replica) =>
        _timelines[replica]?.Rates is { } rates ? RateReport.MeasureFlushes(rates, _clock.Now) : null;

    /// <summary>The recorded message and phase times of a replica of this process.</summary>
    internal ReplicaTimelines TimelinesOf(ReplicaId replica) => _timelines[replica.Index]!;

    /// <summary>Records the events of a replica of this process; null if the recorder is off.</summary>
    internal ReplicaEvents? EventsOf(ReplicaId replica) => IsKept ? new(replica, _events) : null;

    private static EventDocument[] Describe(RecordedEvent[] events) =>
        [.. events.Select(static recorded => EventFormatter.Describe(recorded))];

    /// <summary>
    /// Parses the id of a diagram: n17 is the batch at sequence number 17, v3 the change to view 3, and c128 the
    /// checkpoint at sequence number 128.
    /// </summary>
    private static bool TryParse(string id, out string kind, out long key)
    {
        kind = id switch
        {
            ['n', ..] => TraceDocument.RequestKind,
            ['v', ..] => TraceDocument.ViewChangeKind,
            ['c', ..] => TraceDocument.CheckpointKind,
            _ => "",
        };
        key = 0;
        return kind.Length > 0 && long.TryParse(id.AsSpan(1), NumberStyles.None, CultureInfo.InvariantCulture, out key);
    }

    /// <summary>
    /// Lists all batches, view changes and checkpoints that can be drawn, each with the earliest time at which a
    /// replica of this process began to work on it.
    /// </summary>
    private IEnumerable<(string Kind, long Key, long Began)> Collect()
    {
        if (!IsKept)
            return [];
        var slots = new List<(long Key, long Began)>();
        var views = new List<(long Key, long Began)>();
        var checkpoints = new List<(long Key, long Began)>();
        foreach (var replica in _timelines)
            replica?.CollectTo(slots, views, checkpoints);
        return Join(TraceDocument.RequestKind, slots, ReplicaTimelines.SlotsKept)
            .Concat(Join(TraceDocument.ViewChangeKind, views, ReplicaTimelines.ViewChangesKept))
            .Concat(Join(TraceDocument.CheckpointKind, checkpoints, ReplicaTimelines.CheckpointsKept));

        static IEnumerable<(string Kind, long Key, long Began)> Join(
            string kind,
            List<(long Key, long Began)> found,
            int most
        ) =>
            found
                .GroupBy(static entry => entry.Key)
                .Select(group => (kind, Key: group.Key, Began: group.Min(static entry => entry.Began)))
                .OrderByDescending(static entry => entry.Key)
                .Take(most);
    }

    private bool IsKnown(string kind, long key) =>
        IsKept
        && kind switch
        {
            TraceDocument.RequestKind => _timelines.Any(replica => replica?.CopySlot(key) is { BeganAt: not 0 }),
            TraceDocument.ViewChangeKind => _timelines.Any(replica => replica?.CopyView(key) is { BeganAt: not 0 }),
            _ => _timelines.Any(replica => replica?.CopyCheckpoint(key) is { BeganAt: not 0 }),
        };

    private Diagram Draw(DiagramScope scope, string kind, long key) =>
        kind switch
        {
            TraceDocument.RequestKind => SlotDiagram.Draw(
                scope,
                key,
                [.. _timelines.Select(replica => replica?.CopySlot(key))],
                (replica, id) => _timelines[replica]?.FindRequest(id) ?? default,
                CopyViews
            ),
            TraceDocument.ViewChangeKind => ViewChangeDiagram.Draw(scope, new(key), CopyViews(key)),
            _ => CheckpointDiagram.Draw(scope, key, [.. _timelines.Select(replica => replica?.CopyCheckpoint(key))]),
        };

    private ViewTimeline?[] CopyViews(long view) => [.. _timelines.Select(replica => replica?.CopyView(view))];
}
