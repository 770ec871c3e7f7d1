namespace OrleansPbft.Node;

/// <summary>
/// Writes the span of each protocol phase of a slot only after the phase is over. The replica does other work during a
/// phase, and an open <c>Activity</c> would become the parent of that work's spans.
/// </summary>
internal static class SlotSpans
{
    /// <summary>Writes a span; returns null if nobody records it.</summary>
    /// <param name="name">One of <see cref="SpanNames"/>.</param>
    /// <param name="failure">A call that has no agreed outcome. It makes the span an error.</param>
    public static Activity? Write(
        ReplicaId replica,
        string name,
        ActivityKind kind,
        in SlotPhase phase,
        ActivityLink[]? links = null,
        string grain = GrainNames.Replica,
        string? operation = null,
        (string Method, ExecutionStatus Status)? failure = null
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
        span.InGrain(grain, operation).SetTag(PbftTelemetry.Replica, replica.Index);
        span.SetTag(PbftTelemetry.View, phase.View);
        span.SetTag(PbftTelemetry.Sequence, phase.Sequence);
        span.SetTag(PbftTelemetry.BatchSize, phase.BatchSize);
        span.SetTag(PbftTelemetry.Digest, DigestStart.Show(phase.Digest));
        if (failure is var (method, status))
            MarkFailed(span, method, status);
        Spans.End(span, new Instant(phase.Ended).ToDateTimeOffset());
        return span;
    }

    /// <summary>Writes a span for each call of a replicated grain, as a child of the caller's span or of the trial's span.</summary>
    /// <remarks>The spans contain neither grain keys nor error messages, which may be personal data.</remarks>
    public static void WriteCalls(ReplicaId replica, Activity trial, IEnumerable<GrainCallTrace> calls, Instant now)
    {
        List<ActivityContext> parents = [trial.Context];
        foreach (var call in calls.Where(call => call.Depth < parents.Count))
        {
            var began = now.ToDateTimeOffset() - Stopwatch.GetElapsedTime(call.Began);
            var span = Spans.Begin(
                PbftTelemetry.SourceOf(replica),
                $"{call.Grain}.{call.Method}",
                ActivityKind.Internal,
                parents[call.Depth],
                began
            );
            if (span is null)
                return;
            parents = [.. parents[..(call.Depth + 1)], span.Context];
            span.SetTag(PbftTelemetry.Replica, replica.Index).SetTag(PbftTelemetry.Steps, call.Steps);
            if (call.Error is not null)
                span.SetStatus(ActivityStatusCode.Error);
            Spans.End(span, began + Stopwatch.GetElapsedTime(call.Began, call.Ended));
        }
    }

    private static void MarkFailed(Activity span, string method, ExecutionStatus status)
    {
        var call = CallProblem.Sanitize(method);
        var problem = status == ExecutionStatus.NotAgreed ? "did not agree on" : "could not finish";
        span.SetStatus(ActivityStatusCode.Error, $"The replicas {problem} {call}.");
        span.SetTag(PbftTelemetry.ErrorType, status.ToString()).SetTag(PbftTelemetry.Call, call);
    }
}
