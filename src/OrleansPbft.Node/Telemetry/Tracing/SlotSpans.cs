using System.Diagnostics;
using OrleansPbft.Client;

namespace OrleansPbft.Node;

/// <summary>
/// Writes the spans of a slot when their phases are over. A phase takes many loop iterations, and an open activity
/// would leak into other work in between.
/// </summary>
internal static class SlotSpans
{
    /// <summary>Writes a span; returns null if nobody records it.</summary>
    /// <param name="name">One of <see cref="SpanNames"/>.</param>
    public static Activity? Write(
        ReplicaId replica,
        string name,
        ActivityKind kind,
        in SlotPhase phase,
        ActivityLink[]? links = null
    )
    {
        var span = Spans.Begin(
            PbftTelemetry.SourceOf(replica),
            name,
            kind,
            phase.Trace,
            new Instant(phase.Began).ToDateTimeOffset(),
            links
        );
        if (span is null)
            return null;
        span.SetTag(PbftTelemetry.Replica, replica.Index);
        span.SetTag(PbftTelemetry.View, phase.View);
        span.SetTag(PbftTelemetry.Sequence, phase.Sequence);
        span.SetTag(PbftTelemetry.BatchSize, phase.BatchSize);
        span.SetTag(PbftTelemetry.Digest, DigestStart.Show(phase.Digest));
        Spans.End(span, new Instant(phase.Ended).ToDateTimeOffset());
        return span;
    }
}
