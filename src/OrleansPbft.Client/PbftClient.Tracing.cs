using System.Diagnostics;
using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <content>Writes the spans of requests (docs/telemetry.md).</content>
public sealed partial class PbftClient
{
    // Failed requests get a span even if they were not chosen for tracing, but at most this many in a second.
    private const int FailuresPerSecondMax = 10;

    // The most retransmissions that the span of one request lists.
    private const int RetransmissionsMax = 32;

    private readonly TraceBudget _failures = new(FailuresPerSecondMax); // guarded by _gate

    /// <summary>Begins the span of a request. It is in the caller's trace if that is recorded, or else in a new trace if the request is chosen for one.
    /// Otherwise null.</summary>
    private static Activity? StartSpan(string name, int operations, Activity? parent = null)
    {
        if (!PbftTelemetry.Source.HasListeners()) return null;
        var context = parent?.Context ?? Spans.CallersContext();
        var isRecorded = (context.TraceFlags & ActivityTraceFlags.Recorded) != 0;
        if (!isRecorded && TraceSampling.Ratio is not null && !TraceSampling.TryBegin(out context)) return null;
        var span = Spans.Begin(PbftTelemetry.Source, name, ActivityKind.Client, context);
        span?.SetTag(PbftTelemetry.Operations, operations);
        return span;
    }

    private static void NoteRetransmission(OpenRequest request, ReplicaSet to)
    {
        ClientMetrics.OnRetransmitted();
        foreach (var call in request.Calls)
        {
            if (call.Activity is not { IsStopped: false } span || ++call.Retransmissions > RetransmissionsMax) continue;
            span.AddEvent(new("retransmission", tags: new() { [PbftTelemetry.Peer] = string.Join(',', to.ToIndexes()) }));
        }
    }

    private static void EndAccepted(Activity? span, View view, SequenceNumber sequence)
    {
        if (span is null) return;
        span.SetTag(PbftTelemetry.View, view.Number).SetTag(PbftTelemetry.Sequence, sequence.Value);
        Spans.End(span);
    }

    private static void EndOpening(SessionInUse session, View view, SequenceNumber sequence)
    {
        EndAccepted(session.Activity, view, sequence);
        session.Activity = null;
    }

    /// <summary>Ends the span of a request that failed. If it has none, it gets one now, so that traces show all errors. The caller holds _gate.</summary>
    private void EndFailed(PendingCall pending, Exception cause)
    {
        var now = _clock.Now;
        var span = pending.Activity;
        if (span is null && PbftTelemetry.Source.HasListeners() && _failures.TryTake(now.Microseconds))
        {
            span = Spans.Begin(PbftTelemetry.Source, SpanNames.Client, ActivityKind.Client, TraceSampling.Always(), DateTimeOffset.UtcNow - now.Since(pending.Submitted));
            span?.SetTag(PbftTelemetry.Operations, pending.Operations.Length);
        }

        if (span is null) return;
        span.SetStatus(ActivityStatusCode.Error, cause.Message).SetTag(PbftTelemetry.ErrorType, cause.GetType().FullName);
        Spans.End(span);
    }
}
