namespace OrleansPbft.Client;

/// <summary>Writes the spans of a client's calls (docs/reference/telemetry.md). Guarded by its owner's lock.</summary>
internal sealed class CallSpans
{
    // The most retransmissions that the span of one call lists.
    private const int MaxRetransmissions = 32;

    private const int MaxNameChars = 256;

    // Failed calls get a span even if they were not chosen for tracing, but only this many in a second.
    private readonly TokenBucket _failures = new(burst: 10, perSecond: 10, TimeSpan.MicrosecondsPerSecond);

    /// <summary>Begins the span of a call, if the call is sampled and somebody listens. Otherwise returns null.</summary>
    /// <param name="trace">The caller's context. It becomes the context that the call's request carries.</param>
    public static Activity? Start(
        string name,
        ClientContext client,
        ReadOnlyMemory<byte>[] operations,
        ref ActivityContext trace
    )
    {
        if (trace == default && !PbftTelemetry.Source.HasListeners())
            return null; // the silo decides
        if (trace == default ? !TraceSampling.TryBegin(out trace) : !trace.IsSampled())
        {
            trace = TraceSampling.NotSampled;
            return null;
        }

        var span = Spans.Begin(PbftTelemetry.Source, name, ActivityKind.Client, trace);
        trace = Spans.ContextAfter(span, trace);
        return span is { Recorded: true } ? Describe(span, client, operations) : null;
    }

    /// <summary>
    /// Chooses the context of a request, which is that of its first sampled call. The spans of the other calls link to it.
    /// </summary>
    public static ActivityContext OnCombined(PendingCall[] calls)
    {
        ActivityContext trace = default;
        foreach (var call in calls)
        {
            if (trace.IsSampled())
                call.Activity?.AddLink(new(trace));
            else if (call.Trace != default)
                trace = call.Trace;
        }

        return trace;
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

    public static void OnAccepted(PendingCall call, BundleAnswer outcome, Instant now)
    {
        ClientMetrics.OnAccepted(now.Since(call.Submitted));
        if (call.Activity is { } span)
            Spans.End(SetOutcome(span, outcome).SetTag(PbftTelemetry.View, outcome.View.Number));
    }

    /// <summary>Notes an agreed answer. A refusal is an error, without its text, which may be personal data.</summary>
    public static Activity SetOutcome(Activity span, BundleAnswer outcome)
    {
        if (outcome.Results is [{ Status: not ExecutionStatus.Done and var status }, ..])
            span.SetStatus(ActivityStatusCode.Error).SetTag(PbftTelemetry.ErrorType, $"{status}");
        return span.SetTag(PbftTelemetry.Sequence, outcome.Sequence.Value);
    }

    public static void OnCancelled(PendingCall call)
    {
        if (call.Activity is { } span)
            Spans.End(span.SetTag(PbftTelemetry.Outcome, "cancelled"));
    }

    /// <summary>
    /// Ends the span of a failed call. A call that was not sampled gets a span now, at a limited rate, so that errors
    /// appear in traces.
    /// </summary>
    public void OnFailed(PendingCall call, Exception cause, ClientContext client)
    {
        var now = client.Now;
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
            Describe(span, client, call.Operations);
        }

        if (span is not null)
            Spans.End(
                span.SetStatus(ActivityStatusCode.Error, cause.Message)
                    .SetTag(PbftTelemetry.ErrorType, cause.GetType().FullName)
            );
    }

    /// <summary>Names an operation, without the key of the grain or store entry, which may be personal data.</summary>
    /// <param name="operation">Any bytes, because a replica also names the operations of faulty clients.</param>
    /// <param name="services">The names of the cluster's services.</param>
    public static string NameOf(ReadOnlySpan<byte> operation, IReadOnlyList<string> services)
    {
        if (services.Count != 1 && ServiceAddress.Find(operation, services.Count) is null)
            return "unknown";
        var service = services[ServiceAddress.Take(ref operation, services.Count)];
        return service switch
        {
            GrainCall.Service when GrainCall.NameIn(operation, withKey: false) is { Length: <= MaxNameChars } call =>
                call,
            nameof(KeyValueStore) when KeyValueOperation.NameOf(operation) is { } method => $"{service}.{method}",
            _ => service,
        };
    }

    /// <summary>Names a request after its first operation, for a span that is the root because the client has none.</summary>
    public static string? NameOf(Request request, IReadOnlyList<string>? services) =>
        services is not null && request.Operations is [var first, ..] ? NameOf(first.Span, services) : null;

    /// <summary>Names a call's span after its first operation.</summary>
    private static Activity? Describe(Activity? span, ClientContext client, ReadOnlyMemory<byte>[] operations)
    {
        if (span is null)
            return null;
        span.DisplayName = NameOf(operations[0].Span, client.Info.Services);
        if (client.Options.IsInClientGrain)
            span.InGrain(GrainNames.Client);
        return span.SetTag(PbftTelemetry.Operations, operations.Length);
    }
}
