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
    /// <param name="parent">The parent span, or a context with only a trace id. The default value begins a new trace.</param>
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
    /// <param name="operation">What the client has asked for, if the span is the root of its trace.</param>
    public static Activity InGrain(this Activity span, string grain, string? operation = null)
    {
        span.DisplayName = operation is null
            ? $"{grain} {span.DisplayName}"
            : $"{grain} {span.DisplayName} {operation}";
        return span.SetTag(PbftTelemetry.Grain, grain);
    }

    /// <summary>The context to send on after <see cref="Begin"/> was called with this parent.</summary>
    /// <param name="span">Null if nobody records it. The parent then passes through, so that it loses no child.</param>
    public static ActivityContext ContextAfter(Activity? span, in ActivityContext parent) =>
        span is { Recorded: true } ? span.Context
        : span is null && parent.SpanId != default ? parent
        : TraceSampling.NotSampled;

    /// <summary>Starts a connection or a subscription, which outlives its first caller and must not join that trace.</summary>
    public static Task RunUntraced(Func<Task> run) =>
        Task.Run(() =>
        {
            Activity.Current = null;
            return run();
        });

    /// <summary>The context of the calling code, whether it is sampled or not; default for none.</summary>
    public static ActivityContext CallersContext()
    {
        // An activity without a source is not exported. ASP.NET Core makes one for each request that nobody listens to,
        // and so does Adopt. Its parent, if there is one, is the caller's span.
        var current = Activity.Current;
        while (current is { Source.Name: "", Parent: { } parent })
            current = parent;
        if (current is not { IdFormat: ActivityIdFormat.W3C })
            return default;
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
    /// Makes a context that came with a call the <see cref="CallersContext"/>, until the result is disposed. Does nothing
    /// if there is no context, or if Orleans' own tracing has already continued that trace.
    /// </summary>
    public static Activity? Adopt(in ActivityContext caller) =>
        caller == default || (Activity.Current is { Recorded: true } current && current.TraceId == caller.TraceId)
            ? null
            : new Activity("caller") { TraceStateString = caller.TraceState, IsAllDataRequested = false }
                .SetParentId(caller.TraceId, caller.SpanId, caller.TraceFlags)
                .Start();
}
