namespace OrleansPbft.Admin;

/// <summary>Says how long the grains' oldest scheduled work and their oldest outbox request have waited.</summary>
internal static class BacklogFindings
{
    /// <summary>The age from which waiting work needs an operator's attention.</summary>
    public const double WarningSeconds = 60;

    /// <summary>Makes a finding for each of the two kinds of work that has waited at least this long.</summary>
    public static IEnumerable<Finding> Of(StatusDocument status, double minSeconds = WarningSeconds)
    {
        if (FindMedian(status, static health => health.OldestWork) is { } work && work.AgeSeconds >= minSeconds)
        {
            yield return new(
                "work-late",
                null,
                $"The oldest scheduled work has waited for {Describe(work)}.",
                "If that work keeps failing, the silos' logs say why. Otherwise the grains queue work faster than the cluster runs it (docs/guides/health.md#waiting-work)."
            );
        }

        if (FindMedian(status, static health => health.OldestRequest) is { } sent && sent.AgeSeconds >= minSeconds)
        {
            yield return new(
                "outbox-late",
                null,
                $"The oldest request of the outbox has waited for {Describe(sent)}.",
                "The addressed member's operator sees why with 'pbft grains outbox list', and can end requests with 'pbft grains outbox end'."
            );
        }
    }

    /// <summary>Takes the median, so that neither a lying nor a lagging replica determines the age.</summary>
    private static WaitingWorkDocument? FindMedian(
        StatusDocument status,
        Func<ReplicaHealthDocument, WaitingWorkDocument?> read
    )
    {
        var reports = status
            .Replicas.Select(static replica => replica.Health)
            .OfType<ReplicaHealthDocument>()
            .Select(read)
            .OrderBy(static report => report?.AgeSeconds)
            .ToArray();
        return reports.ElementAtOrDefault(reports.Length / 2);
    }

    private static string Describe(WaitingWorkDocument work) =>
        Doctor.Duration(work.AgeSeconds) + (work.Name is null ? "" : $": {work.Name}");
}
