using static System.FormattableString;

namespace OrleansPbft.Benchmarks;

/// <summary>How fast a cluster is beside others. eng/measure-speed runs this in the repository's root.</summary>
internal static class SpeedReport
{
    private const string Baseline = "artifacts/baseline";
    private const int Rounds = 3;
    private const int Keys = 20_000;
    private const int Seconds = 2;
    private const int WarmUpSeconds = 10;

    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(40);
    private static readonly int[] Writers = [1, 8, 64, 256, 1024];

    /// <summary>Runs a durable federation of four, the baseline's and etcd in turns, and prints their ratios.</summary>
    /// <param name="writers">
    /// The numbers of callers that write. With none it takes five, and measures three new clusters of each instead of one.
    /// </param>
    public static async Task CompareWithEtcdAsync(int[] writers)
    {
        var version = await MeasuredEtcd.ReadVersionAsync();
        Console.WriteLine($"Three figures in a cell are those of this tree, the baseline and {version}.\n");
        PrintHead("times etcd | the baseline, times etcd | ");
        List<Measurement[]> cold = [];
        for (var left = writers is [] ? Rounds : 1; left > 0; left--)
        {
            using var etcd = new MeasuredEtcd();
            using MeasuredCluster now = new(".", 4, 7600, "random"),
                then = new(Baseline, 4, 7620, "random");
            await etcd.StartAsync();
            var theirs = await MeasureNewAsync(etcd.Callers);
            await then.StartAsync();
            var baseline = await MeasureNewAsync(then.Callers);
            await now.StartAsync();
            cold.Add([await MeasureNewAsync(now.Callers), baseline, theirs]);
            if (left > 1)
                continue;
            Print("writes, 1 caller, in seconds 4 to 9 of a new cluster", cold);
            await CompareWarmAsync([now.Callers, then.Callers, etcd.Callers], writers);
        }

        static Task<Measurement> MeasureNewAsync(Callers callers) => callers.MeasureAsync(1, "put", Keys, 5, before: 4);
    }

    /// <summary>Runs local clusters and an Orleans cluster of four, each in turns with the baseline's.</summary>
    public static async Task CompareLocalAsync()
    {
        Console.WriteLine("Two figures in a cell are those of this tree and the baseline.\n");
        PrintHead("");
        foreach (
            var (kind, name) in new[]
            {
                (ClusterKind.LocalInMemory, "local cluster in memory"),
                (ClusterKind.LocalWithJournals, "local cluster with journals"),
                (ClusterKind.OrleansCluster, "Orleans cluster"),
            }
        )
        {
            using MeasuredCluster now = new(".", 4, 7600, "random") { Kind = kind },
                then = new(Baseline, 4, 7620, "random") { Kind = kind };
            foreach (var cluster in (MeasuredCluster[])[now, then])
            {
                await cluster.StartAsync();
                await cluster.Callers.RunAsync(64, "put", Keys, WarmUpSeconds);
                await cluster.Callers.RunAsync(1, "put", Keys, WarmUpSeconds); // other code is hot for one caller
            }

            foreach (var callers in (int[])[64, 1])
                await CompareAsync([now.Callers, then.Callers], $"{name}, writes", callers, "put");
        }
    }

    /// <summary>Runs 256 clients that each have a key of their own, in turns with the baseline.</summary>
    public static async Task CompareSeparateClientsAsync()
    {
        using MeasuredCluster now = new(".", 4, 7600, "random"),
            then = new(Baseline, 4, 7620, "random");
        List<(double Now, double Then)> rounds = [];
        foreach (var federation in (MeasuredCluster[])[now, then])
        {
            await federation.StartAsync();
            await BenchAsync(federation, WarmUpSeconds);
        }

        while (rounds.Count < Rounds)
            rounds.Add((await BenchAsync(now, 2 * Seconds), await BenchAsync(then, 2 * Seconds)));
        var (a, b) = (
            Measurement.MedianOf(rounds.Select(static one => one.Now)),
            Measurement.MedianOf(rounds.Select(static one => one.Then))
        );
        Console.WriteLine(
            Invariant($"256 separate clients: {a:N0} writes a second, baseline {b:N0}, ratio {a / b:N2}")
        );

        static Task<double> BenchAsync(MeasuredCluster federation, int seconds) =>
            federation.BenchAsync("--clients=256", "--bundle=1", "--payload=0", "--warmup=6", $"--duration={seconds}");
    }

    /// <summary>Runs federations whose messages take 40 ms, and compares them with what that alone allows.</summary>
    public static async Task MeasureDistanceAsync(string tree, int[] sizes)
    {
        const int Many = 4096;
        var (write, read) = (5 * Delay.TotalSeconds, 2 * Delay.TotalSeconds);
        Console.WriteLine(
            "| n | lone write | lone read | writes a second of 4,096 callers | views left, by cause |\n|---|---|---|---|---|"
        );
        foreach (var replicas in sizes)
        {
            using var federation = new MeasuredCluster(tree, replicas, 7600, "random") { Delay = Delay };
            await federation.StartAsync();
            var callers = federation.Callers;
            await callers.RunAsync(Many, "fill", 0, Keys);
            var writes = (await callers.RunAsync(Many, "put", Keys, 10, WarmUpSeconds)).Rate;
            var lone = (await callers.RunAsync(1, "put", Keys, 6)).Median;
            var reads = (await callers.RunAsync(1, "get", Keys, Seconds, 1)).Median;
            var causes = (await federation.CountViewChangesAsync()).Select(static one => $"{one.Key} {one.Value}");
            Console.WriteLine(
                Invariant(
                    $"| {replicas} | {lone * 1000:N0} ms, {lone / write:N2} times five delays | {reads * 1000:N0} ms, {reads / read:N2} times two | {writes:N0}, {writes * write / Many:N2} of the limit | {string.Join(", ", causes)} |"
                )
            );
        }
    }

    /// <summary>Prints what one write costs one replica, against n and the number of callers (docs/guides/sizing.md).</summary>
    public static async Task MeasureSizingAsync(int[] sizes)
    {
        Console.WriteLine(
            "| n | callers | writes a second | processor time, µs | bytes sent | bytes to disk |\n|---|---|---|---|---|---|"
        );
        foreach (var replicas in sizes)
        {
            using var federation = new MeasuredCluster(".", replicas, 7600, "random");
            await federation.StartAsync();
            await federation.Callers.RunAsync(1024, "fill", 0, Keys);
            await federation.Callers.RunAsync(1024, "put", Keys, 3 * replicas); // until .NET has compiled all of them
            foreach (var callers in (int[])[1024, 64, 1])
            {
                const int Before = 2,
                    Measured = 8;
                var sent = ReadLoopbackBytes();
                var writes = await federation.Callers.MeasureAsync(callers, "put", Keys, Measured, Before);
                var bytes = (ReadLoopbackBytes() - sent) / (writes.Rate * (Before + Measured) * replicas);
                Console.WriteLine(
                    Invariant(
                        $"| {replicas} | {callers:N0} | {writes.Rate:N0} | {1e6 * writes.ProcessorTime:N0} | {bytes:N0} | {writes.WrittenBytes:N0} |"
                    )
                );
            }
        }

        static double ReadLoopbackBytes() =>
            long.Parse(File.ReadAllText("/sys/class/net/lo/statistics/tx_bytes"), provider: null);
    }

    private static async Task CompareWarmAsync(Callers[] systems, int[] writers)
    {
        foreach (var callers in systems)
        {
            await callers.RunAsync(256, "fill", 0, Keys);
            await callers.RunAsync(64, "put", Keys, WarmUpSeconds);
            await callers.RunAsync(64, "get", Keys, Seconds);
        }

        foreach (var callers in (writers is [] ? Writers : writers).OrderDescending())
            await CompareAsync(systems, "writes", callers, "put");
        await CompareAsync(systems, "linearizable reads", 64, "get");
    }

    private static async Task CompareAsync(Callers[] systems, string name, int callers, string work)
    {
        List<Measurement[]> rounds = [];
        while (rounds.Count < Rounds)
        {
            rounds.Add(new Measurement[systems.Length]);
            foreach (var (index, system) in systems.Index())
                rounds[^1][index] = await system.MeasureAsync(callers, work, Keys, Seconds, before: 1);
        }

        Print(Invariant($"{name}, {callers:N0} {(callers == 1 ? "caller" : "callers")}"), rounds);
    }

    private static void PrintHead(string ratios)
    {
        var head =
            $"| work | calls a second | {ratios}times the baseline | p99, ms "
            + "| processor time of one process for each call, µs | context switches of all for each call |";
        Console.WriteLine($"{head}\n|{string.Join("", Enumerable.Repeat("---|", head.Count('|') - 1))}");
    }

    /// <summary>Prints the medians of this tree, the baseline, and etcd if it has run.</summary>
    private static void Print(string work, List<Measurement[]> rounds)
    {
        Measurement[] all =
        [
            .. rounds[0].Select((_, index) => Measurement.MedianOf(rounds.ConvertAll(round => round[index]))),
        ];
        string[] cells =
        [
            work,
            Each(static one => $"{one.Rate:N0}"),
            .. all is [var now, var then, var etcd] ? [Ratio(now, etcd), Ratio(then, etcd)] : Array.Empty<string>(),
            Ratio(all[0], all[1]),
            Each(static one => $"{one.P99 * 1000:N1}"),
            Each(static one => $"{one.ProcessorTime * 1e6:N0}"),
            Each(static one => $"{one.Switches:N2}"),
        ];
        Console.WriteLine($"| {string.Join(" | ", cells)} |");

        string Each(Func<Measurement, FormattableString> figure) =>
            string.Join(" / ", all.Select(one => Invariant(figure(one))));

        static string Ratio(Measurement one, Measurement other) => Invariant($"{one.Rate / other.Rate:N2}");
    }
}
