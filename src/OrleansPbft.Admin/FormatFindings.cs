namespace OrleansPbft.Admin;

/// <summary>The <see cref="Doctor"/>'s finding that the cluster has an older format version than a silo's build.</summary>
/// <finding codes="format-version">A silo's build has a newer <c>FormatVersion</c> than the cluster.</finding>
internal static class FormatFindings
{
    private const string Manual = "See 'pbft docs upgrades upgrade-orleanspbft'.";

    public static IEnumerable<Finding> Of(StatusDocument status)
    {
        // A replica that is still in an earlier epoch may not know that the version was raised.
        var upgraded = status.Replicas.FirstOrDefault(replica =>
            replica.Epoch >= status.Epoch && replica.NewestFormatVersion > replica.FormatVersion
        );
        if (upgraded?.FormatVersion is not { } version)
            yield break;
        yield return new(
            "format-version",
            null,
            $"The cluster has FormatVersion {version}, but the build of replica {upgraded.Id} has version {upgraded.NewestFormatVersion}. "
                + "The features and corrections that need a newer version are off.",
            upgraded.Member is null // only a local cluster has no members
                ? $"Remove the setting Pbft:FormatVersion, and restart the silo. There is no way back, so copy its JournalDirectory while it is stopped. {Manual}"
                : $"{DescribePreparation(status, version)} a backup, because there is no way back. One member runs "
                    + $"'pbft members propose --option FormatVersion={version + 1}', and a quorum approves that with 'pbft members approve'. {Manual}"
        );
    }

    /// <summary>Says what must happen before the version can be raised, which needs the new build at all silos.</summary>
    private static string DescribePreparation(StatusDocument status, int version)
    {
        var answering = status
            .Replicas.Where(static replica =>
                replica.State is not (ReplicaStatusDocument.Silent or FederationStatus.Unreachable)
            )
            .ToArray();
        var older = answering
            .Where(replica => (replica.NewestFormatVersion ?? 1) <= version)
            .Select(static replica => replica.Id)
            .ToArray();
        var unknown = Enumerable.Range(0, status.N).Except(answering.Select(static replica => replica.Id)).ToArray();
        if (older.Length + unknown.Length == 0)
            return "All silos have the new version. Make";
        return "The version can be raised only when all silos have it. "
            + (older.Length > 0 ? $"Install the new release at {Name(older)}, one silo at a time. " : "")
            + (unknown.Length > 0 ? $"Check the release of {Name(unknown)}, for which there is no report here. " : "")
            + "Then make";

        static string Name(int[] ids) => $"{(ids.Length == 1 ? "replica" : "replicas")} {string.Join(", ", ids)}";
    }
}
