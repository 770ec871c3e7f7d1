using static System.FormattableString;

namespace OrleansPbft.Admin;

/// <summary>The <see cref="Doctor"/>'s findings about grain calls on whose outcome the replicas did not all agree.</summary>
/// <finding codes="not-agreed not-finished outvoted abandoned">
/// In the last hour, the replicas did not all compute the same outcome for a grain call.
/// </finding>
internal static class CallFindings
{
    private const string AbandonedRemedy =
        "The call itself may be correct. If it was in quarantine, an earlier call is the cause. Otherwise check the disks and the memory of the machines that could not finish it, and then whether the method does too much or waits for something.";

    /// <summary>Makes one finding for each call and kind of problem, however many replicas report it.</summary>
    public static IEnumerable<Finding> Of(StatusDocument status) =>
        from replica in status.Replicas
        from problem in replica.Health?.CallProblems ?? []
        // A faulty replica may report anything, including null.
        where
            problem?.Kind
                is CallProblemDocument.NotAgreed
                    or CallProblemDocument.NotFinished
                    or CallProblemDocument.Outvoted
                    or CallProblemDocument.Abandoned
        orderby problem.Cause is null
        group (Replica: replica.Id, Problem: problem) by (problem.Kind, problem.Call) into reports
        select Describe([.. reports]);

    private static Finding Describe((int Replica, CallProblemDocument Problem)[] reports)
    {
        var (witness, problem) = reports[0];
        var ids = string.Join(", ", reports.Select(static report => report.Replica).Order());
        var replicas = reports.Length == 1 ? $"Replica {ids}" : $"Replicas {ids}";
        var (summary, remedy) = problem.Kind switch
        {
            CallProblemDocument.NotAgreed => (
                $"The replicas did not agree on {problem.Call}, so it failed without effect",
                "Other calls are not affected. Make that code deterministic (see 'pbft docs determinism'), and install the new build (see 'pbft docs upgrades')."
            ),
            CallProblemDocument.NotFinished => (
                $"Too few replicas could finish {problem.Call}, so it failed without effect",
                AbandonedRemedy
            ),
            CallProblemDocument.Outvoted => (
                $"{replicas} computed a different outcome for {problem.Call}, and applied the agreed one",
                "If it is always the same replica, check that machine. Otherwise make that code deterministic (see 'pbft docs determinism')."
            ),
            _ => ($"{replicas} could not finish {problem.Call}", AbandonedRemedy),
        };
        var trace = problem.Sequence > 0 ? $", trace n{problem.Sequence}" : "";
        var cause =
            problem.Cause is { } known ? $"Replica {witness} says: {known}"
            : problem.Kind == CallProblemDocument.NotFinished
                ? "Each replica that could not finish it reports it as 'abandoned'."
            : "Each silo tells only its own operator what it knows of the cause, in its log and with 'pbft doctor --endpoint'.";
        return new(
            problem.Kind,
            reports.Length == 1 && problem.Kind is CallProblemDocument.Outvoted or CallProblemDocument.Abandoned
                ? witness
                : null,
            Invariant($"{summary} ({problem.At.UtcDateTime:HH:mm:ss} UTC{trace}). {cause}"),
            remedy
        );
    }
}
