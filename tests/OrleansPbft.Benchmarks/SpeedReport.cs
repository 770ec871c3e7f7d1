using static System.FormattableString;

namespace OrleansPbft.Benchmarks;

/// <summary>How fast a federation is beside others. eng/measure-speed builds everything, and runs this in the repository's root.</summary>
internal static class SpeedReport
{
    private const int Rounds = 3;
    private const int Keys = 20_000;
    private const int Seconds = 4;
    private const int WarmUpSeconds = 10;

    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(40);
    private static readonly int[] Writers = [1, 8, 64, 256, 1024];

    /// <summary>Runs a durable federation of four and etcd in turns, prints their ratios, and draws the writes.</summary>
    public static async Task CompareWithEtcdAsync()
    {
        var version = await MeasuredEtcd.ReadVersionAsync();
        Console.WriteLine(
            $"| work | calls a second | {version} | ratio | p99, ms | etcd's |\n|---|---|---|---|---|---|"
        );
        List<(Measurement Ours, Measurement Theirs)> cold = [];
        for (var round = 1; round <= Rounds; round++)
        {
            using var etcd = new MeasuredEtcd();
            using var federation = new MeasuredFederation(".", 4, 7600, "random");
            await etcd.StartAsync();
            var theirs = await etcd.Callers.RunAsync(1, "put", Keys, 5, 4);
            await federation.StartAsync();
            cold.Add((await federation.Callers.RunAsync(1, "put", Keys, 5, 4), theirs));
            if (round < Rounds)
                continue;
            Print("writes, 1 caller, in seconds 4 to 9 of a new cluster", cold);
            await CompareWarmAsync(federation.Callers, etcd.Callers, version);
        }
    }

    /// <summary>Runs 256 clients that each have a key of their own, in turns with the baseline.</summary>
    public static async Task CompareSeparateClientsAsync()
    {
        using MeasuredFederation now = new(".", 4, 7600, "random"),
            then = new("artifacts/baseline", 4, 7620, "random");
        List<(double Now, double Then)> rounds = [];
        foreach (var federation in (MeasuredFederation[])[now, then])
        {
            await federation.StartAsync();
            await BenchAsync(federation, 2 * WarmUpSeconds);
        }

        while (rounds.Count < Rounds)
            rounds.Add((await BenchAsync(now, Seconds), await BenchAsync(then, Seconds)));
        var (a, b) = (
            Measurement.MedianOf(rounds.Select(static one => one.Now)),
            Measurement.MedianOf(rounds.Select(static one => one.Then))
        );
        Console.WriteLine(
            Invariant($"256 separate clients: {a:N0} writes a second, baseline {b:N0}, ratio {a / b:N2}")
        );

        static Task<double> BenchAsync(MeasuredFederation federation, int seconds) =>
            federation.BenchAsync("--clients=256", "--bundle=1", "--payload=0", "--warmup=6", $"--duration={seconds}");
    }

    /// <summary>Runs federations whose messages take 40 ms, and compares them with what that alone allows.</summary>
    public static async Task MeasureDistanceAsync(int[] sizes)
    {
        const int Many = 4096;
        var (write, read) = (5 * Delay.TotalSeconds, 2 * Delay.TotalSeconds);
        Console.WriteLine(
            "| n | lone write | lone read | writes a second of 4,096 callers | views left, by cause |\n|---|---|---|---|---|"
        );
        foreach (var replicas in sizes)
        {
            using var federation = new MeasuredFederation(".", replicas, 7600, "random") { Delay = Delay };
            await federation.StartAsync();
            var callers = federation.Callers;
            await callers.RunAsync(Many, "fill", 0, Keys);
            var writes = (await callers.RunAsync(Many, "put", Keys, 20, WarmUpSeconds)).Rate;
            var lone = (await callers.RunAsync(1, "put", Keys, 12)).Median;
            var reads = (await callers.RunAsync(1, "get", Keys, Seconds, 1)).Median;
            var causes = (await federation.CountViewChangesAsync()).Select(static one => $"{one.Key} {one.Value}");
            Console.WriteLine(
                Invariant(
                    $"| {replicas} | {lone * 1000:N0} ms, {lone / write:N2} times five delays | {reads * 1000:N0} ms, {reads / read:N2} times two | {writes:N0}, {writes * write / Many:N2} of the limit | {string.Join(", ", causes)} |"
                )
            );
        }
    }

    private static async Task CompareWarmAsync(Callers ours, Callers theirs, string version)
    {
        foreach (var callers in (Callers[])[ours, theirs])
        {
            await callers.RunAsync(256, "fill", 0, Keys);
            await callers.RunAsync(64, "put", Keys, WarmUpSeconds);
            await callers.RunAsync(64, "get", Keys, Seconds);
        }

        List<(int Callers, Measurement Ours, Measurement Theirs)> writes = [];
        foreach (var callers in Writers.Reverse())
        {
            var (a, b) = await CompareAsync("writes", callers, "put");
            writes.Insert(0, (callers, a, b));
        }

        await CompareAsync("linearizable reads", 64, "get");
        Plots.DrawComparison("docs/images/etcd.svg", writes, version);

        async Task<(Measurement, Measurement)> CompareAsync(string name, int callers, string work)
        {
            List<(Measurement, Measurement)> rounds = [];
            while (rounds.Count < Rounds)
                rounds.Add(
                    (
                        await ours.RunAsync(callers, work, Keys, Seconds, 1),
                        await theirs.RunAsync(callers, work, Keys, Seconds, 1)
                    )
                );
            return Print(Invariant($"{name}, {callers:N0} {(callers == 1 ? "caller" : "callers")}"), rounds);
        }
    }

    private static (Measurement Ours, Measurement Theirs) Print(
        string work,
        List<(Measurement Ours, Measurement Theirs)> rounds
    )
    {
        var a = Measurement.MedianOf(rounds.ConvertAll(static one => one.Ours));
        var b = Measurement.MedianOf(rounds.ConvertAll(static one => one.Theirs));
        Console.WriteLine(
            Invariant(
                $"| {work} | {a.Rate:N0} | {b.Rate:N0} | {a.Rate / b.Rate:N2} | {a.P99 * 1000:N0} | {b.P99 * 1000:N0} |"
            )
        );
        return (a, b);
    }
}
