using static System.FormattableString;

namespace OrleansPbft.Benchmarks;

/// <summary>Measures how throughput, memory and the time to restart depend on the size of the state.</summary>
internal static class StorageReport
{
    private const int Callers = 1024;
    private const int Rounds = 3;
    private const int Seconds = 12;

    /// <summary>Runs a federation of four and etcd in turns, with the same keys, and draws their throughput.</summary>
    /// <remarks>
    /// The first size is also measured with the baseline, and with a ledger in both versions. The picture is drawn
    /// only if there are at least two sizes.
    /// </remarks>
    public static async Task CompareWithEtcdAsync(long[] sizes)
    {
        const int MaxKeysOfEtcd = 1_000_000; // filling etcd with three million keys would take ten minutes
        var version = await MeasuredEtcd.ReadVersionAsync();
        using var etcd = new MeasuredEtcd();
        using var federation = new MeasuredCluster(Checkout.Current, 4, 7600);
        await etcd.StartAsync();
        await federation.StartAsync();
        Console.WriteLine(
            $"| keys | overwrites a second | {version} | ratio | p99, ms | etcd's | slowest, ms | etcd's | bytes that a replica writes for each | processor time of a replica for each, µs |"
        );
        Console.WriteLine("|---|---|---|---|---|---|---|---|---|---|");
        List<(long Keys, double Ours, double? Theirs)> points = [];
        foreach (var (from, keys) in sizes.Prepend(0).Zip(sizes))
        {
            using MeasuredCluster withLedger = new(Checkout.Current, 4, 7620),
                baseline = new(Checkout.Baseline, 4, 7660),
                baselineWithLedger = new(Checkout.Baseline, 4, 7680);
            (string Name, MeasuredCluster Cluster)[] others =
                from > 0
                    ? []
                    :
                    [
                        ("with a ledger", withLedger),
                        ("baseline", baseline),
                        ("baseline with a ledger", baselineWithLedger),
                    ];
            foreach (var (_, cluster) in others)
                await cluster.StartAsync(cluster == baseline ? [] : ["--option", "LedgerMiB=32"]);
            LoadProcess?[] systems =
            [
                federation.Load,
                keys <= MaxKeysOfEtcd ? etcd.Load : null,
                .. others.Select(static other => other.Cluster.Load),
            ];
            var rounds = Array.ConvertAll(systems, static _ => new List<Measurement>());
            foreach (var load in systems.OfType<LoadProcess>())
            {
                await Console.Error.WriteLineAsync(Invariant($"  filling to {keys:N0}"));
                await load.RunAsync(Workload.Fill(Callers, from, keys));
                await load.RunAsync(Workload.Put(Callers, keys, from == 0 ? Seconds : 2));
                await load.SettleAsync();
            }

            for (var turn = 0; turn < Rounds * systems.Length; turn++)
            {
                if (systems[turn % systems.Length] is not { } load)
                    continue;
                rounds[turn % systems.Length]
                    .Add(
                        await load.MeasureAsync(
                            Workload.Put(Callers, keys, from == 0 ? Seconds / 3 : Seconds, warmUpSeconds: 1)
                        )
                    );
                await load.SettleAsync();
            }

            var medians = Array.ConvertAll(rounds, static runs => runs is [] ? null : Measurement.MedianOf(runs));
            Print(Invariant($"{keys:N0}"), medians[0]!, medians[1]);
            foreach (var ((name, _), median) in others.Zip(medians.Skip(2)))
                Print(Invariant($"{keys:N0}, {name}"), median!, medians[1]);
            points.Add((keys, medians[0]!.Rate, medians[1]?.Rate));
        }

        if (points.Count > 1)
            Plots.DrawThroughput("artifacts/size.svg", points, version);

        static void Print(string keys, Measurement ours, Measurement? theirs) =>
            Console.WriteLine(
                Invariant(
                    $"| {keys} | {ours.Rate:N0} | {theirs?.Rate:N0} | {ours.Rate / theirs?.Rate:N2} | {1000 * ours.P99:N0} | {1000 * theirs?.P99:N0} | {1000 * ours.Slowest:N0} | {1000 * theirs?.Slowest:N0} | {ours.WrittenBytes:N0} | {1e6 * ours.ProcessorTime:N0} |"
                )
            );
    }

    /// <summary>Runs this version and the baseline in turns, and prints their ratios.</summary>
    public static async Task CompareAsync(long[] sizes)
    {
        using MeasuredCluster now = new(Checkout.Current, 4, 7600),
            then = new(Checkout.Baseline, 4, 7620);
        Series[] both = [new(now), new(then)];
        foreach (var series in both)
            await series.Federation.StartAsync();
        foreach (var size in sizes)
        {
            foreach (var series in both)
                await series.FillAsync(size, Callers, inBulk: false);
            for (var round = 0; round < Rounds; round++)
            {
                foreach (var series in both)
                    await series.OverwriteAsync();
            }

            foreach (var series in both)
                await series.RestartAsync();
            var (a, b) = (both[0].Summarize(), both[1].Summarize());
            Console.WriteLine(Invariant($"\n{size, 12:N0} entries   {"now", 10} {"baseline", 10} {"ratio", 7}"));
            Print("peak memory, MiB", static point => point.Memory);
            Print("restart, s", static point => point.Restart);
            Print("slowest call, s", static point => point.Slowest);
            Print("overwrites a second", static point => point.Writes);

            void Print(string name, Func<Point, double> read) =>
                Console.WriteLine(
                    Invariant($"{name, -22} {read(a), 10:N1} {read(b), 10:N1} {read(a) / read(b), 7:N2}")
                );
        }
    }

    /// <summary>
    /// Grows the state of one replica, and prints memory, restart time and throughput at each size.
    /// </summary>
    public static async Task ScaleAsync(long[] sizes)
    {
        using var federation = new MeasuredCluster(Checkout.Current, 1, 7600) { HasOrderedKeys = true };
        await federation.StartAsync("--option", "MaxStateMiB=65536");
        var series = new Series(federation);
        Point? first = null;
        foreach (var size in sizes)
        {
            await series.FillAsync(size, callers: 4, inBulk: true);
            for (var round = 0; round < Rounds; round++)
            {
                await series.OverwriteAsync();
                await series.RestartAsync();
            }

            var reads = (await federation.Load.RunAsync(Workload.Get(Callers, size, Seconds))).Rate;
            var point = series.Summarize();
            first ??= point;
            Console.WriteLine(
                Invariant(
                    $"{size:N0} entries: {point.Memory:N0} MiB of memory, {federation.Disk:N0} MiB of disk, restart {point.Restart:N1} s ({point.Restart / first.Restart:N2} times the first), {reads:N0} reads and {point.Writes:N0} overwrites a second"
                )
            );
        }
    }

    /// <summary>
    /// The results at one size. Memory (MiB) and the slowest call (s) are peaks since the previous size. The restart
    /// time (s) and the writes a second are medians of the rounds.
    /// </summary>
    private sealed record Point(long Size, double Memory, double Slowest, double Restart, double Writes);

    /// <summary>Collects the measurements of one federation at its current size.</summary>
    private sealed class Series(MeasuredCluster federation)
    {
        private readonly List<double> _writes = [];
        private readonly List<double> _restarts = [];
        private long _size;
        private double _memory;
        private double _slowest;

        public MeasuredCluster Federation => federation;

        public async Task FillAsync(long size, int callers, bool inBulk)
        {
            _writes.Clear();
            _restarts.Clear();
            (_memory, _slowest) = (0, 0);
            await LoadAsync(Workload.Fill(callers, _size, size, inBulk));
            _size = size;
        }

        public async Task OverwriteAsync() => _writes.Add(await LoadAsync(Workload.Put(Callers, _size, Seconds)));

        public async Task RestartAsync()
        {
            _restarts.Add(await federation.RestartAsync());
            await Console.Error.WriteLineAsync(Invariant($"  restart: {_restarts[^1]:N1} s"));
        }

        public Point Summarize() =>
            new(
                _size,
                Math.Max(_memory, federation.PeakMemory),
                _slowest,
                Measurement.MedianOf(_restarts),
                Measurement.MedianOf(_writes)
            );

        private async Task<double> LoadAsync(Workload workload)
        {
            await Console.Error.WriteAsync($"  {workload.Kind}, {workload.Keys:N0} keys: ");
            var measured = await federation.Load.RunAsync(workload);
            _memory = Math.Max(_memory, federation.PeakMemory);
            _slowest = Math.Max(_slowest, measured.Slowest);
            await Console.Error.WriteLineAsync(
                Invariant(
                    $"{measured.Rate:N0} a second, slowest {measured.Slowest:N2} s, {federation.PeakMemory:N0} MiB, disk {federation.Disk:N0} MiB"
                )
            );
            return measured.Rate;
        }
    }
}
