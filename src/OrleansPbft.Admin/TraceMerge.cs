namespace OrleansPbft.Admin;

/// <summary>
/// Joins the reports of several silos about one trace. None of them is trusted, so every message names the replicas
/// that reported it.
/// </summary>
/// <remarks>
/// The silo of the sender says when a message was sent, and the silo of the receiver says when it arrived. Each uses
/// its own clock, so the times may not fit together.
/// </remarks>
internal static class TraceMerge
{
    /// <summary>Joins the reports. A single report stays as it is.</summary>
    /// <param name="reports">The report of each silo. There is at least one, and all have the same id.</param>
    public static TraceDocument Join(IReadOnlyList<TraceDocument> reports)
    {
        if (reports.Count == 1)
            return reports[0];
        var start = reports.Min(static one => one.Start);
        var latest = reports.MaxBy(static one => one.View)!;
        var hosted = reports.SelectMany(static one => one.Hosted).Distinct().Order().ToArray();
        var messages = reports
            .SelectMany(one =>
                one.Messages.Select(message => (Report: one, Message: Shift(message, OffsetOf(one, start))))
            )
            .GroupBy(static one => (one.Message.Kind, one.Message.From, one.Message.To))
            .Select(group => Join([.. group], hosted))
            .OrderBy(static one => one.SentUs ?? one.ArrivedUs ?? long.MaxValue)
            .ThenBy(static one => one.ArrivedUs ?? long.MaxValue)
            .ThenBy(static one => one.Kind, StringComparer.Ordinal)
            .ThenBy(static one => one.From)
            .ThenBy(static one => one.To);
        return latest with
        {
            Title = FindDisagreement(reports) is { } disagreement ? $"{latest.Title}; {disagreement}" : latest.Title,
            Start = start,
            DurationUs = reports.Max(one => OffsetOf(one, start) + one.DurationUs),
            Hosted = hosted,
            Complete =
                reports.Where(static one => one.Complete).SelectMany(static one => one.Hosted).Distinct().Count()
                >= Math.Min(latest.Quorum, hosted.Length),
            TraceId = reports.Select(static one => one.TraceId).FirstOrDefault(static id => id is not null),
            Messages = [.. messages],
            Phases =
            [
                .. reports
                    .SelectMany(one => one.Phases.Select(phase => Shift(phase, OffsetOf(one, start))))
                    .OrderBy(static one => one.Replica)
                    .ThenBy(static one => one.BeganUs),
            ],
            Events =
            [
                .. reports
                    .SelectMany(one => one.Events.Select(what => what with { AtUs = what.AtUs + OffsetOf(one, start) }))
                    .OrderBy(static one => one.AtUs),
            ],
        };
    }

    private static TraceMessageDocument Join(
        (TraceDocument Report, TraceMessageDocument Message)[] reports,
        int[] hosted
    )
    {
        var first = reports[0].Message;
        var sent = reports.FirstOrDefault(one => one.Report.Hosted.Contains(first.From)).Message?.SentUs;
        var arrived = reports.FirstOrDefault(one => one.Report.Hosted.Contains(first.To)).Message?.ArrivedUs;
        var worst = reports
            .Select(static one => one.Message)
            .FirstOrDefault(static one => one.Mark is not null and not TraceMessageDocument.Unseen);
        var isSeen = IsKnown(first.From) && IsKnown(first.To);
        var (mark, note) =
            worst is not null ? (worst.Mark, worst.Note)
            : !isSeen ? (TraceMessageDocument.Unseen, first.Note)
            : first.To == TraceMessageDocument.Client || first.From == TraceMessageDocument.Client ? (null, first.Note)
            : arrived is null ? (TraceMessageDocument.Missing, $"replica {first.To} does not report it")
            : sent is null ? (null, $"replica {first.From} does not report it")
            : ((string?)null, first.Note);
        return first with
        {
            SentUs = sent,
            ArrivedUs = arrived,
            Mark = mark,
            Note = note,
            ToldBy =
            [
                .. reports
                    .SelectMany(one => one.Report.Hosted.Where(replica => replica == first.From || replica == first.To))
                    .Distinct()
                    .Order(),
            ],
        };

        bool IsKnown(int end) => end == TraceMessageDocument.Client || hosted.Contains(end);
    }

    private static string? FindDisagreement(IReadOnlyList<TraceDocument> reports)
    {
        var digests = reports
            .Where(static one => one.Digest is not null)
            .GroupBy(static one => one.Digest!, StringComparer.Ordinal)
            .ToArray();
        return digests.Length < 2
            ? null
            : "the silos disagree on its digest: "
                + string.Join(
                    ", ",
                    digests.Select(static group =>
                        $"{group.Key} says {string.Join(" and ", group.SelectMany(static one => one.Hosted).Order().Select(static replica => $"replica {replica}"))}"
                    )
                );
    }

    private static long OffsetOf(TraceDocument report, DateTime start) =>
        (report.Start - start).Ticks / TimeSpan.TicksPerMicrosecond;

    private static TraceMessageDocument Shift(TraceMessageDocument message, long offset) =>
        message with
        {
            SentUs = message.SentUs + offset,
            ArrivedUs = message.ArrivedUs + offset,
        };

    private static TracePhaseDocument Shift(TracePhaseDocument phase, long offset) =>
        phase with
        {
            BeganUs = phase.BeganUs + offset,
            EndedUs = phase.EndedUs + offset,
        };
}
