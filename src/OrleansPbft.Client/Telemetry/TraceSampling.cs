namespace OrleansPbft.Client;

/// <summary>
/// Samples requests. The first participant that has a listener decides, and the decision travels with the request. So a
/// trace is recorded whole or not at all (docs/internals/hosts.md#traces).
/// </summary>
/// <remarks>
/// With OpenTelemetry's own samplers, .NET allocates a root span even if the sampler drops it. The project's own
/// executables therefore decide earlier, with one <see cref="Ratio"/>. A sampled trace starts with the flag "recorded",
/// which every parent-based sampler respects.
/// </remarks>
internal static class TraceSampling
{
    /// <summary>The maximum number of traces per second that clients, peers or strangers can make a silo record.</summary>
    public const int MaxPerSecond = 100;

    /// <summary>
    /// Travels with a request that is not sampled. Its ids are constant, because they would never be looked up, and other
    /// organisations need not learn the caller's.
    /// </summary>
    public static readonly ActivityContext NotSampled = new(
        ActivityTraceId.CreateFromString("ffffffffffffffffffffffffffffffff"),
        ActivitySpanId.CreateFromString("ffffffffffffffff"),
        ActivityTraceFlags.None
    );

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

    /// <summary>Creates the limiter for <see cref="MaxPerSecond"/>. It takes the time in microseconds.</summary>
    public static TokenBucket CreateLimiter() => new(MaxPerSecond, MaxPerSecond, TimeSpan.MicrosecondsPerSecond);

    /// <summary>
    /// Decides whether a request starts a new trace and, if so, creates the parent context for the root span. Allocates
    /// nothing for a request that is not sampled.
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

    /// <summary>Begins a trace that is always recorded: for errors, view changes, state transfers and recoveries.</summary>
    internal static ActivityContext Always() => RootOf(ActivityTraceId.CreateRandom());

    /// <summary>
    /// Derives the sampling decision from the trace id, so that processes that start the same trace independently make
    /// the same decision.
    /// </summary>
    internal static bool IsChosen(ActivityTraceId trace)
    {
        if (Ratio is not { } ratio)
            return true;
        Span<byte> bytes = stackalloc byte[16];
        trace.CopyTo(bytes);
        return (BitConverter.ToUInt64(bytes[8..]) >> 11) * (1.0 / (1UL << 53)) < ratio;
    }

    /// <summary>Creates a context with a trace id but no span id. A span with this parent is the recorded root of the trace.</summary>
    internal static ActivityContext RootOf(ActivityTraceId trace) => new(trace, default, ActivityTraceFlags.Recorded);
}
