using static System.FormattableString;

namespace OrleansPbft.Admin;

/// <summary>The <see cref="Doctor"/>'s findings about clients that the replicas make wait.</summary>
internal static class ThrottleFindings
{
    /// <summary>Makes one finding for each client and reason, however many replicas report it.</summary>
    public static IEnumerable<Finding> Of(StatusDocument status) =>
        from replica in status.Replicas
        from throttle in replica.Health?.Throttles ?? []
        where throttle is not null // a faulty replica may report anything
        orderby throttle.Seconds descending
        group (replica.Id, throttle) by (throttle.Client, throttle.Reason) into reports
        select Describe(reports.First().throttle, [.. reports.Select(static report => report.Id).Distinct().Order()]);

    private static Finding Describe(ThrottleDocument throttle, int[] replicas)
    {
        var client = throttle.Client is { } id ? $"Client {id}" : "A client whose id only members can see";
        var place = $"{(replicas.Length == 1 ? "replica" : "replicas")} {string.Join(", ", replicas)}";
        var (reason, remedy) = throttle.Reason switch
        {
            ThrottleDocument.LongCalls => (
                "its long calls keep other callers waiting",
                "Find the slow methods in the dashboard. Split their work into several calls, or answer reports from a projection."
            ),
            ThrottleDocument.Flood => (
                "its messages take too much time to receive",
                "Let that program use one client for all its calls, so that they share requests. Remove the client if it is hostile."
            ),
            _ => (
                "it takes more time than another busy client",
                "The clients ask for more than the cluster can do. Lower their load, or use faster machines (see 'pbft docs sizing')."
            ),
        };
        return new(
            "throttled",
            null,
            Invariant($"{client} was throttled for {throttle.Seconds:F0} s at {place}, because {reason}."),
            remedy
        );
    }
}
