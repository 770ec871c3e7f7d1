using HdrHistogram;

namespace OrleansPbft.Instrumentation.Rates;

/// <summary>Counts durations for each of the last seconds, exact to a sixteenth. Not thread-safe.</summary>
internal sealed class DurationWindow
{
    // Longer durations count as this one: two hours.
    private const long LongestUs = 7_200_000_000;

    private readonly (long Second, IntHistogram Durations)[] _seconds;

    /// <summary>Allocates the counts.</summary>
    /// <param name="seconds">How many seconds to keep, including the current one.</param>
    public DurationWindow(int seconds)
    {
        _seconds = new (long, IntHistogram)[seconds];
        for (var i = 0; i < seconds; i++)
            _seconds[i].Durations = new(LongestUs, numberOfSignificantValueDigits: 1);
    }

    /// <summary>Makes a sum without any durations.</summary>
    public static LongHistogram MakeSum() => new(LongestUs, numberOfSignificantValueDigits: 1);

    /// <summary>Counts a duration.</summary>
    /// <param name="nowUs">Now, in microseconds.</param>
    /// <param name="tookUs">How long it took, in microseconds.</param>
    public void Add(long nowUs, long tookUs)
    {
        var second = nowUs / 1_000_000;
        ref var kept = ref _seconds[second % _seconds.Length];
        if (kept.Second != second)
        {
            kept.Second = second;
            kept.Durations.Reset();
        }

        kept.Durations.RecordValue(Math.Clamp(tookUs, 0, LongestUs));
    }

    /// <summary>Adds the durations of some seconds to a sum.</summary>
    /// <param name="sum">The sum.</param>
    /// <param name="first">The first second.</param>
    /// <param name="last">The last second. There must not be more seconds than are kept.</param>
    public void SumTo(LongHistogram sum, long first, long last)
    {
        for (var second = first; second <= last; second++)
        {
            var kept = _seconds[second % _seconds.Length];
            if (kept.Second == second && kept.Durations.TotalCount > 0)
                sum.Add(kept.Durations);
        }
    }

    /// <summary>A percentile in microseconds; 0 if there are no durations.</summary>
    public static long PercentileOf(LongHistogram sum, double percent) =>
        sum.TotalCount == 0 ? 0 : sum.GetValueAtPercentile(percent);
}
