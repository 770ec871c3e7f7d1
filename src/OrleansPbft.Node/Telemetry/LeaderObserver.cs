using System.Diagnostics;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Observes a replica's leader, and writes the "order" spans. Such a span lasts from a request's arrival to the
/// PRE-PREPARE that holds the request, and the PRE-PREPARE carries the span's trace context.
/// </summary>
internal sealed class LeaderObserver(ReplicaId replica)
{
    // After the first request of a batch, at most this many get a span in their own traces.
    private const int MaxOthers = 16;

    private readonly RequestTraces _waiting = new(PbftTelemetry.SourceOf(replica), beginsTraces: true);

    /// <summary>Notes that the leader got a request.</summary>
    public void OnOrder(Request request, string? traceParent, Instant at) =>
        _waiting.OnArrived(request, traceParent, at);

    /// <summary>Notes that the replica is no longer the primary, so that the leader has forgotten all requests.</summary>
    public void OnBackup() => _waiting.Clear();

    /// <summary>
    /// Writes the spans of a batch that is being proposed. Returns the trace context to send with the proposal, or null
    /// if no request in the batch is traced.
    /// </summary>
    /// <remarks>
    /// The spans of the batch's phases go into the trace of its first traced request. Each other traced request gets
    /// only an "order" span, which links to that trace.
    /// </remarks>
    public string? OnProposed(
        PrePrepare proposed,
        Instant now,
        string grain = GrainNames.Leader,
        IReadOnlyList<string>? services = null
    )
    {
        if (_waiting.Count == 0)
            return null;
        Activity? first = null;
        ActivityLink[]? links = null;
        var written = 0;
        foreach (var request in proposed.Batch.Requests)
        {
            if (!_waiting.TryTake(request.Id, out var trace) || written > MaxOthers || (written > 0 && first is null))
                continue;
            var phase = PhaseOf(proposed, trace.Context, trace.Arrived, now);

            // If the client records no trace, this span is the root, and so names the operation.
            var operation =
                trace.TraceParent is null && services is not null
                    ? CallSpans.NameOf(request.Operations[0].Span, services)
                    : null;
            var span = SlotSpans.Write(
                replica,
                SpanNames.Order,
                trace.TraceParent is null ? ActivityKind.Internal : ActivityKind.Server,
                phase,
                links,
                grain,
                operation
            );
            if (written == 0 && span is not null)
                (first, links) = (span, [new(span.Context)]);
            written++;
        }

        return Spans.TraceParentOf(first);
    }

    /// <summary>Writes the span in which the leader grain has sent a proposal, if the proposal is traced.</summary>
    public static void OnBroadcast(PrePrepare proposal, string? traceParent, Instant began, Instant ended)
    {
        if (!Spans.TryRead(traceParent, out var order))
            return;
        var phase = PhaseOf(proposal, order, began, ended);
        SlotSpans.Write(proposal.Sender, SpanNames.Broadcast, ActivityKind.Producer, phase, grain: GrainNames.Leader);
    }

    private static SlotPhase PhaseOf(PrePrepare proposal, ActivityContext trace, Instant began, Instant ended) =>
        new(
            trace,
            proposal.View.Number,
            proposal.Sequence.Value,
            DigestStart.Of(proposal.Digest),
            proposal.Batch.Requests.Length,
            began.Microseconds,
            ended.Microseconds
        );
}
