using System.Diagnostics;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Measures how many changes a second a projection applies while it catches up with a durable federation of four,
/// beside an earlier version (the baseline).
/// </summary>
internal static class ProjectionReport
{
    /// <summary>Each row changes once, so no version gains by merging the changes of one row.</summary>
    private const int Rows = 16_000;

    private const int RowsOfOneShop = 200;

    /// <summary>How long each version runs with each database before it is measured, for the JIT compiler.</summary>
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(4);

    public static async Task RunAsync(int rounds)
    {
        List<(WorkloadKind Kind, string Name)> databases =
        [
            (WorkloadKind.ProjectToSqlite, "SQLite"),
            (WorkloadKind.ProjectToPostgres, "PostgreSQL"),
        ];
        var clock = Stopwatch.StartNew();
        using var files = new Workspace("sqlite");
        using var postgres = new MeasuredPostgres(standbys: 0);
        using var current = new MeasuredCluster(Checkout.Current, 4, 7600) { Grains = Checkout.Current.Reporting };
        using var baseline = new MeasuredCluster(Checkout.Baseline, 4, 7620) { Grains = Checkout.Baseline.Reporting };
        await Task.WhenAll(postgres.StartAsync(), current.StartAsync(), baseline.StartAsync());

        await Task.WhenAll(PrepareAsync(current), PrepareAsync(baseline));

        MarkdownTable.PrintHead(
            "database",
            "changes a second",
            "the baseline",
            "times the baseline",
            "a replica's µs for a change",
            "the baseline"
        );
        foreach (var (kind, name) in databases)
        {
            foreach (var cluster in new[] { current, baseline })
            {
                for (var end = clock.Elapsed + WarmUp; clock.Elapsed < end; )
                    await CatchUpAsync(cluster, kind, Rows);
            }

            var results = await Turns.TakeAsync([current, baseline], rounds, cluster =>
                CatchUpAsync(cluster, kind, Rows)
            );
            var (ours, theirs) = (results[current], results[baseline]);
            MarkdownTable.PrintRow(
                name,
                $"{Measurement.MedianOf(ours).Rate:N0}",
                $"{Measurement.MedianOf(theirs).Rate:N0}",
                Turns.Ratio(ours, theirs, static round => round.Rate),
                $"{1e6 * Measurement.MedianOf(ours).ProcessorTime:N1}",
                $"{1e6 * Measurement.MedianOf(theirs).ProcessorTime:N1}"
            );
        }

        // Gives each database a position in the feed, and then makes the changes that follow that position.
        async Task PrepareAsync(MeasuredCluster cluster)
        {
            await cluster.Load.RunAsync(new(WorkloadKind.Sell, Callers: 1, RowsOfOneShop));
            foreach (var (kind, _) in databases)
                await CatchUpAsync(cluster, kind, RowsOfOneShop);
            await cluster.Load.RunAsync(new(WorkloadKind.Sell, Callers: 2, Rows));
            await cluster.Load.SettleAsync();
        }

        async Task<Measurement> CatchUpAsync(MeasuredCluster cluster, WorkloadKind kind, int rows)
        {
            var version = cluster == current ? "current" : "baseline";
            var database =
                kind == WorkloadKind.ProjectToSqlite
                    ? $"Data Source={Path.Combine(files.Folder, version)}.db"
                    : postgres.ConnectionStringOf(version);
            var before = cluster.ProcessorTime;
            var measured = await cluster.Load.RunAsync(new(kind, Callers: 1, rows) { Database = database });
            Progress.Report($"  {kind}, {version}: {measured.Rate:N0} a second");
            return measured with { ProcessorTime = (cluster.ProcessorTime - before).TotalSeconds / rows };
        }
    }
}
