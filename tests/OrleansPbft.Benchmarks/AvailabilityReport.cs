using OrleansPbft.Admin;
using static System.FormattableString;

namespace OrleansPbft.Benchmarks;

/// <summary>What a lost or slow primary costs a durable federation, and what an idle silo uses.</summary>
internal static class AvailabilityReport
{
    private const int Keys = 20_000;
    private const int Rounds = 3;

    /// <summary>Prints the slowest call of one caller while the primary's process gets a signal.</summary>
    public static async Task MeasureFailoverAsync(string tree)
    {
        // With the default term, another replica would lead by the time of the signal.
        using var federation = new MeasuredCluster(tree, 4, 7600, "random")
        {
            Settings = ["--Pbft:PrimaryTerm=01:00:00"],
        };
        await federation.StartAsync();
        await federation.Callers.RunAsync(64, "put", Keys, 10); // .NET optimizes the code meanwhile
        Console.WriteLine("| the primary is | longest pause, ms |\n|---|---|");
        foreach (var (signal, name) in new[] { ("TERM", "shut down"), ("KILL", "killed"), ("STOP", "frozen") })
        {
            List<double> pauses = [];
            while (pauses.Count < Rounds)
            {
                var primary = await federation.FindPrimaryAsync();
                var calls = federation.Callers.RunAsync(1, "put", Keys, 2, 1);
                await Task.Delay(TimeSpan.FromSeconds(1.5));
                await federation.SignalAsync(primary, signal);
                pauses.Add(1000 * (await calls).Slowest);
                await federation.ReplaceAsync(primary);
            }

            Console.WriteLine(
                Invariant($"| {name} | {Measurement.MedianOf(pauses):N0} ({pauses.Min():N0} to {pauses.Max():N0}) |")
            );
        }
    }

    /// <summary>Prints the memory of a silo under load, and its processor time 10 to 25 s after that load.</summary>
    public static async Task MeasureIdleAsync(string tree)
    {
        var window = TimeSpan.FromSeconds(15);
        using var federation = new MeasuredCluster(tree, 4, 7600, "random");
        await federation.StartAsync();
        await federation.Callers.RunAsync(256, "put", Keys, 15);
        await Task.Delay(TimeSpan.FromSeconds(10));
        var before = federation.ProcessorTime;
        await Task.Delay(window);
        var share = (federation.ProcessorTime - before) / window;
        Console.WriteLine(
            Invariant($"A silo had at most {federation.PeakMemory:N0} MiB. Idle, it uses {100 * share:N1} % of a core.")
        );
    }

    /// <summary>Prints the throughput that f slow primaries in a row leave to 64 clients.</summary>
    public static async Task MeasureFloorAsync(string tree, int replicas, int seconds)
    {
        using var federation = new MeasuredCluster(tree, replicas, 7600, "random")
        {
            Settings = ["--Pbft:FaultInjection:Enabled=true"],
        };
        await federation.StartAsync();
        await WriteAsync(10); // .NET optimizes the code meanwhile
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
