using HdrHistogram;

namespace OrleansPbft.Node;

/// <summary>Counts durations for each of the last seconds, with an error of at most 1/16. Not thread-safe.</summary>
internal sealed class DurationWindow
{
    // Longer durations count as this one: two hours.
    private const long LongestUs = 7_200_000_000;

    private readonly (long Second, IntHistogram Durations)[] _seconds;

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

    /// <summary>Adds the durations of an inclusive range of seconds to a sum, as far as they are kept.</summary>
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
