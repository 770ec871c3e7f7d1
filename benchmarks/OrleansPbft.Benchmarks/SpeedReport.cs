using static System.FormattableString;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Measures throughput and latency, mostly in comparison with etcd or an earlier version (the baseline).
/// </summary>
internal static class SpeedReport
{
    private const int Rounds = 3;
    private const int Keys = 20_000;
    private const int Seconds = 2;
    private const int WarmUpSeconds = 10;

    private static readonly int[] Writers = [1, 8, 64, 256, 1024];

    /// <summary>Runs a durable federation of four, the baseline's and etcd in turns, and prints their ratios.</summary>
    /// <param name="writers">
    /// The numbers of writing callers to measure. An empty array asks for the full report, which uses
    /// <see cref="Writers"/> and repeats the cold start of each system three times.
    /// </param>
    public static async Task CompareWithEtcdAsync(int[] writers)
    {
        var version = await MeasuredEtcd.ReadVersionAsync();
        Console.WriteLine($"Three figures in a cell are those of this checkout, the baseline and {version}.\n");
        PrintHead("times etcd | the baseline, times etcd | ");
        List<Measurement[]> cold = [];
        for (var left = writers is [] ? Rounds : 1; left > 0; left--)
        {
            using var etcd = new MeasuredEtcd();
            using MeasuredCluster now = new(Checkout.Current, 4, 7600),
                then = new(Checkout.Baseline, 4, 7620);
            await etcd.StartAsync();
            var theirs = await MeasureNewAsync(etcd.Load);
            await then.StartAsync();
            var baseline = await MeasureNewAsync(then.Load);
            await now.StartAsync();
            cold.Add([await MeasureNewAsync(now.Load), baseline, theirs]);
            if (left > 1)
                continue;
            Print("writes, 1 caller, in seconds 4 to 9 of a new cluster", cold);
            await CompareWarmAsync([now.Load, then.Load, etcd.Load], writers);
        }

        static Task<Measurement> MeasureNewAsync(LoadProcess load) =>
            load.MeasureAsync(Workload.Put(1, Keys, 5, warmUpSeconds: 4));
    }

    /// <summary>Compares the writes of this checkout and the baseline, in clusters of four replicas.</summary>
    public static async Task CompareWritesAsync(ClusterKind[] kinds, int[] writers, int rounds, int warmUpSeconds)
    {
        Console.WriteLine("Two figures in a cell are those of this checkout and the baseline.\n");
        PrintHead("");
        foreach (var kind in kinds)
        {
            using MeasuredCluster current = new(Checkout.Current, 4, 7600) { Kind = kind },
                baseline = new(Checkout.Baseline, 4, 7620) { Kind = kind };
            foreach (var cluster in (MeasuredCluster[])[current, baseline])
            {
                await cluster.StartAsync();
                // The JIT compiler optimizes only hot code, and which code is hot depends on the number of callers.
                foreach (var callers in writers)
                    await cluster.Load.RunAsync(Workload.Put(callers, Keys, warmUpSeconds));
            }

            foreach (var callers in writers)
                await CompareAsync([current.Load, baseline.Load], $"{kind}, writes", Writes(callers), rounds);
        }
    }

    /// <summary>
    /// Compares this checkout with the baseline under 256 clients that each have their own signing key.
    /// </summary>
    public static async Task CompareSeparateClientsAsync()
    {
        using MeasuredCluster now = new(Checkout.Current, 4, 7600),
            then = new(Checkout.Baseline, 4, 7620);
        List<(double Now, double Then)> rounds = [];
        foreach (var federation in (MeasuredCluster[])[now, then])
        {
            await federation.StartAsync();
            await BenchAsync(federation, WarmUpSeconds);
        }

        while (rounds.Count < Rounds)
            rounds.Add((await BenchAsync(now, 2 * Seconds), await BenchAsync(then, 2 * Seconds)));
        var (a, b) = (
            Measurement.MedianOf(rounds.Select(static round => round.Now)),
            Measurement.MedianOf(rounds.Select(static round => round.Then))
        );
        Console.WriteLine(
            Invariant($"256 separate clients: {a:N0} writes a second, baseline {b:N0}, ratio {a / b:N2}")
        );

        static Task<double> BenchAsync(MeasuredCluster federation, int seconds) =>
            federation.BenchAsync("--clients=256", "--bundle=1", "--payload=0", "--warmup=6", $"--duration={seconds}");
    }

    /// <summary>Prints what one write costs one replica, against n and the number of callers.</summary>
    public static async Task MeasureSizingAsync(int[] sizes, int[] callerCounts)
    {
        Console.WriteLine(
            "| n | callers | writes a second | processor time, µs | bytes sent | bytes to disk |\n|---|---|---|---|---|---|"
        );
        foreach (var replicas in sizes)
        {
            using var federation = new MeasuredCluster(Checkout.Current, replicas, 7600);
            await federation.StartAsync();
            await federation.Load.RunAsync(Workload.Fill(1024, 0, Keys));
            await federation.Load.RunAsync(Workload.Put(1024, Keys, 3 * replicas)); // more silos warm up more slowly
            foreach (var callers in callerCounts)
            {
                var writes = await federation.Load.MeasureAsync(Workload.Put(callers, Keys, 8, warmUpSeconds: 2));
                Console.WriteLine(
                    Invariant(
                        $"| {replicas} | {callers:N0} | {writes.Rate:N0} | {1e6 * writes.ProcessorTime:N0} | {writes.SentBytes:N0} | {writes.WrittenBytes:N0} |"
                    )
                );
            }
        }
    }

    private static async Task CompareWarmAsync(LoadProcess[] systems, int[] writers)
    {
        foreach (var load in systems)
        {
            await load.RunAsync(Workload.Fill(256, 0, Keys));
            await load.RunAsync(Workload.Put(64, Keys, WarmUpSeconds));
            await load.RunAsync(Workload.Get(64, Keys, Seconds));
        }

        foreach (var callers in (writers is [] ? Writers : writers).OrderDescending())
            await CompareAsync(systems, "writes", Writes(callers), Rounds);
        await CompareAsync(systems, "linearizable reads", Workload.Get(64, Keys, Seconds, warmUpSeconds: 1), Rounds);
    }

    private static Workload Writes(int callers) => Workload.Put(callers, Keys, Seconds, warmUpSeconds: 1);

    private static async Task CompareAsync(LoadProcess[] systems, string name, Workload workload, int roundCount)
    {
        var bySystem = await Turns.TakeAsync(systems, roundCount, system => system.MeasureAsync(workload));
        var rounds = Enumerable
            .Range(0, roundCount)
            .Select(round => Array.ConvertAll(systems, system => bySystem[system][round]))
            .ToList();
        var callers = workload.Callers;
        Print(Invariant($"{name}, {callers:N0} {(callers == 1 ? "caller" : "callers")}"), rounds);
    }

    private static void PrintHead(string ratios)
    {
        var head =
            $"| work | calls a second | {ratios}times the baseline (range of the rounds) | median, ms | p99, ms "
            + "| processor time of one process for each call, µs | context switches of all for each call |";
        Console.WriteLine($"{head}\n|{string.Join("", Enumerable.Repeat("---|", head.Count('|') - 1))}");
    }

    /// <summary>Prints the medians of this checkout, the baseline, and etcd if it has run.</summary>
    private static void Print(string work, List<Measurement[]> rounds)
    {
        Measurement[] all =
        [
            .. rounds[0].Select((_, index) => Measurement.MedianOf(rounds.ConvertAll(round => round[index]))),
        ];
        var ratios = rounds.ConvertAll(static round => round[0].Rate / round[1].Rate);
        string[] cells =
        [
            work,
            Each(static system => $"{system.Rate:N0}"),
            .. all is [var now, var then, var etcd] ? [Ratio(now, etcd), Ratio(then, etcd)] : Array.Empty<string>(),
            Invariant($"{Ratio(all[0], all[1])} ({ratios.Min():N2} to {ratios.Max():N2})"),
            Each(static system => $"{system.Median * 1000:N1}"),
            Each(static system => $"{system.P99 * 1000:N1}"),
            Each(static system => $"{system.ProcessorTime * 1e6:N0}"),
            Each(static system => $"{system.Switches:N2}"),
        ];
        Console.WriteLine($"| {string.Join(" | ", cells)} |");

        string Each(Func<Measurement, FormattableString> figure) =>
            string.Join(" / ", all.Select(system => Invariant(figure(system))));

        static string Ratio(Measurement system, Measurement other) => Invariant($"{system.Rate / other.Rate:N2}");
    }
}
