using System.Diagnostics;
using OrleansPbft.Security;

namespace OrleansPbft.Client;

/// <summary>
/// Chooses which requests without a trace begin one. A request that is not chosen costs only a random number.
/// </summary>
/// <remarks>
/// OpenTelemetry's samplers decide later. Even if a sampler says no, .NET has made the span by then. So this class
/// decides first, once for the whole process. A chosen trace begins with the flag "recorded", which every sampler that
/// respects parents accepts.
/// </remarks>
internal static class TraceSampling
{
    /// <summary>The most traces that others can make a replica record in a second.</summary>
    public const int MaxPerSecond = 100;

    // NaN if the samplers of the listeners decide.
    private static double _ratio = double.NaN;

    /// <summary>
    /// The share of requests that begin a trace, from 0 (none) to 1 (all). Null, the default, leaves the choice to the
    /// listeners' samplers.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The ratio is below 0 or above 1.</exception>
    public static double? Ratio
    {
        get
        {
            var ratio = Volatile.Read(ref _ratio);
            return double.IsNaN(ratio) ? null : ratio;
        }
        set
        {
            if (value is { } ratio && !(ratio is >= 0 and <= 1))
                throw new ArgumentOutOfRangeException(nameof(value), value, "The ratio must be 0 to 1.");
            Volatile.Write(ref _ratio, value ?? double.NaN);
        }
    }

    /// <summary>Makes the limiter for <see cref="MaxPerSecond"/>. It takes the time in microseconds.</summary>
    public static TokenBucket CreateLimiter() => new(MaxPerSecond, MaxPerSecond, TimeSpan.MicrosecondsPerSecond);

    /// <summary>
    /// Decides whether a request without a trace begins one, and makes the parent of its first span. Allocates nothing
    /// if it does not.
    /// </summary>
    internal static bool TryBegin(out ActivityContext root)
    {
        root = default;
        if (Ratio is not { } ratio)
            return true;
        if (ratio <= 0 || Random.Shared.NextDouble() >= ratio)
            return false;
        root = RootOf(ActivityTraceId.CreateRandom());
        return true;
    }

    /// <summary>
    /// Begins a trace that is always recorded: for errors, view changes, state transfers and recoveries.
    /// </summary>
    internal static ActivityContext Always() => RootOf(ActivityTraceId.CreateRandom());

    /// <summary>
    /// Decides by its id whether a trace is recorded. Processes that begin the same trace by themselves so decide
    /// alike.
    /// </summary>
    internal static bool IsChosen(ActivityTraceId trace)
    {
        if (Ratio is not { } ratio)
            return true;
        Span<byte> bytes = stackalloc byte[16];
        trace.CopyTo(bytes);
        return (BitConverter.ToUInt64(bytes[8..]) >> 11) * (1.0 / (1UL << 53)) < ratio;
    }

    /// <summary>Makes a parent without a span. The span under it is recorded, and is the first of its trace.</summary>
    internal static ActivityContext RootOf(ActivityTraceId trace) => new(trace, default, ActivityTraceFlags.Recorded);
}
