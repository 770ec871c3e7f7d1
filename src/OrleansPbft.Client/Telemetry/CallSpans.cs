using System.Diagnostics;
using OrleansPbft.Security;

namespace OrleansPbft.Client;

/// <summary>Writes the spans of a client's calls (docs/reference/telemetry.md). Its owner's lock guards it.</summary>
internal sealed class CallSpans
{
    // The most retransmissions that the span of one call lists.
    private const int MaxRetransmissions = 32;

    // Failed calls get a span even if they were not chosen for tracing, but only this many in a second.
    private readonly TokenBucket _failures = new(burst: 10, perSecond: 10, TimeSpan.MicrosecondsPerSecond);

    /// <summary>Begins the span of a call: in the caller's trace if that is recorded, or in a new one if the call is
    /// sampled. Otherwise returns null.</summary>
    public static Activity? Start(string name, int operations, Activity? parent = null)
    {
        if (!PbftTelemetry.Source.HasListeners())
            return null;
        var context = parent?.Context ?? Spans.CallersContext();
        var isRecorded = (context.TraceFlags & ActivityTraceFlags.Recorded) != 0;
        if (!isRecorded && TraceSampling.Ratio is not null && !TraceSampling.TryBegin(out context))
            return null;
        return Spans
            .Begin(PbftTelemetry.Source, name, ActivityKind.Client, context)
            ?.SetTag(PbftTelemetry.Operations, operations);
    }

    public static void OnRetransmitted(OpenRequest request, ReplicaSet to)
    {
        ClientMetrics.OnRetransmitted();
        foreach (var call in request.Calls)
        {
            if (call.Activity is not { IsStopped: false } span || ++call.Retransmissions > MaxRetransmissions)
                continue;
            span.AddEvent(
                new("retransmission", tags: new() { [PbftTelemetry.Peer] = string.Join(',', to.ToIndexes()) })
            );
        }
    }

    public static void OnAccepted(PendingCall call, BundleOutcome outcome, Instant now)
    {
        ClientMetrics.OnAccepted(now.Since(call.Submitted));
        if (call.Activity is { } span)
            Spans.End(
                span.SetTag(PbftTelemetry.View, outcome.View.Number)
                    .SetTag(PbftTelemetry.Sequence, outcome.Sequence.Value)
            );
    }

    public static void OnCancelled(PendingCall call)
    {
        if (call.Activity is { } span)
            Spans.End(span.SetTag(PbftTelemetry.Outcome, "cancelled"));
    }

    /// <summary>
    /// Ends the span of a call that failed. If it has none it gets one now, so that traces show all errors.
    /// </summary>
    public void OnFailed(PendingCall call, Exception cause, Instant now)
    {
        ClientMetrics.OnFailed(cause);
        var span = call.Activity;
        if (span is null && PbftTelemetry.Source.HasListeners() && _failures.TryTake(now.Microseconds))
        {
            span = Spans.Begin(
                PbftTelemetry.Source,
                SpanNames.Client,
                ActivityKind.Client,
                TraceSampling.Always(),
                DateTimeOffset.UtcNow - now.Since(call.Submitted)
            );
            span?.SetTag(PbftTelemetry.Operations, call.Operations.Length);
        }

        if (span is not null)
            Spans.End(
                span.SetStatus(ActivityStatusCode.Error, cause.Message)
                    .SetTag(PbftTelemetry.ErrorType, cause.GetType().FullName)
            );
    }
}
