namespace OrleansPbft.Node;

/// <summary>Builds a message sequence diagram. Times are in microseconds since 1970.</summary>
/// <param name="head">What the diagram is about, from <see cref="DiagramScope.BeginTrace"/>.</param>
internal sealed class Diagram(DiagramScope scope, TraceDocument head)
{
    // A diagram shows only the newest events.
    private const int MaxEvents = 64;

    private readonly List<(int Replica, string Phase, long Began, long Ended)> _phases = [];

    public ArrowBuilder Arrows { get; } = new(scope);

    /// <summary>Adds a phase of a replica. Adds nothing if the phase did not begin.</summary>
    public void AddPhase(int replica, string phase, long began, long ended)
    {
        ended = scope.InTime(ended);
        if (scope.InTime(began) != 0)
            _phases.Add((replica, phase, ended == 0 ? began : Math.Min(began, ended), ended));
    }

    /// <summary>Creates the document, with the events that happened during the diagram.</summary>
    public TraceDocument ToDocument(ReadOnlySpan<RecordedEvent> events)
    {
        var (start, end) = Span();
        return head with
        {
            Start = new Instant(start).ToDateTimeOffset().UtcDateTime,
            DurationUs = DurationOf(start, end),
            LateAfterUs = scope.EndedAt == 0 ? null : scope.LateAfter - start,
            Messages = TraceMerge.InOrder(Arrows.All.Select(arrow => Describe(arrow, start))),
            Phases =
            [
                .. _phases
                    .OrderBy(static phase => phase.Replica)
                    .ThenBy(static phase => phase.Began)
                    .Select(phase => Describe(phase, start)),
            ],
            Events = [.. EventsIn(events, start, end).TakeLast(MaxEvents)],
        };
    }

    public TraceSummaryDocument ToSummary()
    {
        var (start, end) = Span();
        return new(
            head.Id,
            head.Kind,
            Start: new Instant(start).ToDateTimeOffset().UtcDateTime,
            DurationUs: DurationOf(start, end),
            head.View,
            head.Sequence,
            Anomalies: Arrows.All.Count(static arrow =>
                arrow.Mark is TraceMessageDocument.Missing or TraceMessageDocument.Lying
            ),
            head.Complete,
            head.Title,
            head.Requests,
            head.Client,
            head.Operation,
            HasLies: Arrows.All.Any(static arrow => arrow.Mark == TraceMessageDocument.Lying)
        );
    }

    private long DurationOf(long start, long last) =>
        (scope.EndedAt == 0 ? last : Math.Max(start, scope.EndedAt)) - start;

    private (long Start, long End) Span()
    {
        var (start, end) = (long.MaxValue, 0L);
        foreach (var arrow in Arrows.All)
            Include(arrow.Sent, arrow.Arrived);
        foreach (var phase in _phases)
            Include(phase.Began, phase.Ended);
        return end == 0 ? (scope.Now, scope.Now) : (start, end);

        void Include(long first, long other)
        {
            foreach (var time in (ReadOnlySpan<long>)[first, other])
            {
                if (time != 0)
                    (start, end) = (Math.Min(start, time), Math.Max(end, time));
            }
        }
    }

    private List<TraceEventDocument> EventsIn(ReadOnlySpan<RecordedEvent> events, long start, long end)
    {
        var found = new List<TraceEventDocument>();
        foreach (var what in events)
        {
            if ((what.At >= start && what.At <= end) || IsAboutThis(what))
                found.Add(new(what.Replica, AtUs: what.At - start, Text: EventFormatter.Say(what)));
        }

        return found;
    }

    /// <summary>True for the events that belong to this diagram even if they were recorded after its end.</summary>
    private bool IsAboutThis(in RecordedEvent what) =>
        what.Kind switch
        {
            EventKind.Accused => head.Sequence != 0 && what.Sequence == head.Sequence,
            EventKind.NotAgreed
            or EventKind.NotFinished
            or EventKind.OutcomesDiffer
            or EventKind.Outvoted
            or EventKind.CallAbandoned => head.Kind == TraceDocument.RequestKind && what.Sequence == head.Sequence,
            EventKind.ViewEntered or EventKind.Rotated => head.Kind == TraceDocument.ViewChangeKind
                && what.View == head.View
                && what.At <= scope.LateAfter,
            EventKind.CheckpointStable => head.Kind == TraceDocument.CheckpointKind
                && what.Sequence == head.Sequence
                && what.At <= scope.LateAfter,
            _ => false,
        };

    private static TraceMessageDocument Describe(in Arrow arrow, long start) =>
        new(
            arrow.Kind,
            arrow.From,
            arrow.To,
            SentUs: arrow.Sent == 0 ? null : arrow.Sent - start,
            ArrivedUs: arrow.Arrived == 0 ? null : arrow.Arrived - start,
            arrow.Mark,
            arrow.Note
        );

    private static TracePhaseDocument Describe((int Replica, string Phase, long Began, long Ended) phase, long start) =>
        new(
            phase.Replica,
            phase.Phase,
            BeganUs: phase.Began - start,
            EndedUs: phase.Ended == 0 ? null : phase.Ended - start
        );
}
