namespace OrleansPbft.Benchmarks;

/// <summary>Measures the upload of a sealed file, and compares the transfers beside it with transfers alone.</summary>
internal static class FileReport
{
    private const int MiB = 64;

    public static async Task RunAsync(int rounds, int callers, TimeSpan warmUp)
    {
        using var cluster = new BusinessCluster(Checkout.Current, 7600);
        await cluster.StartAsync(BusinessCluster.DeployedLedgerMiB);
        Workload calls = new(WorkloadKind.Transfer, callers, Keys: 10_000) { Duration = TimeSpan.FromSeconds(3) },
            alone = new(WorkloadKind.Upload, Callers: 0, MiB),
            beside = alone with { Callers = callers };
        await cluster.PrepareAsync(calls, warmUp);
        await cluster.Load.RunAsync(beside); // for the JIT compiler
        var results = await Turns.TakeAsync([calls, beside, alone], rounds, async workload =>
        {
            await cluster.Load.SettleAsync();
            var measured = await cluster.Load.RunAsync(workload);
            Progress.Report(
                $"{workload.Kind}: {measured.Rate:N1} a second, beside {measured.Others?.Rate ?? 0:N0} calls"
            );
            return measured;
        });
        MarkdownTable.PrintHead(
            "upload",
            "MiB a second",
            $"beside {callers} callers",
            "their rate, in that without the upload"
        );
        MarkdownTable.PrintRow(
            $"{MiB} MiB",
            $"{Measurement.MedianOf(results[alone]).Rate:N1}",
            $"{Measurement.MedianOf(results[beside]).Rate:N1}",
            Turns.Ratio(results[beside].ConvertAll(static round => round.Others!), results[calls], static round =>
                round.Rate
            )
        );
    }
}
