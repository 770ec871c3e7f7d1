using Microsoft.Extensions.Diagnostics.Metrics.Testing;

namespace OrleansPbft.Tests;

/// <summary>Reads counters, which report their sums only on demand.</summary>
internal static class CounterSums
{
    /// <summary>The sum of all series now, or of those that match.</summary>
    public static long ReadSum(
        this MetricCollector<long> counter,
        Func<CollectedMeasurement<long>, bool>? matches = null
    )
    {
        lock (counter)
        {
            counter.RecordObservableInstruments();
            return counter
                .GetMeasurementSnapshot(clear: true)
                .Where(matches ?? (static _ => true))
                .Sum(static series => series.Value);
        }
    }
}
