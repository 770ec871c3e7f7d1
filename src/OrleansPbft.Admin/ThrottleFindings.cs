using static System.FormattableString;

namespace OrleansPbft.Admin;

/// <summary>The <see cref="Doctor"/>'s findings about clients that the replicas throttle.</summary>
/// <finding codes="throttled">
/// A client was throttled for a second or more, because it uses more time than another busy client. The finding clears
/// after 10 s. <c>pbft grains roles list</c> shows the client's name.
/// </finding>
internal static class ThrottleFindings
{
    /// <summary>Makes one finding for each client, however many replicas report it.</summary>
    public static IEnumerable<Finding> Of(StatusDocument status) =>
        from replica in status.Replicas
        from throttle in replica.Health?.Throttles ?? []
        where throttle is not null // a faulty replica may report anything
        orderby throttle.Seconds descending
        group (replica.Id, throttle) by throttle.Client into reports
        select Describe(reports.First().throttle, [.. reports.Select(static report => report.Id).Distinct().Order()]);

    private static Finding Describe(ThrottleDocument throttle, int[] replicas)
    {
        var client = throttle.Client is { } id ? $"Client {id}" : "A client whose id only members can see";
        var place = $"{(replicas.Length == 1 ? "replica" : "replicas")} {string.Join(", ", replicas)}";
        return new(
            "throttled",
            null,
            Invariant(
                $"{client} was throttled for {throttle.Seconds:F0} s at {place}, because it uses more execution time than another busy client."
            ),
            "Look for slow methods in the dashboard, and answer reports from a projection. Otherwise lower the load, or use faster "
                + "machines (see 'pbft docs sizing'). Remove the client if it is hostile."
        );
    }
}
