using System.Diagnostics;

namespace OrleansPbft.Client;

/// <summary>
/// Begins and ends spans on any thread, often retroactively with recorded times. The spans never become
/// <see cref="Activity.Current"/>, so unrelated work on the thread does not join their traces.
/// </summary>
internal static class Spans
{
    /// <summary>
    /// Begins a span under an explicit parent, without changing <see cref="Activity.Current"/>. Returns null if no
    /// listener wants the span.
    /// </summary>
    /// <param name="parent">
    /// The parent span, or a context with only a trace id. The default value begins a new trace.
    /// </param>
    public static Activity? Begin(
        ActivitySource source,
        string name,
        ActivityKind kind,
        in ActivityContext parent,
        DateTimeOffset began = default,
        IEnumerable<ActivityLink>? links = null
    )
    {
        var current = Activity.Current;
        if (current is not null)
            Activity.Current = null; // otherwise the current activity would become the parent of a root span
        var span = source.StartActivity(name, kind, parent, tags: null, links, began);
        if (span is not null || current is not null)
            Activity.Current = current;
        return span;
    }

    /// <summary>Ends a span, now by default.</summary>
    public static void End(Activity span, DateTimeOffset ended = default)
    {
        var current = Activity.Current;
        if (ended != default)
            span.SetEndTime(ended.UtcDateTime);
        span.Stop();
        span.Dispose();
        Activity.Current = current; // Stop has changed Activity.Current
    }

    /// <summary>Names the grain that did the work of a span, as in "ReplicaGrain prepare".</summary>
    /// <param name="grain">One of <see cref="GrainNames"/>.</param>
    public static Activity InGrain(this Activity span, string grain)
    {
        span.DisplayName = $"{grain} {span.DisplayName}";
        return span.SetTag(PbftTelemetry.Grain, grain);
    }

    /// <summary>The W3C trace context to send along with a message; null if the span is not recorded.</summary>
    public static string? TraceParentOf(Activity? span) => span is { Recorded: true } ? span.Id : null;

    /// <summary>The span of the calling code; default for none.</summary>
    public static ActivityContext CallersContext()
    {
        if (Activity.Current is not { IdFormat: ActivityIdFormat.W3C } current)
            return default;

        // A web server makes an activity without a source for every request, even if nobody records it. Its parent, if
        // there is one, is the caller's span.
        if (current.Source.Name.Length > 0)
            return current.Context;
        return current.ParentSpanId == default
            ? default
            : new(
                current.TraceId,
                current.ParentSpanId,
                current.ActivityTraceFlags,
                current.TraceStateString,
                current.HasRemoteParent
            );
    }

    /// <summary>
    /// The W3C trace context of the calling code, for calls that do not carry <see cref="Activity.Current"/>. Null if
    /// it is not recorded, or if nobody listens here.
    /// </summary>
    public static string? CallersTraceParent() =>
        PbftTelemetry.Source.HasListeners() && CallersContext() is { TraceFlags: ActivityTraceFlags.Recorded } context
            ? $"00-{context.TraceId}-{context.SpanId}-01"
            : null;

    /// <summary>
    /// Restores the caller's span from a trace context, until the result is disposed; null if there is none.
    /// </summary>
    public static Activity? Adopt(string? traceParent) =>
        TryRead(traceParent, out _) ? new Activity("caller").SetParentId(traceParent!).Start() : null;

    /// <summary>
    /// Reads the trace context that came with a message. Returns true only if its span is recorded. The context is not
    /// authenticated, so it is never trusted.
    /// </summary>
    public static bool TryRead(string? traceParent, out ActivityContext context)
    {
        context = default;
        return traceParent is not null
            && ActivityContext.TryParse(traceParent, traceState: null, isRemote: true, out context)
            && (context.TraceFlags & ActivityTraceFlags.Recorded) != 0;
    }
}
