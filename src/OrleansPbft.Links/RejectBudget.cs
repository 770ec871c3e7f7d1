namespace OrleansPbft.Links;

/// <summary>
/// Limits how many invalid envelopes per second a port checks for all its connections together. A connection that sends
/// one more has to pause. Thread-safe.
/// </summary>
/// <remarks>
/// Rejecting a bad signature takes as long as verifying a good one. Without this limit, many connections that each send
/// a few bad ones could take the processor from everybody else.
/// </remarks>
internal sealed class RejectBudget(int perSecond, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly long _step = Math.Max(1, time.TimestampFrequency / perSecond);

    // Gate; when the next one fits in; up to one second's worth is saved up.
    private long _free = time.GetTimestamp() - time.TimestampFrequency;

    /// <summary>Counts one invalid envelope. Returns how long its connection must not be read.</summary>
    public TimeSpan Charge()
    {
        var now = time.GetTimestamp();
        lock (_gate)
        {
            _free = Math.Max(_free, now - time.TimestampFrequency) + _step;
            return _free <= now ? TimeSpan.Zero : time.GetElapsedTime(now, _free);
        }
    }
}
