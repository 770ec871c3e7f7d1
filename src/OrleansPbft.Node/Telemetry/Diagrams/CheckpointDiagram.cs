namespace OrleansPbft.Node;

/// <summary>Draws the message sequence diagram of a checkpoint (section 4.3 of the PBFT paper).</summary>
internal static class CheckpointDiagram
{
    /// <summary>Draws the checkpoint at one sequence number from the send and arrival times that each replica recorded.</summary>
    /// <param name="timelines">
    /// Indexed by replica. An entry is null if that replica is in another process, or has no record of the checkpoint.
    /// </param>
    public static Diagram Draw(DiagramScope scope, long sequence, CheckpointTimeline?[] timelines)
    {
        var known = timelines.OfType<CheckpointTimeline>().ToArray();
        scope = scope.EndWith(scope.Cluster.Quorum, known.Select(static timeline => timeline.StableAt));
        var agreed = DiagramScope.MostCommon(
            known.Where(static timeline => timeline.StableAt != 0).Select(static timeline => timeline.StableDigest)
        );
        if (agreed == 0)
            agreed = DiagramScope.MostCommon(
                known
                    .Where(static timeline => timeline.Checkpoints.Own.At != 0)
                    .Select(static timeline => timeline.Checkpoints.Own.Content)
            );
        var stableAt = known.Aggregate(0L, static (first, timeline) => DiagramScope.Earlier(first, timeline.StableAt));
        var title = $"checkpoint at n {sequence}";
        var finished = known.Count(static timeline => timeline.StableAt != 0);
        var head = scope.BeginTrace(TraceDocument.CheckpointKind, $"c{sequence}", title, finished);
        var diagram = new Diagram(scope, head with { Sequence = sequence, Digest = DigestStart.Show(agreed) });
        for (var from = 0; from < timelines.Length; from++)
        {
            for (var to = 0; to < timelines.Length; to++)
            {
                if (to != from)
                    diagram.Arrows.AddBetween(
                        "checkpoint",
                        from,
                        to,
                        timelines[from]?.Checkpoints,
                        timelines[to]?.Checkpoints,
                        dueAt: stableAt,
                        findLie: FindLie
                    );
            }

            if (timelines[from] is { } own)
                diagram.AddPhase(from, "stabilise", own.TakenAt, own.StableAt);
        }

        return diagram;

        string? FindLie(ReceivedMessage arrival) =>
            arrival.Contradicts ? "gave two digests of its state"
            : agreed != 0 && arrival.Content != agreed ? "a different digest of the state than the others"
            : null;
    }
}
