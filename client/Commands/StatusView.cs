namespace OrleansPbft.ClientConsole.Commands;

/// <summary>Formats the status reports of a cluster's replicas, as text and as JSON.</summary>
internal static class StatusView
{
    private const int DigestShown = 16;

    /// <summary>
    /// Creates the output of the 'status' command. The command fails if replicas have different states at the same
    /// sequence number.
    /// </summary>
    public static CommandOutput Describe(StatusDocument status, ConsoleIo io)
    {
        var json = JsonSerializer.SerializeToNode(status, StatusJson.Default.StatusDocument)!.AsObject();
        var contradiction = status.FindContradiction();
        if (contradiction is not null)
            json["error"] = ConsoleJson.Merge(new { code = "diverged", message = contradiction });
        return CommandOutput.Drawn(io, Parts(status, io), json) with
        {
            ExitCode = contradiction is null ? ExitCode.Done : ExitCode.Failure,
        };
    }

    /// <summary>Draws a status, from top to bottom.</summary>
    public static IEnumerable<IRenderable> Parts(StatusDocument status, ConsoleIo io)
    {
        yield return Screen.Cell(
            $"cluster {status.ClusterId}{(status.Epoch > 0 ? $", epoch {status.Epoch}" : "")}: n = {status.N}, f = {status.F}, quorum = {status.Quorum}; {status.Service}; view {status.View}, primary {status.Primary}"
        );
        yield return TableOf(status, io);
        yield return Screen.Cell(Summarize(status), status.FaultTolerance > 0 ? null : Screen.Warning);
        foreach (var line in DescribeStorage(status))
            yield return Screen.Cell(line);
        foreach (var waiting in BacklogFindings.Of(status, minSeconds: 0))
            yield return Screen.Cell(waiting.Cause);
        foreach (var quarantine in QuarantineFindings.Of(status))
            yield return Screen.Cell(quarantine.Cause, Screen.Warning);
        foreach (var note in status.Replicas.SelectMany(replica => NotesOf(status, replica)))
            yield return Screen.Cell(note, Screen.Warning);
        if (status.FindContradiction() is { } contradiction)
            yield return Screen.Cell(contradiction, Screen.Bad);
    }

    /// <summary>Says how many more replicas may fail, and which silos are safe to stop.</summary>
    public static string Summarize(StatusDocument status)
    {
        var answer = $"Only {status.Replicas.Length - status.Unanswered} of {status.N} replicas answer here";
        var tolerance = status.FaultTolerance switch
        {
            null when status.IsConfirmedWorking => $"{answer}, but they have a quorum. How many may fail is unknown.",
            null when status.Unanswered > 0 => $"{answer}, so it is unknown whether there is a quorum.",
            null => "This silo runs no replica, so it knows nothing of the others.",
            < 0 when status.Replicas.Length < status.N =>
                "This silo reaches no quorum. It may be the one that is cut off.",
            < 0 => "There is no quorum.",
            0 => "No more replica may fail.",
            1 => "1 more replica may fail.",
            var more => $"{more} more replicas may fail.",
        };
        // Give no advice on stopping for a local cluster, whose replicas share one process.
        if (status.FaultTolerance is null || status.Replicas.All(static replica => replica.Member is null))
            return tolerance;
        return status.Replicas.Length < status.N
                ? $"{tolerance} This one is {(status.SafeToStop.Count > 0 ? "" : "not ")}safe to stop."
            : status.SafeToStop.Count == 0 ? $"{tolerance} None is safe to stop."
            : $"{tolerance} Safe to stop, one at a time: replica {string.Join(", ", status.SafeToStop)}.";
    }

    /// <summary>Says how large the state is, and how far each state transfer to a replica has come.</summary>
    private static IEnumerable<string> DescribeStorage(StatusDocument status)
    {
        var known = status.Replicas.Where(static replica => replica.Health?.Storage is not null).ToArray();
        // Show the median, so that neither a lying nor a lagging replica determines the figure.
        var states = known.Select(static replica => replica.Health!.Storage!).ToArray();
        if (states.OrderBy(static storage => storage.SizeBytes).ElementAtOrDefault(states.Length / 2) is { } median)
            yield return FormattableString.Invariant(
                $"The state takes {median.SizeBytes / 1048576.0:N1} of {median.QuotaBytes >> 20:N0} MiB."
            );
        var ledgers = states.Select(static storage => storage.Ledger).OfType<LedgerDocument>().ToArray();
        if (ledgers.OrderBy(static reported => reported.Count).ElementAtOrDefault(ledgers.Length / 2) is { } ledger)
            yield return FormattableString.Invariant(
                $"The ledger retains {ledger.Count - ledger.First:N0} of its {ledger.Count:N0} entries, in {ledger.SizeBytes / 1048576.0:N1} of {ledger.RetentionBytes >> 20:N0} MiB."
            );
        if (
            states
                .Select(static storage => storage.Outbox)
                .OrderBy(static counts => counts?.Sum(static member => (long)member.Value))
                .ElementAtOrDefault(states.Length / 2) is
            { Count: > 0 } outbox
        )
            yield return $"Requests wait in the outbox: {string.Join(", ", outbox.Select(static member => FormattableString.Invariant($"{member.Value:N0} for {member.Key}")))}.";
        foreach (var replica in known)
        {
            if (replica.Health!.Storage is { TransferredBytes: { } present, TransferBytes: { } total and > 0 })
                yield return FormattableString.Invariant(
                    $"Replica {replica.Id} has {present >> 20:N0} of {Math.Max(1, total >> 20):N0} MiB of the state that it fetches."
                );
        }
    }

    private static Table TableOf(StatusDocument status, ConsoleIo io)
    {
        var table = Screen.Table(
            io,
            [
                "replica",
                "state",
                "view",
                "executed",
                "stable",
                "state digest",
                "pending",
                .. io.IsNarrow ? (string[])[] : ["in flight", "sessions"],
            ]
        );
        foreach (var replica in status.Replicas)
        {
            var digest = replica.StateDigest;
            table.AddRow([
                Screen.Cell(
                    $"{replica.Id}{(replica.Member is { } name && name != $"replica-{replica.Id}" ? $" {name}" : "")}{(replica.Id == status.Primary ? " primary" : "")}"
                ),
                Screen.Cell(
                    replica.Fault is { } fault ? $"{replica.State}, {fault}" : replica.State,
                    ColourOf(replica)
                ),
                Screen.Cell(replica.View, replica.View < status.View ? Screen.Warning : null),
                Screen.Cell(replica.LastExecuted),
                Screen.Cell(replica.StableCheckpoint),
                Screen.Cell(digest.Length > DigestShown ? digest[..DigestShown] : digest),
                Screen.Cell(replica.Pending),
                .. io.IsNarrow ? (Text[])[] : [Screen.Cell(replica.InFlight), Screen.Cell(replica.Sessions)],
            ]);
        }

        return table;
    }

    private static Color ColourOf(ReplicaStatusDocument replica) =>
        replica switch
        {
            { Fault: not null } => Screen.Bad,
            { State: "Normal", Health.IsReady: false } => Screen.Warning,
            { State: "Normal" } => Screen.Good,
            { State: "ViewChanging" or "Behind" or ReplicaStatusDocument.Inactive } => Screen.Warning,
            _ => Screen.Bad,
        };

    private static IEnumerable<string> NotesOf(StatusDocument status, ReplicaStatusDocument replica)
    {
        var how = replica.State switch
        {
            ReplicaStatusDocument.OutOfSpace => "sends nothing",
            ReplicaStatusDocument.Halted => "stopped for good",
            ReplicaStatusDocument.Inactive => "does not vote",
            _ when status.IsHeard(replica) => "does not answer here, but its peers hear it",
            _ => "does not answer",
        };
        if (replica.HaltedBecause is { } cause)
            yield return $"replica {replica.Id} {how}: {cause}";
        else if (replica.Health is { IsReady: false } health)
            yield return health.Detail;
        foreach (var evidence in replica.Evidence.Distinct(StringComparer.Ordinal))
            yield return $"replica {replica.Id} accuses: {evidence}";
    }
}
