namespace OrleansPbft.Benchmarks;

/// <summary>A row of <see cref="FeatureReport"/>.</summary>
/// <param name="Reference">The features of the row that this row is compared with.</param>
internal sealed record FeatureRow(string Title, Features Features, Features Reference = Features.None);

/// <summary>Compares payments with different features, in turns.</summary>
/// <remarks>Only the ledger needs a cluster of its own. Rows share the clusters, and so most of their warm-up.</remarks>
internal static class FeatureReport
{
    private const Features Alone = Features.Ledger | Features.CallIds;
    private const Features DeployedUsers = Features.AsDeployed | Features.Users;
    private const Features ForUser = Features.Ledger | Features.Users;

    /// <remarks>
    /// A turn's first checkpoint also saves rows of the cluster's previous turn. So the plain payments are followed by
    /// the features that store nothing more.
    /// </remarks>
    public static FeatureRow[] EachFeature =>
        [
            new("plain", Features.None),
            new("a ledger", Features.Ledger),
            new("a light second client", Features.LightClient),
            new("1,000 users behind one key", Features.Users),
            new("call ids", Features.CallIds),
            new("events with a subscriber", Features.Events),
            new("an index", Features.Index),
            new("the accounts' history", Features.History),
            new("a projection", Features.Projection),
            new("all together", Features.All),
        ];

    public static FeatureRow[] Shares =>
        [
            new("beside a light client", Features.AsDeployed, Alone),
            new("one busy client", Alone, Alone),
            new("beside a busy client", Alone | Features.BusyClient, Alone),
            new("1,000 users, beside a light client", DeployedUsers, DeployedUsers),
            new("the same, with one user's slow reports", DeployedUsers | Features.SlowReports, DeployedUsers),
        ];

    public static FeatureRow[] Signed =>
        [
            new("`ForUser`", ForUser, ForUser),
            new("signed", Features.Ledger | Features.Signed, ForUser),
            new("signed, over HTTP", Features.Ledger | Features.Signed | Features.Http, ForUser),
        ];

    /// <summary>Prints the table. Throws if a call fails, or if a feature has not done its work.</summary>
    public static async Task RunAsync(FeatureRow[] rows, Schedule schedule)
    {
        using BusinessCluster plain = new(Checkout.Current, 7600),
            withLedger = new(Checkout.Current, 7620);
        var clusters = rows.Select(ClusterOf).Distinct().ToList();
        foreach (var cluster in clusters)
            await cluster.StartAsync(cluster == plain ? 0 : BusinessCluster.DeployedLedgerMiB);

        // In reverse, so that the first turn follows its own warm-up.
        foreach (var row in Enumerable.Reverse(rows))
            await ClusterOf(row).PrepareAsync(CallsOf(row), schedule.WarmUp);
        var results = await Turns.TakeAsync(rows, schedule.Rounds, async row =>
        {
            var measured = await ClusterOf(row).Load.MeasureAsync(CallsOf(row), untilSettled: true);
            Progress.Report(row.Title, measured);
            return measured;
        });
        Print(rows, results);

        foreach (var cluster in clusters)
            await cluster.AuditAsync();
        var recorded = rows.Where(row => ClusterOf(row) == withLedger).Sum(row => results[row].Sum(turn => turn.Calls));
        if (recorded > 0 && !((await withLedger.Silos.GetStorageAsync()).Ledger?.Count >= recorded))
            throw new InvalidOperationException($"The ledger lacks some of the {recorded} payments.");
        Console.WriteLine("\nThe balances add up to the acknowledged calls, and each feature has done its work.");

        BusinessCluster ClusterOf(FeatureRow row) => row.Features.HasFlag(Features.Ledger) ? withLedger : plain;

        Workload CallsOf(FeatureRow row) => schedule.Payments with { Features = row.Features };
    }

    private static void Print(FeatureRow[] rows, Dictionary<FeatureRow, List<Measurement>> results)
    {
        MarkdownTable.PrintHead(
            "payments",
            "calls a second",
            "ratio",
            "median, ms",
            "a replica, µs",
            "the clients, µs",
            "bytes sent",
            "beside them"
        );
        foreach (var row in rows)
        {
            var median = Measurement.MedianOf(results[row]);
            var reference = Array.Find(rows, other => other.Features == row.Reference);
            MarkdownTable.PrintRow(
                row.Title,
                $"{median.Rate:N0}",
                reference is null ? "-" : Turns.Ratio(results[row], results[reference], static round => round.Rate),
                $"{1000 * median.Median:N0}",
                $"{1e6 * median.ProcessorTime:N0}",
                $"{1e6 * median.ClientTime:N0}",
                $"{median.SentBytes:N0}",
                string.Join("; ", DescribeOthers(median))
            );
        }
    }

    private static IEnumerable<string> DescribeOthers(Measurement median)
    {
        if (median.Others is { } others)
            yield return $"{others.Rate:N0} a second, median {1000 * others.Median:N0} ms";
        if (median.CatchUp > 0)
            yield return $"caught up after {median.CatchUp:N1} s";
    }
}
