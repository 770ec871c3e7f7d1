using System.Diagnostics;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Observes the leader of one replica, and writes the "order" spans. Such a span lasts from a request's arrival to the
/// proposal that holds it, and the proposal carries its trace context.
/// </summary>
/// <param name="events">The events of its replica; null if no history is kept.</param>
internal sealed class LeaderObserver(ReplicaTimelines timelines, ReplicaEvents? events, HostClock clock) : ILoopObserver
{
    // After the first request of a batch, at most this many get a span in their own traces.
    private const int MaxOthers = 16;

    private readonly RequestTraces _waiting = new(PbftTelemetry.SourceOf(timelines.Replica), beginsTraces: true);
    private string? _traceParent; // for the next broadcast: a proposal is reported just before it is sent

    public void OnStepping(in Arrival arrival)
    {
        if (arrival.Update is { IsPrimary: false })
            _waiting.Clear(); // the leader has forgotten them too
        if (arrival.Input.Kind == InputKind.Request)
            _waiting.OnArrived(arrival.Input.Request, arrival.TraceParent, arrival.At);
    }

    public string? OnPerforming(Instant now, in Effect effect)
    {
        if (effect is { Kind: EffectKind.Report, Event: { Kind: ProtocolEventKind.Proposed } proposed })
            _traceParent = OnProposed(proposed, now);
        if (effect.Kind != EffectKind.Broadcast)
            return null;
        var traceParent = _traceParent;
        _traceParent = null;
        return traceParent;
    }

    public void OnSending(Instant now, ReplicaSet to, in Effect effect) => timelines.OnSent(effect, now);

    public void OnHalted(Exception reason) =>
        events?.Add(
            EventKind.Halted,
            clock.Now,
            timelines.View,
            detail: $"its leader: {reason.GetType().Name}: {reason.Message}"
        );

    /// <summary>
    /// Writes the spans of a batch that is being proposed. Returns the trace context to send along, or null if no
    /// request in it is recorded.
    /// </summary>
    /// <remarks>
    /// The trace of the first recorded request has the phases of the batch. The traces of the others only have an
    /// "order" span, which links to that trace.
    /// </remarks>
    public string? OnProposed(in ProtocolEvent proposed, Instant now)
    {
        if (_waiting.Count == 0 || proposed.Batch is not { } batch)
            return null;
        Activity? first = null;
        ActivityLink[]? links = null;
        var written = 0;
        foreach (var request in batch.Requests)
        {
            if (!_waiting.TryTake(request.Id, out var trace) || written > MaxOthers || (written > 0 && first is null))
                continue;
            var phase = new SlotPhase(
                trace.Context,
                proposed.View.Number,
                proposed.Sequence.Value,
                DigestStart.Of(proposed.Digest),
                batch.Requests.Length,
                trace.Arrived.Microseconds,
                now.Microseconds
            );
            var span = SlotSpans.Write(
                timelines.Replica,
                SpanNames.Order,
                trace.TraceParent is null ? ActivityKind.Internal : ActivityKind.Server,
                phase,
                links
            );
            if (written == 0 && span is not null)
                (first, links) = (span, [new(span.Context)]);
            written++;
        }

        return Spans.TraceParentOf(first);
    }
}
