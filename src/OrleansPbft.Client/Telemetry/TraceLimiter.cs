namespace OrleansPbft.Client;

/// <summary>Samples the requests that arrive at a silo, and limits how many of them it traces. Thread-safe.</summary>
internal sealed class TraceLimiter
{
    // Separate limits, so that a flood of requests without a context does not displace the traces of callers.
    private readonly TokenBucket _continued = TraceSampling.CreateLimiter();
    private readonly TokenBucket _begun = TraceSampling.CreateLimiter();

    /// <summary>Decides whether a request is traced here.</summary>
    /// <param name="trace">
    /// The context that came with the request. If there was none, it becomes the parent for the root of a new trace.
    /// </param>
    public bool TryAdmit(ref ActivityContext trace, Instant now) =>
        trace == default
            ? TraceSampling.TryBegin(out trace) && _begun.TryTake(now.Microseconds)
            : trace.IsSampled() && _continued.TryTake(now.Microseconds);
}
