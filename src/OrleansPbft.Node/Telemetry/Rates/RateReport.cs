namespace OrleansPbft.Node;

/// <summary>Reports throughput and latency, from the counts of this process's replicas.</summary>
internal sealed class RateReport(ReplicaRates[] replicas)
{
    private const int RecentSeconds = 10;
    private const int HistorySeconds = 120;
    private const long SecondUs = 1_000_000;

    public LiveDocument Measure(Instant now)
    {
        var current = now.Microseconds / SecondUs;
        var last = current - 1; // the last complete second
        var furthest = replicas.MaxBy(static replica => replica.Executed);
        var work = furthest?.WorkOf(last) ?? default;
        var recent = DurationWindow.MakeSum();
        foreach (var replica in replicas)
            replica.SumLatenciesTo(recent, current - RecentSeconds, current);
        return new(
            OperationsPerSecond: work.Operations,
            BatchesPerSecond: work.Batches,
            BatchMean: BatchMean(furthest, current),
            Phases: MeasurePhases(current),
            History: MeasureHistory(furthest, last),
            Latency: Describe(recent)
        );
    }

    /// <summary>Measures how long recent flushes of the replica's journal took; null if there were none.</summary>
    public static LatencyDocument? MeasureFlushes(ReplicaRates replica, Instant now)
    {
        var current = now.Microseconds / SecondUs;
        var sum = DurationWindow.MakeSum();
        replica.SumFlushesTo(sum, current - RecentSeconds, current);
        return Describe(sum);
    }

    private static LatencyDocument? Describe(LongHistogram sum) =>
        sum.TotalCount == 0
            ? null
            : new(
                P50Us: DurationWindow.PercentileOf(sum, 50),
                P90Us: DurationWindow.PercentileOf(sum, 90),
                P99Us: DurationWindow.PercentileOf(sum, 99)
            );

    private static double BatchMean(ReplicaRates? furthest, long current)
    {
        var (batches, requests) = (0L, 0L);
        for (var second = current - RecentSeconds; furthest is not null && second <= current; second++)
        {
            var work = furthest.WorkOf(second);
            batches += work.Batches;
            requests += work.Requests;
        }

        return batches == 0 ? 0 : Math.Round((double)requests / batches, 2);
    }

    private LivePhaseDocument[] MeasurePhases(long current)
    {
        var phases = new List<LivePhaseDocument>();
        var sum = DurationWindow.MakeSum();
        foreach (var replica in replicas)
        {
            for (var phase = 0; phase < LivePhaseDocument.Phases.Count; phase++)
            {
                sum.Reset();
                replica.SumPhaseTo(sum, phase, current - RecentSeconds, current);
                if (sum.TotalCount == 0)
                    continue;
                phases.Add(
                    new(
                        replica.Replica,
                        Phase: LivePhaseDocument.Phases[phase],
                        P50Us: DurationWindow.PercentileOf(sum, 50),
                        P99Us: DurationWindow.PercentileOf(sum, 99),
                        Count: sum.TotalCount
                    )
                );
            }
        }

        return [.. phases];
    }

    private LivePointDocument[] MeasureHistory(ReplicaRates? furthest, long last)
    {
        if (furthest is null)
            return [];
        var points = new LivePointDocument[HistorySeconds];
        var sum = DurationWindow.MakeSum();
        for (var i = 0; i < points.Length; i++)
        {
            var second = last - HistorySeconds + 1 + i;
            sum.Reset();
            foreach (var replica in replicas)
                replica.SumLatenciesTo(sum, second, second);
            points[i] = new(
                At: new Instant((second + 1) * SecondUs).ToDateTimeOffset().UtcDateTime,
                OperationsPerSecond: furthest.WorkOf(second).Operations,
                P50Us: DurationWindow.PercentileOf(sum, 50),
                P99Us: DurationWindow.PercentileOf(sum, 99)
            );
        }

        return points;
    }
}
