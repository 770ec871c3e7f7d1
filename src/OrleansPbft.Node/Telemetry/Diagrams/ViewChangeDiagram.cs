namespace OrleansPbft.Node;

/// <summary>Draws the message sequence diagram of a view change (section 4.4 of the PBFT paper).</summary>
internal static class ViewChangeDiagram
{
    /// <summary>Draws the change to one view from the send and arrival times that each replica recorded.</summary>
    /// <param name="timelines">
    /// Indexed by replica. An entry is null if that replica is in another process, or has no record of the view change.
    /// </param>
    public static Diagram Draw(DiagramScope scope, View view, ViewTimeline?[] timelines)
    {
        var known = timelines.OfType<ViewTimeline>().ToArray();
        scope = scope.EndWith(scope.Cluster.Quorum, known.Select(static timeline => timeline.EnteredAt));
        var primary = scope.Cluster.PrimaryOf(view).Index;
        var title = TitleOf(scope, view, known);
        var finished = known.Count(static timeline => timeline.EnteredAt != 0);
        var head = scope.BeginTrace(TraceDocument.ViewChangeKind, $"v{view.Number}", title, finished);
        var diagram = new Diagram(scope, head with { View = view.Number, Primary = primary });
        var enteredAt = known.Aggregate(0L, static (first, timeline) =>
            DiagramScope.Earlier(first, timeline.EnteredAt)
        );
        for (var from = 0; from < timelines.Length; from++)
        {
            var own = timelines[from];
            var content = own?.ViewChanges.Own.Content ?? 0;
            if (content == 0)
                content = DiagramScope.MostCommon(
                    known
                        .Select(timeline => timeline.ViewChanges.Peers[from])
                        .Where(static message => message.At != 0)
                        .Select(static message => message.Content)
                );
            for (var to = 0; to < timelines.Length; to++)
            {
                if (to == from)
                    continue;
                diagram.Arrows.AddBetween("suspect", from, to, own?.Suspects, timelines[to]?.Suspects);
                diagram.Arrows.AddBetween(
                    "view-change",
                    from,
                    to,
                    own?.ViewChanges,
                    timelines[to]?.ViewChanges,
                    dueAt: enteredAt,
                    findLie: FindLie
                );
                if (from == primary)
                    AddNewView(diagram.Arrows, from, to, timelines, note: null);
            }

            if (own is null)
                continue;
            diagram.AddPhase(from, "suspect", own.Suspicion.At, own.StartedAt);
            diagram.AddPhase(from, "change", own.StartedAt, own.EnteredAt);

            string? FindLie(ReceivedMessage arrival) =>
                arrival.Contradicts || (content != 0 && arrival.Content != content)
                    ? "tells others something different"
                    : null;
        }

        return diagram;
    }

    /// <summary>Adds the arrow of the NEW-VIEW from the primary to one replica.</summary>
    /// <param name="note">
    /// The text to show on the arrow if the message arrived directly from the primary; null for no text.
    /// </param>
    public static void AddNewView(ArrowBuilder arrows, int primary, int to, ViewTimeline?[] timelines, string? note)
    {
        var (own, other) = (timelines[primary]?.NewViews, timelines[to]?.NewViews);
        if (
            note is not null
            && own is not null
            && other?.Peers[primary] is { At: not 0 } arrival
            && arrival.From == primary
            && arrival.At <= arrows.Scope.LateAfter
        )
        {
            arrows.Add("new-view", primary, to, own.Own.At, arrival.At, note: note);
        }
        else
        {
            arrows.AddBetween("new-view", primary, to, own, other);
        }
    }

    private static string TitleOf(DiagramScope scope, View view, ViewTimeline[] known)
    {
        var cluster = scope.Cluster;
        if (known.All(static timeline => timeline.StartedAt == 0))
            return $"view {view.Number - 1} suspected, but not left so far";
        var suspicions = known
            .Where(timeline => scope.InTime(timeline.Suspicion.At) != 0)
            .Select(static timeline => (timeline.Suspicion.View, timeline.Suspicion.Cause))
            .ToList();

        // Evidence outweighs a majority, to which a primary that was caught may only seem to resign.
        var proven = suspicions.FindAll(static suspicion => suspicion.Cause == SuspicionCause.Equivocation);
        var (suspected, cause) = DiagramScope.MostCommon(proven is [] ? suspicions : proven);
        var oldPrimary = $"replica {cluster.PrimaryOf(new(suspected)).Index}";
        var why = cause == SuspicionCause.None ? "" : $": {EventFormatter.Say(cause, oldPrimary)}";
        return $"change to view {view.Number}, led by replica {cluster.PrimaryOf(view).Index}{why}";
    }
}
