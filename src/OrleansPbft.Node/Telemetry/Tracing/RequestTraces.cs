using System.Diagnostics;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Node;

/// <summary>The trace context of a request that waits to be ordered or executed.</summary>
/// <param name="Context">The parent span, or the trace that begins here.</param>
/// <param name="TraceParent">The trace context as it arrived; null if the trace begins here.</param>
internal readonly record struct RequestTrace(ActivityContext Context, string? TraceParent, Instant Arrived);

/// <summary>
/// Keeps the trace contexts of the requests that wait at a replica to be ordered or executed. Both the number of
/// contexts and the rate at which they are added are limited. Not thread-safe.
/// </summary>
/// <param name="beginsTraces">
/// Whether to begin a sampled trace for a request that arrives without a trace context.
/// </param>
internal sealed class RequestTraces(ActivitySource source, bool beginsTraces)
{
    // Beyond this many traces, each new trace evicts the oldest.
    private const int MaxCount = 256;

    private readonly OrderedDictionary<RequestId, RequestTrace> _traces = [];
    private readonly TokenBucket _budget = TraceSampling.CreateLimiter();

    public int Count => _traces.Count;

    /// <summary>
    /// Remembers the trace context of a request that has arrived, if the request is sampled for tracing.
    /// </summary>
    public void OnArrived(Request request, string? traceParent, Instant at)
    {
        if ((traceParent is null && !beginsTraces) || !source.HasListeners())
            return;
        ActivityContext context;
        if (traceParent is null ? !TraceSampling.TryBegin(out context) : !Spans.TryRead(traceParent, out context))
            return;
        if (!_budget.TryTake(at.Microseconds))
            return;
        if (_traces.Count == MaxCount)
            _traces.RemoveAt(0);
        _traces.TryAdd(request.Id, new(context, traceParent, at));
    }

    /// <summary>The trace context to send along with a request.</summary>
    public string? TraceParentOf(Request? request) =>
        request is not null && TryGet(request.Id, out var trace) ? trace.TraceParent : null;

    /// <summary>Finds the trace context of a request. Returns false if the request is not traced.</summary>
    public bool TryGet(RequestId request, out RequestTrace trace)
    {
        trace = default;
        return _traces.Count > 0 && _traces.TryGetValue(request, out trace);
    }

    /// <summary>Finds the trace of a request and forgets it, because the request no longer waits here.</summary>
    public bool TryTake(RequestId request, out RequestTrace trace)
    {
        trace = default;
        return _traces.Count > 0 && _traces.Remove(request, out trace);
    }

    /// <summary>Forgets the requests of an executed batch.</summary>
    public void OnExecuted(Batch? batch)
    {
        if (_traces.Count == 0 || batch is null)
            return;
        foreach (var request in batch.Requests)
            _traces.Remove(request.Id);
    }

    public void Clear() => _traces.Clear();

    /// <summary>Adds links to the requests that wait now.</summary>
    public void AddLinksTo(List<ActivityLink> links, int maxLinks)
    {
        foreach (var (_, trace) in _traces)
        {
            if (links.Count >= maxLinks)
                return;
            if (trace.Context.SpanId != default)
                links.Add(new(trace.Context));
        }
    }
}
