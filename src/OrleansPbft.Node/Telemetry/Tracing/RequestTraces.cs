namespace OrleansPbft.Node;

/// <summary>The trace context of a request that waits to be ordered or executed.</summary>
/// <param name="Context">The parent span, or the trace that begins here.</param>
internal readonly record struct RequestTrace(ActivityContext Context, Instant Arrived)
{
    /// <summary>True if the client records no trace, so that the span "order" is the root.</summary>
    public bool BeginsHere => Context.SpanId == default;
}

/// <summary>
/// Keeps the trace contexts of the sampled requests that wait at a replica to be ordered or executed. Both the number of
/// contexts and the rate at which they are added are limited. Not thread-safe.
/// </summary>
/// <remarks>A replica without a trace listener keeps contexts too, and passes them on to its peers.</remarks>
internal sealed class RequestTraces(ActivitySource source)
{
    // Beyond this many traces, each new trace evicts the oldest.
    private const int MaxCount = 256;

    // A request that still waits after half as many later requests may be sampled again.
    private const int MaxNotSampled = 8192;

    private readonly OrderedDictionary<RequestId, RequestTrace> _traces = [];
    private readonly GenerationalMap<RequestId, bool> _notSampled = new(MaxNotSampled);
    private readonly TraceLimiter _limiter = new();

    public int Count => _traces.Count;

    public void OnArrived(RequestId request, ActivityContext trace, Instant at)
    {
        if (trace != default && !TryAdd(request, trace, at))
            _notSampled.Set(request, true);
    }

    /// <summary>
    /// Samples a request that has reached the leader without a context. Only the primary does that, because a client may
    /// send its request to all replicas.
    /// </summary>
    public void OnOrder(RequestId request, Instant at)
    {
        if (source.HasListeners() && !_notSampled.TryGet(request, out _))
            TryAdd(request, default, at);
    }

    /// <summary>The context for forwarding a request that is not traced here.</summary>
    public ActivityContext ContextOfUntraced(RequestId request) =>
        _notSampled.TryGet(request, out _) ? TraceSampling.NotSampled : default;

    /// <summary>Finds the trace context of a request. Returns false if the request is not traced.</summary>
    public bool TryGet(RequestId request, out RequestTrace trace)
    {
        trace = default;
        return _traces.Count > 0 && _traces.TryGetValue(request, out trace);
    }

    /// <summary>Forgets the requests of an executed batch.</summary>
    public void OnExecuted(Batch? batch)
    {
        if (_traces.Count == 0 || batch is null)
            return;
        foreach (var request in batch.Requests)
            _traces.Remove(request.Id);
    }

    /// <summary>Adds links to the requests that wait now.</summary>
    public void AddLinksTo(List<ActivityLink> links, int maxLinks)
    {
        foreach (var (_, trace) in _traces)
        {
            if (links.Count >= maxLinks)
                return;
            if (!trace.BeginsHere)
                links.Add(new(trace.Context));
        }
    }

    private bool TryAdd(RequestId request, ActivityContext trace, Instant at)
    {
        if (TryGet(request, out _))
            return true;
        if (!_limiter.TryAdmit(ref trace, at))
            return false;
        if (_traces.Count == MaxCount)
            _traces.RemoveAt(0);
        _traces.Add(request, new(trace, at));
        return true;
    }
}
