namespace OrleansPbft.Benchmarks;

/// <summary>Measures the latency, endurance and memory of payments <see cref="Features.AsDeployed"/>.</summary>
internal static class DeployedReport
{
    private const double ReadShare = 0.2;
    private const double MiB = 1 << 20;

    /// <summary>From this median latency on, in seconds, the cluster counts as saturated.</summary>
    private const double SaturatedMedian = 1;

    /// <summary>Offers each rate once, in ascending order, until the cluster is saturated.</summary>
    /// <param name="rates">Payments and reads a second.</param>
    public static async Task MeasureLatencyAsync(Schedule schedule, int[] rates, string plotPath)
    {
        using var cluster = new BusinessCluster(Checkout.Current, 7600);
        await cluster.StartAsync(BusinessCluster.DeployedLedgerMiB);
        await cluster.PrepareAsync(schedule.Payments, schedule.WarmUp);

        List<(int Rate, Measurement Payments, Measurement Reads)> points = [];
        MarkdownTable.PrintHead("offered a second", "answered", "payments: median and p99, ms", "reads");
        foreach (var rate in rates.Order())
        {
            var payments = await cluster.Load.RunAsync(
                schedule.Payments with
                {
                    Rate = (1 - ReadShare) * rate,
                    ReadRate = ReadShare * rate,
                }
            );
            var reads = payments.Others!;
            points.Add((rate, payments, reads));
            MarkdownTable.PrintRow($"{rate:N0}", $"{payments.Rate + reads.Rate:N0}", Format(payments), Format(reads));
            if (payments.Median >= SaturatedMedian)
                break;
        }

        await cluster.AuditAsync();
        Plots.DrawLatencies(plotPath, points, ReadShare);
        Console.WriteLine($"\nThe plot is in {plotPath}.");

        static string Format(Measurement calls) => $"{1000 * calls.Median:N0}, {1000 * calls.P99:N0}";
    }

    /// <summary>
    /// Runs all rounds without a rest, and compares their last sixth with their first. Throws unless ids have expired
    /// and the ledger was pruned.
    /// </summary>
    public static async Task MeasureEnduranceAsync(Schedule schedule, int retentionSeconds, int ledgerMiB)
    {
        using var cluster = new BusinessCluster(Checkout.Current, 7600);
        await cluster.StartAsync(ledgerMiB, $"CallIdRetentionSeconds={retentionSeconds}");
        await cluster.PrepareAsync(schedule.Payments, schedule.WarmUp);

        MarkdownTable.PrintHead(
            "minute",
            "calls a second",
            "p99, ms",
            "a replica, µs",
            "largest silo, MiB",
            "state, MiB",
            "ledger, MiB",
            "entries pruned",
            "disk, MiB"
        );
        List<(double Rate, double Memory)> rounds = [];
        while (rounds.Count < schedule.Rounds)
        {
            var measured = await cluster.Load.MeasureAsync(schedule.Payments);
            var storage = await cluster.Silos.GetStorageAsync();
            rounds.Add((measured.Rate, cluster.Silos.Memory));
            MarkdownTable.PrintRow(
                $"{rounds.Count * schedule.Payments.Duration.TotalMinutes:0.##}",
                $"{measured.Rate:N0}",
                $"{1000 * measured.P99:N0}",
                $"{1e6 * measured.ProcessorTime:N0}",
                $"{rounds[^1].Memory:N0}",
                $"{storage.SizeBytes / MiB:N0}",
                $"{storage.Ledger!.SizeBytes / MiB:N0}",
                $"{storage.Ledger.First:N0}",
                $"{cluster.Silos.Disk:N0}"
            );
        }

        var sixth = Math.Max(1, rounds.Count / 6);
        var ratio = rounds[^sixth..].Sum(static round => round.Rate) / rounds[..sixth].Sum(static round => round.Rate);
        var memories = rounds.Chunk(sixth).Select(static part => $"{part.Average(static round => round.Memory):F0}");
        Console.WriteLine($"\nThe last {sixth} rounds have {ratio:N2} of the rate of the first {sixth}.");
        Console.WriteLine($"Mean memory of each {sixth} rounds: {string.Join(", ", memories)} MiB.");
        Console.WriteLine($"Peak memory: {cluster.Silos.PeakMemory:F0} MiB.");

        await cluster.Load.RunAsync(schedule.Payments with { Kind = WorkloadKind.ReuseFirstId });
        await cluster.AuditAsync();
        if ((await cluster.Silos.GetStorageAsync()).Ledger!.First == 0)
            throw new InvalidOperationException("The ledger was never pruned. Run longer, or lower --ledger.");
        Console.WriteLine("The balances add up, the first id has expired, and the ledger was pruned.");
    }

    /// <summary>Compares the peak memory of two new federations after equally many calls, in four steps.</summary>
    public static async Task ComparePeakMemoryAsync(int callers, int accounts, int calls)
    {
        const int Steps = 4;

        // A light client would make more calls to the slower version.
        var step = new Workload(WorkloadKind.Pay, callers, accounts)
        {
            Features = Features.AsDeployed & ~Features.LightClient,
            Calls = Math.Max(1, calls / Steps),
        };
        using BusinessCluster current = new(Checkout.Current, 7600),
            baseline = new(Checkout.Baseline, 7620);
        BusinessCluster[] both = [current, baseline];
        foreach (var cluster in both)
        {
            await cluster.StartAsync(BusinessCluster.DeployedLedgerMiB);
            await cluster.FillAsync(step);
        }

        List<PeakMemory> peaks = [new("opening the accounts", current, baseline)];
        for (var done = 1; done <= Steps; done++)
        {
            Progress.Report($"Step {done} of {Steps}");
            foreach (var cluster in both)
                await cluster.Load.MeasureAsync(step, untilSettled: true);
            peaks.Add(new($"{done * step.Calls:N0} payments", current, baseline));
        }

        PeakMemory.Print(peaks);
        foreach (var cluster in both)
            await cluster.AuditAsync();
    }
}
