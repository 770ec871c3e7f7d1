using System.Diagnostics.Metrics;

namespace OrleansPbft.Client;

/// <summary>The bounds of the buckets that histograms suggest to exporters.</summary>
internal static class MetricBuckets
{
    /// <summary>Buckets for durations in seconds. They range from the time of one signature to the time of a view change.</summary>
    public static readonly InstrumentAdvice<double> Seconds = new()
    {
        HistogramBucketBoundaries =
        [
            0.0001,
            0.00025,
            0.0005,
            0.001,
            0.0025,
            0.005,
            0.01,
            0.025,
            0.05,
            0.1,
            0.25,
            0.5,
            1,
            2.5,
            5,
            10,
            30,
        ],
    };

    /// <summary>For the number of requests in a batch.</summary>
    public static readonly InstrumentAdvice<long> Counts = new()
    {
        HistogramBucketBoundaries = [0, 1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024],
    };

    /// <summary>Publishes a histogram of durations, with the buckets <see cref="Seconds"/>.</summary>
    public static Histogram<double> Durations(this Meter meter, string name, string description) =>
        meter.CreateHistogram(name, "s", description, tags: null, advice: Seconds);
}
