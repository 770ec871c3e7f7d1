namespace OrleansPbft.Benchmarks;

/// <summary>A kind of work of <see cref="TargetReport"/>.</summary>
internal enum Target
{
    Transfers,
    Signed,
    Distant,
    New,
    NewApplication,
}

/// <summary>
/// Compares this checkout with the baseline on the work that matters to a consortium. Each kind of work gets new
/// durable federations of four, with a ledger and default settings.
/// </summary>
internal static class TargetReport
{
    /// <summary>How many payments a second arrive at random times at distant members.</summary>
    public const int RandomRate = 200;

    private const int FirstSeconds = 20;

    private static readonly Checkout[] Both = [Checkout.Current, Checkout.Baseline];

    /// <param name="delay">The one-way delay that proxies add for <see cref="Target.Distant"/>.</param>
    public static async Task RunAsync(Target[] targets, Schedule schedule, TimeSpan delay)
    {
        var payments = schedule.Payments with { Features = Features.Ledger | Features.CallIds };
        var signed = payments with { Callers = 64, Users = 64, Features = Features.Ledger | Features.Signed };
        Console.WriteLine(
            $"A cell has the medians of this checkout and the baseline, from {schedule.Rounds} rounds of "
                + $"{payments.Duration.TotalSeconds} s, and their ratio with the range of the rounds."
        );
        MarkdownTable.PrintHead(
            "work",
            "calls a second",
            "median, ms",
            "p99, ms",
            "a replica, µs",
            "serial, µs",
            "the client, µs"
        );
        foreach (var target in targets)
        {
            var (title, measuring) = target switch
            {
                Target.Transfers => (
                    $"transfers, {payments.Callers} callers",
                    CompareAsync(payments with { Kind = WorkloadKind.Transfer }, schedule)
                ),
                Target.Signed => ($"signed calls, {signed.Users} users", CompareAsync(signed, schedule)),
                Target.Distant => (
                    $"distant members, {RandomRate} payments a second",
                    CompareAsync(payments with { Rate = RandomRate }, schedule, delay)
                ),
                Target.NewApplication => (
                    $"payments in the first {FirstSeconds} s of an application, {payments.Callers} callers",
                    CompareNewApplicationsAsync(payments, schedule)
                ),
                _ => ("lone writes in a new federation", CompareNewAsync(schedule)),
            };
            Print(title, await measuring);
        }
    }

    private static async Task<Dictionary<Checkout, List<Measurement>>> CompareAsync(
        Workload calls,
        Schedule schedule,
        TimeSpan delay = default
    )
    {
        using BusinessCluster current = new(Checkout.Current, 7600, hasProxies: delay > TimeSpan.Zero),
            baseline = new(Checkout.Baseline, 7620, hasProxies: delay > TimeSpan.Zero);
        foreach (var cluster in Both.Select(ClusterOf))
        {
            await cluster.StartAsync(BusinessCluster.DeployedLedgerMiB);
            await cluster.PrepareAsync(calls with { Rate = 0 }, schedule.WarmUp);
            cluster.Silos.SetDelay(delay);
        }

        var rounds = await Turns.TakeAsync(Both, schedule.Rounds, async checkout =>
        {
            var measured = await ClusterOf(checkout).Load.MeasureAsync(calls, untilSettled: true);
            Progress.Report($"{checkout}", measured);
            return measured;
        });
        foreach (var cluster in Both.Select(ClusterOf))
            await cluster.AuditAsync();
        return rounds;

        BusinessCluster ClusterOf(Checkout checkout) => checkout == Checkout.Current ? current : baseline;
    }

    /// <summary>Starts a federation with the key-value store for each turn, and writes as soon as its silos answer.</summary>
    private static Task<Dictionary<Checkout, List<Measurement>>> CompareNewAsync(Schedule schedule) =>
        Turns.TakeAsync(Both, schedule.Rounds, async checkout =>
        {
            using var federation = new MeasuredCluster(checkout, 4, 7600);
            await federation.StartAsync($"--option=LedgerMiB={BusinessCluster.DeployedLedgerMiB}");
            var writes = new Workload(WorkloadKind.Put, Callers: 1, Keys: 20_000)
            {
                Duration = schedule.Payments.Duration,
            };
            var measured = await federation.Load.MeasureAsync(writes);
            Progress.Report($"{checkout}", measured);
            return measured;
        });

    /// <summary>Starts a federation with grains for each turn, opens few accounts, and pays without a warm-up.</summary>
    private static Task<Dictionary<Checkout, List<Measurement>>> CompareNewApplicationsAsync(
        Workload payments,
        Schedule schedule
    ) => Turns.TakeAsync(Both, schedule.Rounds, async checkout =>
        {
            using var federation = new BusinessCluster(checkout, 7600);
            var first = payments with { Keys = 20_000, Duration = TimeSpan.FromSeconds(FirstSeconds) };
            await federation.StartAsync(BusinessCluster.DeployedLedgerMiB);
            await federation.FillAsync(first);
            var measured = await federation.Load.MeasureAsync(first);
            Progress.Report($"{checkout}", measured);
            return measured;
        });

    private static void Print(string title, Dictionary<Checkout, List<Measurement>> rounds)
    {
        var (current, baseline) = (rounds[Checkout.Current], rounds[Checkout.Baseline]);
        MarkdownTable.PrintRow(
            title,
            Cell(static round => round.Rate, "N0"),
            Cell(static round => 1000 * round.Median, "N1"),
            Cell(static round => 1000 * round.P99, "N0"),
            Cell(static round => 1e6 * round.ProcessorTime, "N0"),
            Cell(static round => 1e6 * round.SerialTime, "N0"),
            Cell(static round => 1e6 * round.ClientTime, "N0")
        );

        string Cell(Func<Measurement, double> figure, string format) =>
            $"{figure(Measurement.MedianOf(current)).ToString(format)} / "
            + $"{figure(Measurement.MedianOf(baseline)).ToString(format)}: {Turns.Ratio(current, baseline, figure)}";
    }
}
