namespace OrleansPbft.Benchmarks;

/// <summary>Compares the time for a page of an index or a history among a million grains and among 10,000.</summary>
/// <remarks>Each federation has one member, so that the least possible time for the network hides the time for the rows.</remarks>
internal static class PageReport
{
    public static async Task RunAsync(int rounds)
    {
        using var large = new MeasuredCluster(Checkout.Current, 1, 7600) { Grains = Checkout.Current.Business };
        using var small = new MeasuredCluster(Checkout.Current, 1, 7620) { Grains = Checkout.Current.Business };
        Dictionary<MeasuredCluster, int> grains = new() { [large] = 1_000_000, [small] = 10_000 };
        foreach (var (cluster, count) in grains)
        {
            await cluster.StartAsync();
            await cluster.Load.RunAsync(new(WorkloadKind.OpenAssets, Callers: 16, count));
            await cluster.Load.SettleAsync();
        }

        MarkdownTable.PrintHead("a page of 50", "median among a million, ms", "among 10,000", "ratio");
        foreach (
            var (kind, name) in new[] { (WorkloadKind.FindAssets, "index"), (WorkloadKind.ReadHistory, "history") }
        )
        {
            await Turns.TakeAsync([large, small], rounds: 4, ReadAsync); // for the JIT compiler
            var results = await Turns.TakeAsync([large, small], rounds, ReadAsync);
            MarkdownTable.PrintRow(
                name,
                $"{1000 * Measurement.MedianOf(results[large]).Median:N2}",
                $"{1000 * Measurement.MedianOf(results[small]).Median:N2}",
                Turns.Ratio(results[large], results[small], static round => round.Median)
            );

            Task<Measurement> ReadAsync(MeasuredCluster cluster) =>
                cluster.Load.RunAsync(new(kind, Callers: 1, grains[cluster]) { Duration = TimeSpan.FromSeconds(2) });
        }
    }
}
