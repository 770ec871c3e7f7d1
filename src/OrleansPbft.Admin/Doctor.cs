using static System.FormattableString;

namespace OrleansPbft.Admin;

/// <summary>Something that needs an operator's attention.</summary>
/// <param name="Code">
/// The machine-readable kind. The comment of the class that reports it explains it for docs/reference/diagnosis.md.
/// </param>
/// <param name="Replica">The replica to look at; null for the whole cluster.</param>
/// <param name="Cause">Describes the problem, and may quote untrusted text from a replica.</param>
internal sealed record Finding(string Code, int? Replica, string Cause, string Remedy)
{
    /// <summary>
    /// True if the cluster is unavailable, or may be. False for a warning about a problem that the cluster tolerates.
    /// </summary>
    public bool IsError { get; init; }
}

/// <summary>
/// Diagnoses problems from the replicas' status reports, and suggests remedies. A faulty replica can cause a false
/// finding.
/// </summary>
/// <finding codes="unavailable">
/// There is no quorum, or it executes nothing. The other findings give the causes.
/// </finding>
/// <finding codes="unknown">Too few replicas answer to tell whether the cluster works.</finding>
/// <finding codes="unreachable halted inactive">
/// A replica does not answer, has halted, or does not run in this epoch.
/// </finding>
/// <finding codes="link">
/// One replica receives nothing from another, or, in the last 20 s, a peer's connection was refused or two silos ran
/// the same member's replica.
/// </finding>
/// <finding codes="silo-client">
/// For 20 s, a silo's own client has not reached a peer, although the link to that peer works. Only members see this
/// finding.
/// </finding>
/// <finding codes="membership-table">
/// A silo cannot read Orleans' membership table, or the table has lost data.
/// </finding>
/// <finding codes="clock">A replica's clock is 5 s away from the median.</finding>
/// <finding codes="agreed-time">The agreed time is more than <c>MaxTimestampSkew</c> ahead of the clocks.</finding>
/// <finding codes="disk-slow">Flushes take more than 100 ms, or one has lasted 5 s.</finding>
/// <finding codes="disk-space">Free disk space is below both 10 % and 10 GiB, or is below 64 MiB.</finding>
/// <finding codes="quota">The state occupies 80 % of its quota.</finding>
/// <finding codes="damaged">A replica has found damage to its state.</finding>
/// <finding codes="program">A member runs a different build from the other members.</finding>
/// <finding codes="diverged">A replica's state differed from its peers' state.</finding>
/// <finding codes="split">No quorum could agree on a checkpoint, and the replica has stopped serving.</finding>
/// <finding codes="history">
/// A replica has executed batches that the others lack. <b>It may hold the only copy of acknowledged writes.</b>
/// </finding>
/// <finding codes="accusation">A replica holds evidence that a peer is faulty.</finding>
/// <finding codes="fault">A fault was injected.</finding>
/// <finding codes="not-ready">A replica lags for another reason.</finding>
internal static class Doctor
{
    private const double SlowFlushSeconds = 0.1;
    public const double QuotaWarning = 0.8;
    public const string Unknown = "unknown";
    private const long MinFreeBytes = 64L << 20; // room for a journal segment, a restart and a state flush
    private const long AmpleFreeBytes = 10L << 30;

    private const string HistoryRemedy =
        "Other members may have lost acknowledged writes, as by starting from old copies of their journals. Stop this replica's silo and keep its journal, "
        + "or the next checkpoint replaces its state. If it has writes that the cluster lacks, the members must decide together whether to recover from it (see 'pbft docs backups').";

    private const string MembershipTableRemedy =
        "Restart no single silo, because it could not join the others again. If the table's store cannot be reached, bring it back. "
        + "If the table was deleted or has lost data, stop all silos of the Orleans cluster, and only then start them. The replicas lose nothing.";

    private const string SplitRemedy =
        "Answers since that checkpoint may be wrong, so tell the clients' owners. Then stop all silos that report this, copy their journals, delete the file "
        + "'states-differ' in each journal, and start them: they execute those calls again. If they split again, see 'pbft docs health a-split'.";

    /// <summary>The fraction of the tolerated clock skew above which a clock is reported: 5 s if 30 s are tolerated.</summary>
    private const double SkewWarning = 1.0 / 6;

    /// <summary>How long a flush of the journal to disk may last before the replica reports that it is not ready.</summary>
    public static readonly TimeSpan HungFlush = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Examines the reports of all replicas. If the status has only one replica's report, the other replicas are judged
    /// by what that replica has observed of them.
    /// </summary>
    /// <returns>The errors followed by the warnings, or an empty list for a healthy cluster.</returns>
    public static List<Finding> Examine(StatusDocument status)
    {
        List<Finding> found =
        [
            .. ExaminePrograms(status),
            .. ExamineHistories(status),
            .. status.Replicas.SelectMany(replica => ExamineReplica(status, replica)),
            .. status.Replicas.SelectMany(replica => ExaminePeers(status, replica)),
        ];
        found =
        [
            .. found.DistinctBy(static finding =>
                (finding.Code, finding.Replica, finding.Code == "link" ? finding.Cause : null)
            ),
        ];
        if (status.FindContradiction() is { } contradiction && !found.Exists(static finding => finding.Code == "split"))
            found.Add(
                new(
                    "diverged",
                    null,
                    contradiction,
                    "Restart no silo before the next checkpoint, which further writes or 'pbft backup' bring about. If a quorum agrees there, the others fetch its state. Otherwise the replicas stop serving. Run this again then."
                )
            );
        if (
            status.FaultTolerance < 0
            || (status.FaultTolerance is null && !status.IsConfirmedWorking)
            || !status.Replicas.Any(static replica => replica.Health?.IsReady == true)
        )
        {
            found.Insert(0, DescribeOutage(status, hasCause: found.Count > 0));
            return [.. found, .. QuarantineFindings.Of(status), .. CallFindings.Of(status)];
        }

        var unexplained = status.Replicas.Where(replica =>
            replica.Health is { IsReady: false }
            && !found.Exists(other => other.Replica == replica.Id)
            && !ExaminePeers(status, replica).Any(static other => other.Code == "link")
        );
        found.AddRange([
            .. unexplained.Select(static replica => new Finding(
                "not-ready",
                replica.Id,
                replica.Health!.Detail,
                "It should catch up by itself. If it does not, read its log, and check whether its machine is overloaded."
            )),
        ]);
        return
        [
            .. found,
            .. QuarantineFindings.Of(status),
            .. CallFindings.Of(status),
            .. BacklogFindings.Of(status),
            .. ThrottleFindings.Of(status),
            .. BatchFindings.Of(status),
            .. FormatFindings.Of(status),
        ];
    }

    /// <summary>Examines the clock, the state, the disk and the membership table of one replica's silo.</summary>
    public static IEnumerable<Finding> ExamineMachine(int replica, ReplicaHealthDocument health)
    {
        if (ExamineClock(replica, health.ClockOffsetSeconds, health) is { } clock)
            yield return clock;
        if (health.MembershipTableProblem is { } problem)
        {
            yield return new(
                "membership-table",
                replica,
                $"The silo of replica {replica} cannot rely on Orleans' membership table. {problem}",
                MembershipTableRemedy
            );
        }

        if (health.ClientProblem is { } unreached)
        {
            yield return new(
                "silo-client",
                replica,
                $"The silo of replica {replica} has links to peers that its own client cannot reach. {unreached} Its HTTP API, outbox, backups and readiness for proposals need f + 1 replicas, and its receipts need a quorum.",
                "Let one of the two silos open further connections to the other (see 'pbft docs deployment who-dials-whom')."
            );
        }

        if (health.IsAheadOfQuorum)
            yield return new("history", replica, $"Replica {replica} says: {health.Detail}", HistoryRemedy);
        // Compare the agreed time with the median of all replicas' clocks, because the agreed time would also seem to
        // be ahead if only this replica's clock were behind.
        var ahead = health.AgreedTimeOffsetSeconds + health.ClockOffsetSeconds;
        if (health is { IsReady: true, AgreedTimeOffsetSeconds: > 0 } && ahead > health.MaxClockSkewSeconds)
        {
            yield return new(
                "agreed-time",
                replica,
                $"Replica {replica} says that the agreed time is {Duration(ahead)} ahead of the clocks, because they were once wrong together. It never goes back, so time stands still for grains until then.",
                "If the other replicas say so too: wait, or found the cluster again with 'pbft cluster recover' and its option --reset-time, as 'pbft docs backups' shows."
            );
        }

        if (health.Storage is { } storage && storage.SizeBytes >= storage.QuotaBytes * QuotaWarning)
        {
            yield return new(
                "quota",
                null,
                Invariant($"The state takes {storage.SizeBytes >> 20:N0} of {storage.QuotaBytes >> 20:N0} MiB. ")
                    + (
                        storage.SizeBytes >= storage.QuotaBytes
                            ? "It is full: most writes are refused."
                            : "Once it is full, most writes will be refused."
                    )
                    + (
                        storage.CallIdBytes >> 20 is > 0 and var ids
                            ? Invariant($" About {ids:N0} MiB are call ids, which only their expiry frees.")
                            : ""
                    ),
                "Delete keys, or call a grain method with [AllowWhenFull] that frees space. Or make sure that each disk has room, and raise MaxStateMiB."
            );
        }

        if (health.Storage is { IsDamaged: true } or { Repairs: > 0 })
        {
            yield return new(
                "damaged",
                replica,
                health.Storage.IsDamaged
                    ? $"Replica {replica} has found damage to its state, and is fetching those parts from the others."
                    : $"Replica {replica} had damage to its state, and has repaired it.",
                "Check that machine's disk and memory."
                    + (
                        health.Storage.IsDamaged
                            ? " If the repair does not end, no other replica has those parts either: see 'pbft docs backups'."
                            : ""
                    )
            );
        }

        if (health.Disk is not { } disk)
            yield break;
        if (
            disk is { AvailableBytes: { } free, CapacityBytes: { } size }
            && free < Math.Clamp(size / 10, MinFreeBytes, AmpleFreeBytes)
        )
        {
            yield return new(
                "disk-space",
                replica,
                Invariant(
                    $"The disk of replica {replica} has only {free >> 20:N0} MiB left, of {size >> 20:N0}. The replica stops voting when it is full."
                ),
                "Free some space, or enlarge the volume. Delete nothing in the journal's directory."
            );
        }

        if (disk.FlushWaitSeconds > HungFlush.TotalSeconds || disk.FlushSeconds > SlowFlushSeconds)
        {
            yield return new(
                "disk-slow",
                replica,
                disk.FlushWaitSeconds > HungFlush.TotalSeconds
                    ? $"Replica {replica} has waited for its disk for {Duration(disk.FlushWaitSeconds)}, and does not vote meanwhile."
                    : Invariant(
                        $"The disk of replica {replica} takes {disk.FlushSeconds * 1000:N0} ms for a flush. Each of its votes waits for one, and all clients wait while it is the primary."
                    ),
                "Look for errors of the device and for other programs that use it, or move the journal to a faster disk."
            );
        }
    }

    private static Finding DescribeOutage(StatusDocument status, bool hasCause)
    {
        if (status is { FaultTolerance: null, Unanswered: > 0 })
        {
            return new(
                Unknown,
                null,
                $"It is unknown whether the cluster works: only {status.Replicas.Length - status.Unanswered} of {status.N} replicas answer here. The others may be down, or only out of reach.",
                "Check the network from here, and ask the other members what 'pbft doctor' says there. Until then, stop no silo."
            )
            {
                IsError = true,
            };
        }

        var detail = status
            .Replicas.Select(static replica => replica.Health)
            .Where(static health => health?.IsReady == false)
            .MaxBy(static health => health!.FaultTolerance)
            ?.Detail;
        return new(
            "unavailable",
            null,
            $"{(status.Replicas.Length == status.N ? "The cluster cannot execute requests." : "This silo is not ready, and cannot tell whether the others work without it.")} {detail}".TrimEnd(),
            hasCause
                ? "Fix what is listed below, and stop no other replica. The cluster continues by itself once a quorum is back (see 'pbft docs health down-or-out-of-reach')."
                : "If the silos have just started, ask again in a few seconds. Otherwise read their logs, and check whether their machines are overloaded."
        )
        {
            IsError = true,
        };
    }

    private static IEnumerable<Finding> ExaminePrograms(StatusDocument status)
    {
        var known = status.Replicas.Where(static replica => replica.Program is not null).ToArray();
        // A replica runs only with the agreed program, so take the program with the most running replicas as the
        // reference.
        var usual = known
            .GroupBy(static replica => replica.Program)
            .MaxBy(static same => (same.Count(static replica => replica.Health is not null), same.Count()))
            ?.Key;
        return from replica in known
            where replica.Program != usual
            select new Finding(
                "program",
                replica.Id,
                $"Replica {replica.Id} has a different program than its peers. {replica.HaltedBecause}".TrimEnd(),
                "Start the same build at all members. To change the program, follow 'pbft docs upgrades'."
            );
    }

    /// <summary>
    /// Detects a forked log. The agreed time never goes back, so a replica with a higher sequence number but an
    /// earlier agreed time than a peer has executed a different sequence of batches.
    /// </summary>
    private static IEnumerable<Finding> ExamineHistories(StatusDocument status) =>
        from replica in status.Replicas
        let others = status
            .Replicas.Where(other => other.LastExecuted < replica.LastExecuted && other.AgreedTime > replica.AgreedTime)
            .Select(static other => other.Id)
            .ToArray()
        where others.Length > 0
        select new Finding(
            "history",
            replica.Id,
            $"Replica {replica.Id} has executed up to {replica.LastExecuted}, but a different sequence of batches than replica {string.Join(", ", others)}.",
            HistoryRemedy
        );

    private static IEnumerable<Finding> ExamineReplica(StatusDocument status, ReplicaStatusDocument replica)
    {
        var id = replica.Id;
        if (ExamineState(status, replica) is { } stopped)
            yield return stopped;
        if (replica.Fault is { } fault)
            yield return new(
                "fault",
                id,
                $"Replica {id} has an injected fault: {fault}.",
                $"Heal it: pbft fault {id} heal"
            );
        if (replica.Evidence is [.., var evidence])
        {
            yield return new(
                "accusation",
                id,
                $"Replica {id} has evidence that a peer is faulty: {evidence}",
                "The accused replica is treated as failed until the next epoch. Have its member examine its machine. Then replace its keys, or the member (see 'pbft docs members')."
            );
        }

        if (replica.Health is not { } health)
            yield break;
        foreach (
            var finding in ExamineMachine(id, health)
                .Where(candidate => replica.State != ReplicaStatusDocument.OutOfSpace || candidate.Code != "disk-slow")
        )
            yield return finding;
        if (health.Divergence is { } divergence)
        {
            var where =
                divergence.Names is { Length: > 0 } names ? $", probably in {names}."
                : replica.State == nameof(ReplicaCondition.Diverged)
                    ? ". It is fetching theirs, and can then name the grains that differ."
                : ". Its operator's 'pbft doctor --endpoint' names the grains that differed.";
            yield return new(
                "diverged",
                id,
                $"Replica {id} had a different state than its peers at sequence number {divergence.Sequence}{where}",
                "It repairs itself, but the cluster halts if that happens to more than f at once. Grains cannot cause this. Check that machine's memory and disk, and otherwise report a bug of OrleansPbft."
            );
        }
    }

    private static Finding? ExamineState(StatusDocument status, ReplicaStatusDocument replica)
    {
        var (id, why) = (replica.Id, replica.HaltedBecause);
        return replica.State switch
        {
            ReplicaStatusDocument.Halted => new(
                "halted",
                id,
                $"Replica {id} has halted: {why}",
                "Read its log, and restart its silo."
            ),
            nameof(ReplicaCondition.Split) => new(
                "split",
                id,
                $"Replica {id} has stopped serving, because no quorum could agree on a checkpoint. Its last stable checkpoint is {replica.StableCheckpoint}.",
                SplitRemedy
            ),
            ReplicaStatusDocument.OutOfSpace => new(
                "disk-space",
                id,
                $"The disk of replica {id} is full, so it does not vote.",
                "Free some space, or enlarge the volume. It then continues by itself."
            ),
            ReplicaStatusDocument.Inactive when ExaminePrograms(status).Any(finding => finding.Replica == id) => null,
            ReplicaStatusDocument.Inactive => new(
                "inactive",
                id,
                $"Replica {id} does not vote. {why}",
                "Its log has the details, and 'pbft docs members' explains each case."
            ),
            FederationStatus.Unreachable when status.IsHeard(replica) => new(
                "unreachable",
                id,
                $"Replica {id} cannot be reached from here, but its peers hear it. {why}".TrimEnd(),
                "Unless it has just stopped, check the network from this machine to it. Clients here get receipts and unordered reads only while they reach a quorum."
            ),
            _ when replica.Health is null => new(
                "unreachable",
                id,
                $"Replica {id} does not answer. {why}".TrimEnd(),
                RemedyForSilence(status, replica)
            ),
            _ => null,
        };
    }

    private static string RemedyForSilence(StatusDocument status, ReplicaStatusDocument replica)
    {
        if (status.Replicas.Any(static other => other.Health?.MembershipTableProblem is not null))
            return "Repair the membership table first. Until then, a restarted silo cannot join the others.";
        return replica.HasNoSilo
            ? "Start its silo. If that runs, it has not joined this Orleans cluster: read its log, and run 'pbft doctor' there. "
                + "If the membership table was lost, stop all silos, and only then start them."
            : "Ask its member whether its silo runs. If not, its log says why. If so, check the network and the firewall on the way to it.";
    }

    /// <summary>
    /// Finds the problems that a replica reports about its peers: broken links, and faults of peers whose own status
    /// was not fetched.
    /// </summary>
    private static IEnumerable<Finding> ExaminePeers(StatusDocument status, ReplicaStatusDocument replica)
    {
        if (!IsSending(replica))
            yield break;
        foreach (var peer in replica.Health!.Peers)
        {
            var reported = status.Replicas.FirstOrDefault(other => other.Id == peer.Id);
            if (reported is not null && !IsSending(reported))
                continue; // the peer's own report already gives a finding
            var link =
                peer.State == PeerHealthDocument.Silent ? $"Replica {replica.Id} hears nothing from replica {peer.Id}. "
                : peer.State == PeerHealthDocument.OneWay && reported is null
                    ? $"Replica {peer.Id} hears nothing from replica {replica.Id}. "
                : "";
            if ($"{link}{peer.LinkProblem}".TrimEnd() is { Length: > 0 } cause)
                yield return new(
                    "link",
                    peer.Id,
                    cause,
                    "Check that both silos run, once each, and that each machine reaches the other's address in cluster.json."
                );
            if (reported is not null)
                continue;
            if (ExamineClock(peer.Id, peer.ClockOffsetSeconds ?? 0, replica.Health) is { } clock)
                yield return clock;
            else if (
                link.Length == 0
                && peer.State is not (PeerHealthDocument.Available or PeerHealthDocument.ClockSkew)
            )
                yield return new(
                    "not-ready",
                    peer.Id,
                    $"Replica {peer.Id} does not count towards a quorum: {peer.State}.",
                    "Ask all replicas, with --config and your member's folder."
                );
        }
    }

    private static bool IsSending(ReplicaStatusDocument replica) =>
        replica is { Fault: null, HaltedBecause: null, Health: { } health }
        && !(health.Disk?.FlushWaitSeconds > HungFlush.TotalSeconds);

    private static Finding? ExamineClock(int replica, double offset, ReplicaHealthDocument health) =>
        Math.Abs(offset) <= health.MaxClockSkewSeconds * SkewWarning
            ? null
            : new(
                "clock",
                replica,
                $"The clock of replica {replica} is {Duration(Math.Abs(offset))} {(offset > 0 ? "ahead of" : "behind")} the median of all. "
                    + $"A replica cannot vote with peers that are more than {Duration(health.MaxClockSkewSeconds)} from it.",
                "Synchronize the clock of that machine, for example with NTP. The silo needs no restart."
            );

    public static string Duration(double seconds) =>
        seconds switch
        {
            < 120 => Invariant($"{seconds:0} s"),
            < 7200 => Invariant($"{seconds / 60:0} min"),
            < 172_800 => Invariant($"{seconds / 3600:0} h"),
            _ => Invariant($"{seconds / 86_400:N0} days"),
        };
}
