using static System.FormattableString;

namespace OrleansPbft.Admin;

/// <summary>The <see cref="Doctor"/>'s findings about the grain calls that silos refuse.</summary>
/// <finding codes="quarantine">
/// A silo refuses some calls of a method, because such calls have hung or crashed it.
/// </finding>
internal static class QuarantineFindings
{
    /// <summary>Makes one finding for each quarantine, however many replicas have it.</summary>
    public static IEnumerable<Finding> Of(StatusDocument status) =>
        from replica in status.Replicas
        from quarantine in replica.Health?.Quarantines ?? []
        where quarantine is not null // a faulty replica may report anything
        orderby quarantine.Until descending
        group (replica.Id, quarantine) by (quarantine with { Until = null }, quarantine.Until is null) into reports
        select Describe(reports.First().quarantine, [.. reports.Select(static report => report.Id).Distinct().Order()]);

    private static Finding Describe(QuarantineDocument quarantine, int[] replicas)
    {
        var subject = replicas is [var only] ? $"Replica {only} has" : $"Replicas {string.Join(", ", replicas)} have";
        var calls = quarantine.Calls ?? "a method whose name only members can see";
        var reason = quarantine.HasHung ? "such calls have hung" : "the process has ended during such calls";
        var duration = quarantine.Until is { } until
            ? Invariant($"until {until:u}, because {reason}")
            : "for as long as such a call still hangs";
        var scope = quarantine.IsOnlyForReads
            ? " Only unordered reads are refused, so the calls still run when ordered."
            : "";
        var check = quarantine.HasHung
            ? "Find out what the method's trusted code waits for."
            : "Find out why the process has ended: a kill or a memory limit can also interrupt harmless calls.";
        return new(
            "quarantine",
            replicas.Length == 1 ? replicas[0] : null,
            $"{subject} {calls} in quarantine {duration}.{scope}",
            $"{check} If the method is at fault, repair it and upgrade. Otherwise remove the cause, and have each such silo's operator run 'pbft grains quarantine end' with the method's name."
        );
    }
}
