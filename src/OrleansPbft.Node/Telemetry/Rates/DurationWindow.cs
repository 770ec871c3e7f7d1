namespace OrleansPbft.Node;

/// <summary>Keeps a histogram of durations for each recent second, with a relative error of at most 1/16. Not thread-safe.</summary>
internal sealed class DurationWindow
{
    // Durations are capped at two hours.
    private const long LongestUs = 7_200_000_000;

    private readonly (long Second, IntHistogram Durations)[] _seconds;

    /// <param name="seconds">How many seconds to keep, including the current second.</param>
    public DurationWindow(int seconds)
    {
        _seconds = new (long, IntHistogram)[seconds];
        for (var i = 0; i < seconds; i++)
            _seconds[i].Durations = new(LongestUs, numberOfSignificantValueDigits: 1);
    }

    /// <summary>Creates an empty histogram for use with <see cref="SumTo"/>.</summary>
    public static LongHistogram MakeSum() => new(LongestUs, numberOfSignificantValueDigits: 1);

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

    /// <summary>
    /// Adds the histograms of an inclusive range of seconds to <paramref name="sum"/>. Seconds that are no longer kept
    /// are skipped.
    /// </summary>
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
