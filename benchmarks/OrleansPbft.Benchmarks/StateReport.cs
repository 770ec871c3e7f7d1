namespace OrleansPbft.Benchmarks;

/// <summary>Compares reading many states in pages with reading each by a call of its own.</summary>
internal static class StateReport
{
    private const int Grains = 20_000;
    private const int Callers = 64;

    public static async Task RunAsync(int rounds)
    {
        using var cluster = new BusinessCluster(Checkout.Current, 7600);
        await cluster.StartAsync(BusinessCluster.DeployedLedgerMiB);
        await cluster.Load.RunAsync(new(WorkloadKind.OpenAssets, Callers: 16, Grains));
        await cluster.Load.SettleAsync();
        await Turns.TakeAsync([1, Callers], rounds: 8, ReadAsync); // for the JIT compiler
        var results = await Turns.TakeAsync([1, Callers], rounds, ReadAsync);
        MarkdownTable.PrintHead("states", "in pages, s", $"a call each, {Callers} callers", "ratio of the times");
        MarkdownTable.PrintRow(
            $"{Grains:N0}",
            $"{Grains / Measurement.MedianOf(results[1]).Rate:N2}",
            $"{Grains / Measurement.MedianOf(results[Callers]).Rate:N2}",
            Turns.Ratio(results[1], results[Callers], static round => 1 / round.Rate)
        );

        Task<Measurement> ReadAsync(int callers) =>
            cluster.Load.RunAsync(new(WorkloadKind.ReadStates, callers, Grains));
    }
}
