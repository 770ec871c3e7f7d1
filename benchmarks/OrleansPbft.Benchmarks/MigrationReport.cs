namespace OrleansPbft.Benchmarks;

/// <summary>Compares a migration with the fill of an index, and its callers with those after a plain upgrade.</summary>
/// <remarks>
/// An upgrade restarts the silos, which then compile their code and check their state. So each turn begins with a copy
/// of the same federation, at the moment when its silos have ended for an upgrade.
/// </remarks>
internal static class MigrationReport
{
    private const string Original = "original";

    public static async Task RunAsync(int grains, int callers, int rounds)
    {
        Row fill = new("filling an index", "indexed", Callers: 0),
            migration = new("migrating", "migrated", Callers: 0),
            busy = new($"migrating, with {callers} callers", "migrated", callers),
            plain = new($"no scan, with {callers} callers", "recoded", callers);
        Row[] rows = [fill, migration, busy, plain];
        using var cluster = new MeasuredCluster(Checkout.Current, 4, 7660) { Grains = ProgramOf(Original) };
        await PrepareAsync(cluster, grains, rows.Select(static row => row.Version).Distinct());

        var busyTime = TimeSpan.Zero;
        var results = await Turns.TakeAsync(rows, rounds, async row =>
        {
            await cluster.RestoreAsync(row.Version, ProgramOf(row.Version));
            await Task.WhenAll(cluster.Load.RunAsync(new(WorkloadKind.ReadProgress, 1, 0)), cluster.StartAllAsync());
            var measured = await cluster.Load.MeasureAsync(
                new(row == plain ? WorkloadKind.Visit : WorkloadKind.AwaitScan, row.Callers, grains)
                {
                    Duration = busyTime,
                }
            );
            if (row == busy)
                busyTime = TimeSpan.FromSeconds(measured.Calls / measured.Rate);
            await cluster.Load.RunAsync(new(WorkloadKind.Audit, Callers: 16, grains));
            Progress.Report(
                $"{row.Title}: {measured.Calls:N0} at {measured.Rate:N0} a second, {1e6 * measured.ProcessorTime:N0} µs each"
                    + (measured.Others is { } visits ? $", beside {visits.Rate:N0} calls a second" : "")
            );
            return measured;
        });

        MarkdownTable.PrintHead($"{grains:N0} grains", "seconds", "ratio", "a replica, µs a grain", "ratio");
        foreach (var row in new[] { fill, migration })
            MarkdownTable.PrintRow(
                row.Title,
                $"{grains / Measurement.MedianOf(results[row]).Rate:N1}",
                Turns.Ratio(results[row], results[fill], static round => 1 / round.Rate),
                $"{1e6 * Measurement.MedianOf(results[row]).ProcessorTime:N0}",
                Turns.Ratio(results[row], results[fill], static round => round.ProcessorTime)
            );

        MarkdownTable.PrintHead(
            "after an upgrade",
            "seconds",
            "calls a second",
            "ratio",
            "calls for each second of a replica's processor time",
            "ratio",
            "median, ms",
            "99 %, ms"
        );
        foreach (var row in new[] { plain, busy })
        {
            var visits = results[row].ConvertAll(VisitsOf);
            var median = Measurement.MedianOf(visits);
            MarkdownTable.PrintRow(
                row.Title,
                row == busy ? $"{grains / Measurement.MedianOf(results[row]).Rate:N1}" : "-",
                $"{median.Rate:N0}",
                Turns.Ratio(visits, results[plain], static round => round.Rate),
                $"{1 / median.ProcessorTime:N0}",
                Turns.Ratio(visits, results[plain], static round => 1 / round.ProcessorTime),
                $"{1000 * median.Median:N0}",
                $"{1000 * median.P99:N0}"
            );
        }
    }

    /// <summary>Charges the callers for a turn's whole processor time, which depends less on a busy machine than their rate.</summary>
    private static Measurement VisitsOf(Measurement turn) =>
        turn.Others is { } visits
            ? visits with
            {
                ProcessorTime = turn.ProcessorTime * turn.Calls / visits.Calls,
            }
            : turn;

    private static BuiltProgram ProgramOf(string version) =>
        new($"artifacts/migrating/{version}/OrleansPbft.Migrating.dll");

    /// <summary>Creates the grains, and saves a copy of the federation for the upgrade to each version.</summary>
    private static async Task PrepareAsync(MeasuredCluster cluster, int grains, IEnumerable<string> versions)
    {
        Progress.Report($"Creating {grains:N0} grains");
        await cluster.StartAsync($"--option=LedgerMiB={BusinessCluster.DeployedLedgerMiB}");
        await cluster.Load.RunAsync(new(WorkloadKind.RegisterPeople, Callers: 1, grains));
        await cluster.Load.SettleAsync();
        await cluster.SaveAsync(Original);
        foreach (var version in versions)
        {
            Progress.Report($"Upgrading to the version '{version}'");
            await cluster.RestoreAsync(Original, ProgramOf(Original));
            await cluster.StartAllAsync();
            await cluster.DecideUpgradeAsync(ProgramOf(version));
            await cluster.SaveAsync(version);
        }
    }

    private sealed record Row(string Title, string Version, int Callers);
}
