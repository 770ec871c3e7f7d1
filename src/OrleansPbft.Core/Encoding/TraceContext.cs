namespace OrleansPbft.Core;

/// <summary>Reads and writes the W3C trace context that travels beside a message. The default value means none.</summary>
/// <remarks>A context from another process is not authenticated, so it never influences anything but tracing.</remarks>
internal static class TraceContext
{
    /// <summary>The length of a <c>traceparent</c> of version 00.</summary>
    public const int TraceParentLength = 55;

    /// <summary>True if the trace is sampled. Other flags may be set too, such as the one for a random trace id.</summary>
    public static bool IsSampled(this in ActivityContext trace) =>
        (trace.TraceFlags & ActivityTraceFlags.Recorded) != 0;

    /// <summary>Formats a context for another process; null for none. .NET can format only an <c>Activity</c>.</summary>
    public static string? ToTraceParent(this in ActivityContext trace) =>
        trace == default ? null : $"00-{trace.TraceId}-{trace.SpanId}-{(byte)trace.TraceFlags:x2}";

    /// <summary>Parses a context from another process. A malformed context counts as none.</summary>
    public static ActivityContext Parse(string? traceParent, string? traceState = null) =>
        ActivityContext.TryParse(traceParent, traceState, isRemote: true, out var trace) ? trace : default;
}
