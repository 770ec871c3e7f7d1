namespace OrleansPbft.Benchmarks;

/// <summary>Compares calls that bring a sealed value with calls that bring the same value in plain.</summary>
internal static class SealedReport
{
    private const int Grains = 10_000;

    public static async Task RunAsync(Schedule schedule)
    {
        using var cluster = new BusinessCluster(Checkout.Current, 7600);
        await cluster.StartAsync(BusinessCluster.DeployedLedgerMiB);
        WorkloadKind[] kinds = [WorkloadKind.Offer, WorkloadKind.OfferSealed];
        // As in BusinessCluster.PrepareAsync, few callers get the code optimized that runs once for a batch.
        await cluster.Load.RunAsync(CallsOf(WorkloadKind.Offer) with { Callers = 4, Duration = 7 * schedule.WarmUp });
        foreach (var kind in kinds)
            await cluster.Load.RunAsync(CallsOf(kind) with { Duration = schedule.WarmUp });
        var results = await Turns.TakeAsync(kinds, schedule.Rounds, async kind =>
        {
            var measured = await cluster.Load.MeasureAsync(CallsOf(kind), untilSettled: true);
            Progress.Report($"{kind}", measured);
            return measured;
        });
        MarkdownTable.PrintHead("1 KiB", "calls a second", "ratio", "a replica, µs", "the client, µs");
        foreach (var kind in kinds)
        {
            var median = Measurement.MedianOf(results[kind]);
            MarkdownTable.PrintRow(
                kind == WorkloadKind.Offer ? "plain" : "sealed for two",
                $"{median.Rate:N0}",
                Turns.Ratio(results[kind], results[WorkloadKind.Offer], static round => round.Rate),
                $"{1e6 * median.ProcessorTime:N0}",
                $"{1e6 * median.ClientTime:N0}"
            );
        }

        Workload CallsOf(WorkloadKind kind) => schedule.Payments with { Kind = kind, Keys = Grains };
    }
}
