namespace OrleansPbft.Admin;

/// <summary>
/// Joins the reports of several silos about one trace. No silo is trusted, so every message names the replicas that
/// reported it.
/// </summary>
/// <remarks>
/// The sender's silo reports when a message was sent, and the receiver's silo reports when it arrived. Each uses
/// its own clock, so the times may be inconsistent.
/// </remarks>
internal static class TraceMerge
{
    /// <summary>Joins the reports. A single report stays as it is.</summary>
    /// <param name="reports">The report of each silo. There is at least one, and all have the same id.</param>
    /// <param name="now">The current time. A message that was sent a moment ago may still be on its way.</param>
    public static TraceDocument Join(IReadOnlyList<TraceDocument> reports, DateTimeOffset now)
    {
        if (reports.Count == 1)
            return reports[0];
        var start = reports.Min(static report => report.Start);
        var decisive = FindDecisive(reports, start);
        var lateAfter = decisive is null ? null : OffsetOf(decisive, start) + decisive.LateAfterUs;
        var isLate = reports.ToLookup(report => OffsetOf(report, start) > lateAfter);
        reports = [.. isLate[false]];
        var latest = reports.MaxBy(static report => report.View)!;
        var hosted = reports.SelectMany(static report => report.Hosted).Distinct().Order().ToArray();
        var messages = reports
            .SelectMany(report =>
                report.Messages.Select(message => (Report: report, Message: Shift(message, OffsetOf(report, start))))
            )
            .Where(item => !(item.Message.SentUs > lateAfter || item.Message.ArrivedUs > lateAfter))
            .GroupBy(static item => (item.Message.Kind, item.Message.From, item.Message.To))
            .Select(group => Join([.. group], hosted, (now.UtcDateTime - start).TotalMicroseconds));
        return latest with
        {
            Title = FindDisagreement(reports) is { } disagreement ? $"{latest.Title}; {disagreement}" : latest.Title,
            Start = start,
            DurationUs = (decisive is null ? reports : [decisive]).Max(report =>
                OffsetOf(report, start) + report.DurationUs
            ),
            LateAfterUs = lateAfter,
            Hosted = hosted,
            Complete =
                reports
                    .Where(static report => report.Complete)
                    .SelectMany(static report => report.Hosted)
                    .Distinct()
                    .Count() >= Math.Min(latest.Quorum, hosted.Length),
            TraceId = reports.Select(static report => report.TraceId).FirstOrDefault(static id => id is not null),
            Messages = InOrder(messages),
            Phases =
            [
                .. reports
                    .SelectMany(report => report.Phases.Select(phase => Shift(phase, OffsetOf(report, start))))
                    .Where(phase => !(phase.BeganUs > lateAfter))
                    .Select(phase => phase.EndedUs > lateAfter ? phase with { EndedUs = null } : phase)
                    .OrderBy(static phase => phase.Replica)
                    .ThenBy(static phase => phase.BeganUs),
            ],
            Events =
            [
                .. reports
                    .SelectMany(report =>
                        report.Events.Select(what => what with { AtUs = what.AtUs + OffsetOf(report, start) })
                    )
                    .Concat(
                        from report in isLate[true]
                        from replica in report.Hosted
                        select new TraceEventDocument(
                            replica,
                            AtUs: OffsetOf(report, start),
                            Text: "begins late, or its clock is ahead, so its report is left out"
                        )
                    )
                    .OrderBy(static traceEvent => traceEvent.AtUs),
            ],
        };
    }

    /// <summary>Sorts messages as a trace lists them.</summary>
    public static TraceMessageDocument[] InOrder(IEnumerable<TraceMessageDocument> messages) =>
        [
            .. messages
                .OrderBy(static message => message.SentUs ?? message.ArrivedUs ?? long.MaxValue)
                .ThenBy(static message => message.ArrivedUs ?? long.MaxValue)
                .ThenBy(static message => message.Kind, StringComparer.Ordinal)
                .ThenBy(static message => message.From)
                .ThenBy(static message => message.To),
        ];

    /// <summary>Finds the report whose end is that of the whole trace; null if too few have ended.</summary>
    private static TraceDocument? FindDecisive(IReadOnlyList<TraceDocument> reports, DateTime start)
    {
        var needed = reports[0].Kind == TraceDocument.RequestKind ? reports[0].Tolerated + 1 : reports[0].Quorum;
        return reports
            .Where(static report => report.LateAfterUs >= 0)
            .OrderBy(report => OffsetOf(report, start) + report.DurationUs)
            .ElementAtOrDefault(Math.Min(needed, reports.Count) - 1);
    }

    private static TraceMessageDocument Join(
        (TraceDocument Report, TraceMessageDocument Message)[] reports,
        int[] hosted,
        double nowUs
    )
    {
        var first = reports[0].Message;
        var sent = reports.FirstOrDefault(item => item.Report.Hosted.Contains(first.From)).Message?.SentUs;
        var arrived = reports.FirstOrDefault(item => item.Report.Hosted.Contains(first.To)).Message?.ArrivedUs;
        var worst = reports
            .Select(static item => item.Message)
            .FirstOrDefault(static message => message.Mark is not null and not TraceMessageDocument.Unseen);
        var isSeen = IsKnown(first.From) && IsKnown(first.To);
        var (mark, note) =
            worst is not null ? (worst.Mark, worst.Note)
            : !isSeen ? (TraceMessageDocument.Unseen, first.Note)
            : first.To == TraceMessageDocument.Client || first.From == TraceMessageDocument.Client ? (null, first.Note)
            : arrived is null && nowUs - sent <= TraceMessageDocument.GraceUs ? (null, first.Note)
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
                    .SelectMany(item =>
                        item.Report.Hosted.Where(replica => replica == first.From || replica == first.To)
                    )
                    .Distinct()
                    .Order(),
            ],
        };

        bool IsKnown(int end) => end == TraceMessageDocument.Client || hosted.Contains(end);
    }

    private static string? FindDisagreement(IReadOnlyList<TraceDocument> reports)
    {
        var digests = reports
            .Where(static report => report.Digest is not null)
            .GroupBy(static report => report.Digest!, StringComparer.Ordinal)
            .ToArray();
        return digests.Length < 2
            ? null
            : "the silos disagree on its digest: "
                + string.Join(
                    ", ",
                    digests.Select(static group =>
                        $"{group.Key} says {string.Join(" and ", group.SelectMany(static report => report.Hosted).Order().Select(static replica => $"replica {replica}"))}"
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
