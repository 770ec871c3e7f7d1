namespace OrleansPbft.Benchmarks;

/// <summary>
/// Measures how many changes a second a projection applies while it catches up with a durable federation of four,
/// beside an earlier version (the baseline).
/// </summary>
internal static class ProjectionReport
{
    /// <summary>Each round changes each row once, so no version gains by merging the changes of one row.</summary>
    private const int Rows = 20_000;

    /// <summary>The first round fills the tables, and the second gets the code for changes compiled.</summary>
    private const int WarmUpRounds = 2;

    private static readonly (WorkloadKind Kind, string Name)[] Databases =
    [
        (WorkloadKind.ProjectToSqlite, "SQLite"),
        (WorkloadKind.ProjectToPostgres, "PostgreSQL"),
    ];

    public static async Task RunAsync(int rounds)
    {
        using var files = new Workspace("sqlite");
        using var postgres = new MeasuredPostgres(standbys: 0);
        using var current = new MeasuredCluster(Checkout.Current, 4, 7600) { Grains = Checkout.Current.Reporting };
        using var baseline = new MeasuredCluster(Checkout.Baseline, 4, 7620) { Grains = Checkout.Baseline.Reporting };
        await Task.WhenAll(postgres.StartAsync(), current.StartAsync(), baseline.StartAsync());

        var results = new Dictionary<(MeasuredCluster, WorkloadKind), List<Measurement>>();
        await Turns.TakeAsync([current, baseline], WarmUpRounds, TakeTurnAsync);
        results.Clear();
        await Turns.TakeAsync([current, baseline], rounds, TakeTurnAsync);

        MarkdownTable.PrintHead(
            "database",
            "changes a second",
            "the baseline",
            "times the baseline",
            "a replica's µs for a change",
            "the baseline"
        );
        foreach (var (kind, name) in Databases)
        {
            var (ours, theirs) = (results[(current, kind)], results[(baseline, kind)]);
            MarkdownTable.PrintRow(
                name,
                $"{Measurement.MedianOf(ours).Rate:N0}",
                $"{Measurement.MedianOf(theirs).Rate:N0}",
                Turns.Ratio(ours, theirs, static round => round.Rate),
                $"{1e6 * Measurement.MedianOf(ours).ProcessorTime:N1}",
                $"{1e6 * Measurement.MedianOf(theirs).ProcessorTime:N1}"
            );
        }

        async Task<Measurement> TakeTurnAsync(MeasuredCluster cluster)
        {
            var version = cluster == current ? "current" : "baseline";
            var sold = await cluster.Load.RunAsync(new(WorkloadKind.Sell, Callers: 8, Rows));
            await cluster.Load.SettleAsync();
            foreach (var (kind, name) in Databases)
            {
                var database =
                    kind == WorkloadKind.ProjectToSqlite
                        ? $"Data Source={Path.Combine(files.Folder, version)}.db"
                        : postgres.ConnectionStringOf(version);
                var before = cluster.ProcessorTime;
                var measured = await cluster.Load.RunAsync(new(kind, Callers: 1, Rows) { Database = database });
                measured = measured with { ProcessorTime = (cluster.ProcessorTime - before).TotalSeconds / Rows };
                results.TryAdd((cluster, kind), []);
                results[(cluster, kind)].Add(measured);
                await Console.Error.WriteLineAsync($"{version}, {name}: {measured.Rate:N0} changes a second");
            }

            return sold;
        }
    }
}
