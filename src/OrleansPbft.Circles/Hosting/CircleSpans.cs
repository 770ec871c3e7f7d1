namespace OrleansPbft.Circles;

/// <summary>
/// Follows a private call through the hosts. Its context travels inside the ciphertext, so a silo cannot even tell which
/// of its requests belong to the trace. A span has the method's name, but no key, argument or error text.
/// </summary>
internal sealed class CircleSpans
{
    private readonly TokenBucket _limit = TraceSampling.CreateLimiter(); // another party decides what is sampled

    /// <summary>Makes a call below a span, which is the current activity when the engine seals the call.</summary>
    public static async Task<BundleAnswer> TraceAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        Func<Task<BundleAnswer>> call
    )
    {
        var parent = Spans.CallersContext();
        if (operations is [] || !(parent == default ? TraceSampling.TryBegin(out parent) : parent.IsSampled()))
            return await call();
        using var span = Start(SpanNames.Circle, ActivityKind.Client, parent, operations[0]);
        try
        {
            var answer = await call();
            if (span is not null)
                CallSpans.SetOutcome(span, answer);
            return answer;
        }
        catch (PbftException failure)
        {
            span?.SetStatus(ActivityStatusCode.Error).SetTag(PbftTelemetry.ErrorType, failure.GetType().FullName);
            throw;
        }
    }

    public IDisposable? OnRun(TracedCall call) =>
        TraceContext.Parse(call.TraceParent) is var parent
        && parent.IsSampled()
        && _limit.TryTake(Environment.TickCount64 * TimeSpan.MicrosecondsPerMillisecond)
            ? Start(SpanNames.CircleRun, ActivityKind.Consumer, parent, call.Operation)
                ?.SetTag(PbftTelemetry.Sequence, call.Entry)
                .SetTag(PbftTelemetry.Peer, call.Submitter)
            : null;

    private static Activity? Start(
        string name,
        ActivityKind kind,
        ActivityContext parent,
        ReadOnlyMemory<byte> operation
    )
    {
        var span = PbftTelemetry.Source.StartActivity(name, kind, parent);
        span?.DisplayName = $"{name} {CallSpans.NameOf(operation.Span, [GrainCall.Service])}";
        return span;
    }
}
