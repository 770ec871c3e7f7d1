namespace OrleansPbft.Node;

/// <summary>
/// Writes the spans of a replica's leader. An "order" span lasts from a request's arrival to the PRE-PREPARE that holds
/// the request, and the PRE-PREPARE carries the span's trace context.
/// </summary>
internal static class LeaderSpans
{
    /// <summary>
    /// Writes the spans of a batch that is being proposed. Returns the trace context to send with the proposal, or
    /// default if no request in the batch is sampled.
    /// </summary>
    /// <remarks>
    /// The spans of the batch's phases go into the trace of its first sampled request. Each other sampled request gets
    /// only an "order" span, which links to that trace.
    /// </remarks>
    /// <param name="services">The names of the cluster's services, so that a root span can name its operation.</param>
    public static ActivityContext OnProposed(
        PrePrepare proposed,
        RequestTraces waiting,
        Instant now,
        string grain = GrainNames.Leader,
        IReadOnlyList<string>? services = null
    )
    {
        ActivityContext first = default;
        if (waiting.Count == 0)
            return first;
        foreach (var request in proposed.Batch.Requests)
        {
            if (!waiting.TryGet(request.Id, out var trace))
                continue;
            var span = SlotSpans.Write(
                proposed.Sender,
                SpanNames.Order,
                trace.BeginsHere ? ActivityKind.Internal : ActivityKind.Server,
                PhaseOf(proposed, trace.Context, trace.Arrived, now),
                first == default ? null : [new(first)],
                grain,
                trace.BeginsHere ? CallSpans.NameOf(request, services) : null
            );
            if (first == default && Spans.ContextAfter(span, trace.Context) is var order && order.IsSampled())
                first = order;
        }

        return first;
    }

    /// <summary>Writes the span in which the leader grain has sent a proposal, if the proposal is traced.</summary>
    public static void OnBroadcast(PrePrepare proposal, ActivityContext order, Instant began, Instant ended)
    {
        if (!order.IsSampled())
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
