using OrleansPbft.Admin;
using static System.FormattableString;

namespace OrleansPbft.Benchmarks;

/// <summary>Measures what a failed or slow primary costs a durable federation, and a silo's memory.</summary>
internal static class AvailabilityReport
{
    private const int Keys = 20_000;
    private const int Rounds = 3;
    private const string HarmlessSignal = "CONT";

    private static readonly (string Signal, string Name)[] Signals =
    [
        (HarmlessSignal, "left alone"),
        ("TERM", "shut down"),
        ("KILL", "killed"),
        ("STOP", "frozen"),
    ];

    /// <summary>
    /// Prints the slowest call of one caller while the primary's process gets a signal. That is measured in new
    /// federations, whose processes still compile their code, and in a federation that has had load.
    /// </summary>
    public static async Task MeasureFailoverAsync(Checkout checkout)
    {
        using var warm = Create(port: 7600);
        await warm.StartAsync();
        await warm.Load.RunAsync(Workload.Put(64, Keys, 10));
        Console.WriteLine("| the primary is | longest pause in a new federation, ms | after load |\n|---|---|---|");
        foreach (var (signal, name) in Signals)
        {
            List<double> ofNew = [];
            List<double> ofWarm = [];
            while (ofNew.Count < Rounds)
            {
                ofNew.Add(await MeasureNewAsync(signal));
                var primary = await warm.FindPrimaryAsync();
                ofWarm.Add(await MeasurePauseAsync(warm, primary, signal));
                if (signal != HarmlessSignal)
                    await warm.ReplaceAsync(primary);
            }

            Console.WriteLine($"| {name} | {Describe(ofNew)} | {Describe(ofWarm)} |");
        }

        // Primaries rotate under load. A long term ensures that the replica is still primary when it gets the signal.
        MeasuredCluster Create(int port) => new(checkout, 4, port) { Settings = ["--Pbft:PrimaryTerm=01:00:00"] };

        async Task<double> MeasureNewAsync(string signal)
        {
            using var federation = Create(port: 7610);
            await federation.StartAsync();
            await federation.Load.RunAsync(Workload.Put(1, Keys, 2)); // connects the client
            return await MeasurePauseAsync(federation, await federation.FindPrimaryAsync(), signal);
        }

        static async Task<double> MeasurePauseAsync(MeasuredCluster federation, int primary, string signal)
        {
            var calls = federation.Load.RunAsync(Workload.Put(1, Keys, 2, warmUpSeconds: 1));
            await Task.Delay(TimeSpan.FromSeconds(1.5));
            await federation.SignalAsync(primary, signal);
            return 1000 * (await calls).Slowest;
        }

        static string Describe(List<double> pauses) =>
            Invariant($"{Measurement.MedianOf(pauses):N0} ({pauses.Min():N0} to {pauses.Max():N0})");
    }

    /// <summary>
    /// Prints the throughput of 64 clients when f consecutive primaries are slow, and when none is slow.
    /// </summary>
    public static async Task MeasureFloorAsync(Checkout checkout, int replicas, int seconds)
    {
        using var federation = new MeasuredCluster(checkout, replicas, 7600)
        {
            Settings = ["--Pbft:FaultInjection:Enabled=true"],
        };
        await federation.StartAsync();
        await WriteAsync(10); // warms up the JIT compiler
        var before = await WriteAsync(seconds / 2);
        await SetFaultsAsync("slow");
        var slow = await WriteAsync(seconds);
        await SetFaultsAsync(null);
        var healthy = (before + await WriteAsync(seconds / 2)) / 2;
        Console.WriteLine(
            Invariant(
                $"n = {replicas}: {healthy:N0} op/s when healthy, {slow:N0} with slow primaries: {slow / healthy:N2}"
            )
        );

        Task<double> WriteAsync(int duration) =>
            federation.BenchAsync("--clients=64", "--bundle=1", "--payload=16", "--warmup=2", $"--duration={duration}");

        async Task SetFaultsAsync(string? mode)
        {
            for (var replica = 0; replica < (replicas - 1) / 3; replica++)
                await FaultAnswer.SetAsync(federation.EndpointOf(replica), replica, mode);
        }
    }
}
