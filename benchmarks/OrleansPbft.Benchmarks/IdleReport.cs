namespace OrleansPbft.Benchmarks;

/// <summary>Compares the processor time of idle silos with the baseline's silos, which run at the same time.</summary>
internal static class IdleReport
{
    private const int Callers = 16;
    private const int Keys = 2000;

    /// <summary>Writes to each cluster, lets the clusters rest, and measures. Each cluster's client stays connected.</summary>
    public static async Task RunAsync(TimeSpan rest, TimeSpan window)
    {
        string[] names = ["federation, key-value store", "federation, grains", "local cluster"];
        var (current, baseline) = (ClustersOf(Checkout.Current, 7600), ClustersOf(Checkout.Baseline, 7620));
        MeasuredCluster[] all = [.. current.Zip(baseline).SelectMany(static pair => new[] { pair.Second, pair.First })];
        try
        {
            // A young process still compiles code, so the clusters that are compared must have the same age.
            foreach (var (ours, theirs) in current.Zip(baseline))
                await Task.WhenAll(ours.StartAsync(), theirs.StartAsync());
            foreach (var cluster in all)
            {
                var kind = cluster.Grains is null ? WorkloadKind.Fill : WorkloadKind.Pay;
                await cluster.Load.RunAsync(new(kind, Callers, Keys) { Calls = Keys });
            }

            await Task.Delay(rest);
            var before = all.ToDictionary(static cluster => cluster, static cluster => cluster.ProcessorTime);
            await Task.Delay(window);

            MarkdownTable.PrintHead("idle silo", "% of a core", "baseline", "ratio");
            foreach (var (name, ours, theirs) in names.Zip(current.Select(PercentOf), baseline.Select(PercentOf)))
                MarkdownTable.PrintRow(name, $"{ours:N2}", $"{theirs:N2}", $"{ours / theirs:N2}");

            double PercentOf(MeasuredCluster cluster) => 100 * (cluster.ProcessorTime - before[cluster]) / window;
        }
        finally
        {
            Array.ForEach(all, static cluster => cluster.Dispose());
        }
    }

    private static MeasuredCluster[] ClustersOf(Checkout checkout, int port) =>
        [
            new(checkout, 4, port),
            new(checkout, 4, port + 4) { Grains = checkout.Business },
            new(checkout, 4, port + 8) { Kind = ClusterKind.LocalInMemory },
        ];
}
