using HdrHistogram;

namespace OrleansPbft.ClientConsole.Bench;

/// <summary>Counts durations from 1 µs to over two hours, each to within 1/128 of its value. Only one thread may write.</summary>
internal sealed class LatencyHistogram
{
    /// <summary>The longest recordable duration: 2^33 µs, which is 2.4 hours. Longer durations are clamped to this value.</summary>
    public const long MaxMicroseconds = (1L << 33) - 1;

    private readonly LongHistogram _microseconds = new(MaxMicroseconds, numberOfSignificantValueDigits: 2);
    private long _max;

    /// <summary>How many durations were recorded.</summary>
    public long Count => _microseconds.TotalCount;

    /// <summary>The exact longest duration; zero if there is none.</summary>
    public TimeSpan Max => TimeSpan.FromMicroseconds(_max);

    /// <summary>Records one duration. A negative one counts as zero.</summary>
    public void Record(TimeSpan duration)
    {
        var microseconds = Math.Clamp((long)duration.TotalMicroseconds, 0, MaxMicroseconds);
        _microseconds.RecordValue(microseconds);
        _max = Math.Max(_max, microseconds);
    }

    public void Add(LatencyHistogram other)
    {
        _microseconds.Add(other._microseconds);
        _max = Math.Max(_max, other._max);
    }

    /// <summary>Finds a percentile (0 to 100), at most 1/128 too high. Zero if nothing was recorded.</summary>
    public TimeSpan Percentile(double percent)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(percent);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(percent, 100);
        return Count == 0
            ? TimeSpan.Zero
            : TimeSpan.FromMicroseconds(Math.Min(_microseconds.GetValueAtPercentile(percent), _max));
    }
}
