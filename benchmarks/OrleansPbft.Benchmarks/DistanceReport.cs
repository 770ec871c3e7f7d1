namespace OrleansPbft.Benchmarks;

/// <summary>Measures what the distance between members costs, and counts what ends the batches.</summary>
/// <param name="delays">The one-way delays between any two processes, in ms.</param>
/// <param name="hasLargeBatches">True for the options that the manual advises for distant members.</param>
/// <param name="delayFile">A file into which to write each delay, for a network that adds it; null to use proxies.</param>
internal sealed class DistanceReport(
    Schedule schedule,
    int[] delays,
    int[] callerCounts,
    bool hasLargeBatches,
    string? delayFile
)
{
    private static readonly string[] LargeBatches =
    [
        $"MaxBatchBytes={ProtocolOptions.DistantBatchBytes}",
        $"MaxBatchSize={ProtocolOptions.DistantBatchSize}",
    ];

    public async Task RunAsync(WorkloadKind[] kinds)
    {
        using var cluster = new BusinessCluster(Checkout.Current, 7600, hasProxies: delayFile is null);
        cluster.Silos.HasMetrics = true;
        await cluster.StartAsync(BusinessCluster.DeployedLedgerMiB, hasLargeBatches ? LargeBatches : []);
        MarkdownTable.PrintHead(
            "work",
            "delay, ms",
            "calls a second",
            "times the best rate without delay",
            "median and p99, ms",
            "batches, and the limits that ended them"
        );
        foreach (var kind in kinds)
        {
            await cluster.PrepareAsync(schedule.Payments with { Kind = kind }, schedule.WarmUp);
            await MeasureAsync(cluster, kind);
            await SetDelayAsync(cluster, 0);
        }

        await cluster.AuditAsync();
        Console.WriteLine($"\nThe largest silo's memory has peaked at {cluster.Silos.PeakMemory:N0} MiB.");
    }

    private async Task MeasureAsync(BusinessCluster cluster, WorkloadKind kind)
    {
        List<Turn> turns = [.. from delay in delays from callers in callerCounts select new Turn(delay, callers)];
        var rounds = await Turns.TakeAsync(turns, schedule.Rounds, async turn =>
        {
            await SetDelayAsync(cluster, turn.Delay);
            var before = await cluster.Silos.CountBatchesAsync();
            // The warm-up fills the pipeline, which takes several delays.
            var calls = schedule.Payments with
            {
                Kind = kind,
                Callers = turn.Callers,
                WarmUp = TimeSpan.FromSeconds(2),
            };
            var measured = await cluster.Load.MeasureAsync(calls, untilSettled: true);
            turn.Add(before, await cluster.Silos.CountBatchesAsync());
            Progress.Report($"{kind}:{turn.Callers}, {turn.Delay} ms", measured);
            return measured;
        });
        var local = turns.Where(static turn => turn.Delay == 0).MaxBy(turn => Measurement.MedianOf(rounds[turn]).Rate);
        foreach (var turn in turns)
        {
            var median = Measurement.MedianOf(rounds[turn]);
            MarkdownTable.PrintRow(
                $"{kind}, {turn.Callers:N0} callers",
                $"{turn.Delay}",
                $"{median.Rate:N0}",
                local is null ? "-" : Turns.Ratio(rounds[turn], rounds[local], static round => round.Rate),
                $"{1000 * median.Median:N0}, {1000 * median.P99:N0}",
                turn.Describe()
            );
        }
    }

    private async Task SetDelayAsync(BusinessCluster cluster, int milliseconds)
    {
        if (delayFile is null)
            cluster.Silos.SetDelay(TimeSpan.FromMilliseconds(milliseconds));
        else
            await File.WriteAllTextAsync(delayFile, $"{milliseconds}\n");
    }

    private sealed class Turn(int delay, int callers)
    {
        private readonly Dictionary<string, double> _batches = [];

        public int Delay => delay;

        public int Callers => callers;

        /// <summary>Adds the difference between two results of <see cref="MeasuredCluster.CountBatchesAsync"/>.</summary>
        public void Add(Dictionary<string, double> before, Dictionary<string, double> after)
        {
            foreach (var (limit, count) in after)
                _batches[limit] = _batches.GetValueOrDefault(limit) + count - before[limit];
        }

        public string Describe() =>
            string.Join(", ", from limit in _batches where limit.Value > 0 select $"{limit.Key} {limit.Value}");
    }
}
