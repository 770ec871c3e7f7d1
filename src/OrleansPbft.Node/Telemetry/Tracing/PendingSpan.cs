namespace OrleansPbft.Node;

/// <summary>The root span of a long operation. It is written when the operation ends.</summary>
/// <param name="cause">Why the operation began; null if that is not known.</param>
/// <param name="links">The traced requests that wait for the operation to end.</param>
internal sealed class PendingSpan(
    ReplicaId replica,
    string name,
    Instant began,
    string? cause,
    List<ActivityLink> links
)
{
    // The most events in one span.
    private const int MaxEvents = 32;

    private readonly List<ActivityEvent> _events = [];

    public Instant Began => began;

    /// <summary>What failed; null if nothing did.</summary>
    public string? Error { get; set; }

    public void Add(string what, Instant at, (string Name, object Value) tag)
    {
        if (_events.Count < MaxEvents)
            _events.Add(new(what, at.ToDateTimeOffset(), new ActivityTagsCollection { [tag.Name] = tag.Value }));
    }

    /// <summary>Writes the span, if anybody records it.</summary>
    public void Write(ActivityContext trace, Instant ended, params ReadOnlySpan<(string Name, object? Value)> tags)
    {
        var span = Spans.Begin(
            PbftTelemetry.SourceOf(replica),
            name,
            ActivityKind.Internal,
            trace,
            began.ToDateTimeOffset(),
            links.Count > 0 ? links : null
        );
        if (span is null)
            return;
        span.InGrain(GrainNames.Replica).SetTag(PbftTelemetry.Replica, replica.Index);
        if (cause is not null)
            span.SetTag(PbftTelemetry.Cause, cause);
        foreach (var (key, value) in tags)
            span.SetTag(key, value);
        foreach (var happened in _events)
            span.AddEvent(happened);
        if (Error is not null)
            span.SetStatus(ActivityStatusCode.Error, Error).SetTag(PbftTelemetry.ErrorType, Error);
        Spans.End(span, ended.ToDateTimeOffset());
    }
}
