namespace OrleansPbft.Admin;

/// <summary>Reports what the grains have left undone: scheduled work, outbox requests, and grains that an index lacks.</summary>
internal static class BacklogFindings
{
    /// <summary>The age from which waiting work needs an operator's attention.</summary>
    public const double WarningSeconds = 60;

    /// <summary>Makes a finding for each kind of work that has waited at least this long, and for unindexed grains.</summary>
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

        if (FindMedian(status, static health => health.UnindexedGrains, static count => count) is > 0 and var unindexed)
        {
            yield return new(
                "grains-unindexed",
                null,
                $"Grains that an index lacks, because its getter has failed: {unindexed}. Calls that change them may fail.",
                "'pbft grains indexes TYPE' names the index, and 'pbft grains find TYPE INDEX --unindexed' lists the grains. Repair or delete them, or correct the getter in an upgrade."
            );
        }
    }

    private static WaitingWorkDocument? FindMedian(
        StatusDocument status,
        Func<ReplicaHealthDocument, WaitingWorkDocument?> read
    ) => FindMedian(status, read, static work => work?.AgeSeconds);

    /// <summary>Takes the median, so that neither a lying nor a lagging replica determines the finding.</summary>
    private static T? FindMedian<T>(StatusDocument status, Func<ReplicaHealthDocument, T> read, Func<T, double?> sizeOf)
    {
        var reports = status
            .Replicas.Select(static replica => replica.Health)
            .OfType<ReplicaHealthDocument>()
            .Select(read)
            .OrderBy(sizeOf)
            .ToArray();
        return reports.ElementAtOrDefault(reports.Length / 2);
    }

    private static string Describe(WaitingWorkDocument work) =>
        Doctor.Duration(work.AgeSeconds) + (work.Name is null ? "" : $": {work.Name}");
}
