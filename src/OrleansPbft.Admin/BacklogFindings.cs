namespace OrleansPbft.Admin;

/// <summary>Reports the grains' backlogs: scheduled work, outbox requests, index fills and migrations.</summary>
/// <finding codes="member-quota">A member has used 80 % of its share of the quota.</finding>
/// <finding codes="call-ids">
/// At their recent rate, call ids will fill the quota, or in a federation a member's share.
/// </finding>
/// <finding codes="call-ids-of-client">
/// A client without a name or an entry in the access list has used half of its space for call ids.
/// </finding>
/// <finding codes="grains-unindexed">An index lacks grains, because its getter or their migration has failed.</finding>
/// <finding codes="work-held">Scheduled work has waited a minute for an index, a migration or another build.</finding>
/// <finding codes="grains-unmigrated">A migration or the purge of retired values has failed for some grains.</finding>
/// <finding codes="work-failed stream-gaps">
/// One-way calls or stream items have failed, or a subscription has missed items.
/// </finding>
/// <finding codes="work-retried">A reminder, a callback, a scan or postponed work has failed, and is tried again.</finding>
/// <finding codes="work-late outbox-late">Scheduled work or an outbox request has waited for a minute.</finding>
internal static class BacklogFindings
{
    /// <summary>The age from which waiting work needs an operator's attention.</summary>
    public const double WarningSeconds = 60;

    private const double MiB = 1 << 20;

    /// <summary>Makes a finding for each kind of work that has waited at least this long, for unindexed and unmigrated grains, and for call ids.</summary>
    public static IEnumerable<Finding> Of(StatusDocument status, double minSeconds = WarningSeconds)
    {
        var held = FindMedian(status, static health => health.OldestHeld);
        if (held?.AgeSeconds >= minSeconds)
        {
            yield return new(
                "work-held",
                null,
                $"Scheduled work has been held for {Describe(held)}.",
                "The work runs in order when that cause is gone. A fill or a migration ends by itself unless it fails. Work that the build cannot read needs an upgrade (see 'pbft docs grain-calls held-work')."
            );
        }

        if (
            FindMedian(status, static health => health.OldestWork) is { } work
            && work.AgeSeconds >= minSeconds
            && (held is null || work.AgeSeconds > held.AgeSeconds + WarningSeconds) // held work is old too
        )
        {
            yield return new(
                "work-late",
                null,
                $"The oldest scheduled work has waited for {Describe(work)}.",
                "If that work keeps failing, 'pbft grains failed list' says why. Otherwise the grains queue work faster than the cluster runs it (see 'pbft docs health waiting-work')."
            );
        }

        if (FindMedian(status, static health => health.RetriedWork, static name => name?.Length) is { } retried)
        {
            yield return new(
                "work-retried",
                null,
                $"Scheduled work has failed, and is tried again. {retried}",
                "'pbft grains failed list' shows all such work. Remove the cause, and run 'pbft grains failed retry --all' to skip the pause (see 'pbft docs health failed-work')."
            );
        }

        if (FindMedian(status, static health => health.FailedWork, static count => count) is > 0 and var kept)
        {
            yield return new(
                "work-failed",
                null,
                $"One-way calls and stream items that have failed, and are kept: {kept}.",
                "'pbft grains failed list' shows them with their errors. Remove the cause, and run 'pbft grains failed retry --all' (see 'pbft docs health failed-work')."
            );
        }

        if (FindMedian(status, static health => health.StreamGaps, static count => count) is > 0 and var gaps)
        {
            yield return new(
                "stream-gaps",
                null,
                $"Subscriptions that have missed items, because there was no room to keep those: {gaps}.",
                "'pbft grains failed list' shows the gaps. Make up for the items, and run 'pbft grains failed discard' (see 'pbft docs health failed-work')."
            );
        }

        if (FindMedian(status, static health => health.OldestRequest) is { } sent && sent.AgeSeconds >= minSeconds)
        {
            yield return new(
                "outbox-late",
                null,
                $"The oldest request of the outbox has waited for {Describe(sent)}.",
                "The addressed member's operator sees why with 'pbft grains outbox list', and can end requests with 'pbft grains outbox end'. After a restore, a local cluster waits for 'pbft grains outbox release'."
            );
        }

        if (FindMedian(status, static health => health.UnindexedGrains, static count => count) is > 0 and var unindexed)
        {
            yield return new(
                "grains-unindexed",
                null,
                $"Grains that an index lacks, because its getter or their migration has failed: {unindexed}. Queries of that index fail, and calls that change those grains may fail.",
                "'pbft grains indexes TYPE' names the index, and 'pbft grains find TYPE INDEX --unindexed' lists the grains. Repair or delete them, or correct the code in an upgrade."
            );
        }

        if (FindMedian(status, static health => health.UnmigratedGrains, static count => count) is > 0 and var failed)
        {
            yield return new(
                "grains-unmigrated",
                null,
                $"Grains whose migration or purge has failed: {failed}. They keep their values, and refuse calls until they are migrated.",
                "'pbft grains migration TYPE' lists the grains and their errors. Correct the migration in an upgrade (see 'pbft docs migrations')."
            );
        }

        foreach (var finding in OfMembers(status).Concat(OfCallIds(status)))
            yield return finding;
    }

    /// <summary>Names the members that are about to use up their shares of the quota.</summary>
    private static IEnumerable<Finding> OfMembers(StatusDocument status) =>
        FindMedian(
            status,
            static health => health.Storage,
            static state => state?.MemberBytes?.Values.DefaultIfEmpty().Max()
        )
            is { MemberBytes: { } members, MemberLimitBytes: { } limit }
            ? from member in members
            where member.Value >= limit * Doctor.QuotaWarning && IClientList.IsName(member.Key)
            select new Finding(
                "member-quota",
                null,
                FormattableString.Invariant(
                    $"The member {member.Key} has added {member.Value / MiB:0.##} of its {limit / MiB:0.##} MiB to the state. "
                )
                    + (
                        member.Value >= limit
                            ? "Most of its writes are refused."
                            : "At that limit, most of its writes will be refused."
                    ),
                "To find the key that grows, look at the callers in the dashboard's ledger. That member can revoke the key, and call a grain method with [AllowWhenFull] that frees space. Or make sure that each disk has room, and raise MaxStateMiB or MaxMemberMiB (see 'pbft docs storage')."
            )
            : [];

    /// <summary>Warns before call ids fill the state, or the room of a client without a name.</summary>
    private static IEnumerable<Finding> OfCallIds(StatusDocument status)
    {
        if (
            FindMedian(status, static health => health.Storage, ExcessOf) is { } storage
            && ExcessOf(storage) >= 0
            && storage.CallIdForecastBytes > storage.CallIdBytes
        )
        {
            yield return new(
                "call-ids",
                null,
                $"At their recent rate, call ids will grow from {storage.CallIdBytes >> 20} to {storage.CallIdForecastBytes >> 20} MiB, and fill "
                    + (
                        storage.MemberLimitBytes is { } share
                            ? $"a member's share of {share >> 20} MiB."
                            : $"the state's quota of {storage.QuotaBytes >> 20} MiB."
                    ),
                "Lower CallIdRetentionSeconds now, because stored ids keep their expiry. That does not help with signed calls, whose ids always stay for 24 hours. Or make sure that each disk has room, and raise MaxStateMiB (see 'pbft docs sizing call-ids')."
            );
        }

        if (
            ClientId.TryParse(
                FindMedian(status, static health => health.Storage?.ClientNearCallIdLimit, static id => id?.Length),
                out var client
            )
        )
        {
            yield return new(
                "call-ids-of-client",
                null,
                $"The client {client} has no name, and has used more than half of its room for call ids. Once that is full, its calls with ids are refused.",
                "If that client is yours, give it a name with 'pbft grains roles set'. That lifts its limit."
            );
        }

        // In a federation, this assumes that the further ids are those of the largest member.
        static double? ExcessOf(StateStorageDocument? state) =>
            (double?)state?.CallIdForecastBytes
            - state?.CallIdBytes
            + (
                (state?.MemberBytes?.Values.DefaultIfEmpty().Max() - state?.MemberLimitBytes)
                ?? (state?.SizeBytes - state?.QuotaBytes)
            );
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
