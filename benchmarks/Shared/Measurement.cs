namespace OrleansPbft.Benchmarks;

/// <summary>The throughput and the latencies that the callers saw in one run.</summary>
/// <param name="Rate">Calls a second.</param>
/// <param name="Median">The median latency, in seconds.</param>
/// <param name="P99">The 99th percentile of the latencies, in seconds.</param>
/// <param name="Slowest">The highest latency, in seconds.</param>
internal sealed record Measurement(double Rate, double Median, double P99, double Slowest)
{
    /// <summary>The number of measured calls in a single run.</summary>
    public long Calls { get; init; }

    /// <summary>The calls of another kind or client in the same run; null if there were none.</summary>
    public Measurement? Others { get; init; }

    /// <summary>The seconds after the last call until its subscriber and projection had caught up.</summary>
    public double CatchUp { get; init; }

    /// <summary>The processor time of an average server process for each call, in seconds; 0 if not measured.</summary>
    public double ProcessorTime { get; init; }

    /// <summary>
    /// The processor time of the busiest server's node thread and grain thread for each call, in seconds. A primary uses
    /// them in turns, so more cores cannot shorten this time.
    /// </summary>
    public double SerialTime { get; init; }

    /// <summary>The processor time of the load process for each call, in seconds; 0 if not measured.</summary>
    public double ClientTime { get; init; }

    /// <summary>The bytes on loopback for each call, divided by the number of servers; 0 if not measured.</summary>
    public double SentBytes { get; init; }

    /// <summary>The context switches of all server processes for each call; 0 if not measured.</summary>
    public double Switches { get; init; }

    /// <summary>The bytes that an average server process writes to disk for each call; 0 if not measured.</summary>
    public double WrittenBytes { get; init; }

    /// <summary>Counts this time too, so that a follower cannot raise the rate by falling behind.</summary>
    public Measurement WithCatchUp(TimeSpan time) =>
        this with
        {
            Rate = Calls / ((Calls / Rate) + time.TotalSeconds),
            CatchUp = CatchUp + time.TotalSeconds,
        };

    /// <summary>Summarizes the calls that returned within <paramref name="duration"/>.</summary>
    public static Measurement Of(IEnumerable<TimeSpan> latencies, TimeSpan duration)
    {
        TimeSpan[] sorted = [.. latencies.Order()];
        if (sorted is [])
            throw new InvalidOperationException("No call was measured. A run needs a caller, and some time or work.");
        return new(sorted.Length / duration.TotalSeconds, Quantile(0.5), Quantile(0.99), Quantile(1))
        {
            Calls = sorted.Length,
        };

        double Quantile(double fraction) => sorted[(int)(fraction * (sorted.Length - 1))].TotalSeconds;
    }

    /// <summary>Combines several rounds by taking the median of each figure.</summary>
    public static Measurement MedianOf(IReadOnlyCollection<Measurement> rounds) =>
        new(
            MedianOf(rounds.Select(static round => round.Rate)),
            MedianOf(rounds.Select(static round => round.Median)),
            MedianOf(rounds.Select(static round => round.P99)),
            MedianOf(rounds.Select(static round => round.Slowest))
        )
        {
            Others = rounds.First().Others is null ? null : MedianOf([.. rounds.Select(static round => round.Others!)]),
            CatchUp = MedianOf(rounds.Select(static round => round.CatchUp)),
            ProcessorTime = MedianOf(rounds.Select(static round => round.ProcessorTime)),
            SerialTime = MedianOf(rounds.Select(static round => round.SerialTime)),
            ClientTime = MedianOf(rounds.Select(static round => round.ClientTime)),
            SentBytes = MedianOf(rounds.Select(static round => round.SentBytes)),
            Switches = MedianOf(rounds.Select(static round => round.Switches)),
            // Few rounds contain a compaction, so a median would leave out the bytes that compactions write.
            WrittenBytes = rounds.Average(static round => round.WrittenBytes),
        };

    public static double MedianOf(IEnumerable<double> values)
    {
        double[] sorted = [.. values.Order()];
        return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }
}
