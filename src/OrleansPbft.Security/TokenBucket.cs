namespace OrleansPbft.Security;

/// <summary>
/// The rate limiter: it allows <paramref name="burst"/> events at once, and <paramref name="perSecond"/> in the long
/// run. Thread-safe.
/// </summary>
/// <remarks>
/// It reads no clock. Each call gets the time of a monotonic one, which counts <paramref name="ticksPerSecond"/>.
/// </remarks>
internal sealed class TokenBucket(int burst, double perSecond, long ticksPerSecond)
{
    /// <summary>The longest wait, however many tokens were taken. Correct callers may share the bucket.</summary>
    public static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);

    private readonly long _ticksPerToken = Math.Max(1, (long)(ticksPerSecond / perSecond));
    private long _emptyAt = long.MinValue; // when it had no tokens; in the future while it is in debt

    public bool HasToken(long now) => Volatile.Read(ref _emptyAt) <= now - _ticksPerToken;

    /// <summary>Takes a token if there is one. Concurrent callers may overdraw the bucket by one token each.</summary>
    public bool TryTake(long now)
    {
        if (!HasToken(now))
            return false;
        Take(now);
        return true;
    }

    /// <summary>Takes tokens, and goes into debt if there are too few. Returns the new <see cref="WaitAt"/>.</summary>
    public TimeSpan Take(long now, long tokens = 1)
    {
        var ifFull = now - (burst * _ticksPerToken);
        var latest = now + (long)(MaxWait.TotalSeconds * ticksPerSecond);
        while (true)
        {
            var before = Volatile.Read(ref _emptyAt);
            var after = Math.Min(Math.Max(before, ifFull) + (tokens * _ticksPerToken), latest);
            if (Interlocked.CompareExchange(ref _emptyAt, after, before) == before)
                return WaitAt(now);
        }
    }

    /// <summary>How long it takes until the debt is paid; zero if there is none.</summary>
    public TimeSpan WaitAt(long now)
    {
        var debt = Math.Max(Volatile.Read(ref _emptyAt), now) - now;
        return new((long)(debt * ((double)TimeSpan.TicksPerSecond / ticksPerSecond)));
    }
}
