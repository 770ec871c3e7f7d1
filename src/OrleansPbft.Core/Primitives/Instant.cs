namespace OrleansPbft;

/// <summary>A point in time, in microseconds since 1970-01-01T00:00:00Z.</summary>
/// <remarks>
/// The protocol never reads a clock. Its host passes the time in with each input, and that time never goes backwards
/// within one process.
/// </remarks>
/// <param name="Microseconds">May be any value; hosts give wall-clock time, simulations virtual time.</param>
internal readonly record struct Instant(long Microseconds) : IComparable<Instant>
{
    /// <summary>Later than every real instant. It stands for "never".</summary>
    internal static Instant Never => new(long.MaxValue);

    /// <summary>The same point in time, in UTC.</summary>
#pragma warning disable RS0030 // The core must not read a clock, and these conversions read none.
    public DateTimeOffset ToDateTimeOffset() => DateTimeOffset.UnixEpoch.AddMicroseconds(Microseconds);

    /// <summary>The same point in time, in whole microseconds.</summary>
    public static Instant Of(DateTimeOffset time) =>
        new((time - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond);
#pragma warning restore RS0030

    public int CompareTo(Instant other) => Microseconds.CompareTo(other.Microseconds);

    /// <summary>This instant plus <paramref name="span"/>, but never beyond <see cref="Never"/>.</summary>
    public Instant Plus(TimeSpan span)
    {
        var micros = span.Ticks / TimeSpan.TicksPerMicrosecond;
        return micros > 0 && Microseconds > long.MaxValue - micros ? Never : new(Microseconds + micros);
    }

    /// <summary>How long after <paramref name="earlier"/> this is; negative when it is before.</summary>
    public TimeSpan Since(Instant earlier) => TimeSpan.FromMicroseconds(Microseconds - earlier.Microseconds);

    internal static Instant Min(Instant left, Instant right) => left < right ? left : right;

    internal static Instant Max(Instant left, Instant right) => left > right ? left : right;

    public static bool operator <(Instant left, Instant right) => left.Microseconds < right.Microseconds;

    public static bool operator >(Instant left, Instant right) => left.Microseconds > right.Microseconds;

    public static bool operator <=(Instant left, Instant right) => left.Microseconds <= right.Microseconds;

    public static bool operator >=(Instant left, Instant right) => left.Microseconds >= right.Microseconds;
}
