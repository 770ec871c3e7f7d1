namespace OrleansPbft.Node;

/// <summary>Limits one kind of log entry that others can cause at will. Thread-safe.</summary>
/// <param name="ticksPerSecond">The frequency of the caller's monotonic clock.</param>
/// <param name="burst">How many entries may be written at once.</param>
/// <param name="perSecond">How many entries may be written in the long run.</param>
internal sealed class LogLimiter(long ticksPerSecond, int burst = 3, double perSecond = 0.1)
{
    private readonly Lock _gate = new(); // or concurrent callers could overdraw the bucket
    private readonly TokenBucket _tokens = new(burst, perSecond, ticksPerSecond);
    private long _suppressed;

    /// <summary>The sentence that ends an entry, with a space before it; empty if no entry was left out.</summary>
    public static string Describe(long suppressed) =>
        suppressed == 0 ? "" : $" Similar entries left out: {suppressed}.";

    /// <summary>Returns true if an entry may be written now.</summary>
    /// <param name="suppressed">How many entries were left out since the last entry that was written.</param>
    public bool TryAdmit(long now, out long suppressed)
    {
        bool isAdmitted;
        lock (_gate)
            isAdmitted = _tokens.TryTake(now);
        suppressed = isAdmitted ? TakeSuppressed() : Interlocked.Increment(ref _suppressed);
        return isAdmitted;
    }

    /// <summary>Returns how many entries were left out, and resets the count.</summary>
    public long TakeSuppressed() => Interlocked.Exchange(ref _suppressed, 0);
}
