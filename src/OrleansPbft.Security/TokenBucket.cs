namespace OrleansPbft.Security;

/// <summary>
/// A rate limiter that allows <paramref name="burst"/> events at once, and <paramref name="perSecond"/> in the long
/// run. Thread-safe.
/// </summary>
/// <remarks>
/// The bucket reads no clock. Each call is given a timestamp of a monotonic clock with
/// <paramref name="ticksPerSecond"/> ticks in a second.
/// </remarks>
internal sealed class TokenBucket(int burst, double perSecond, long ticksPerSecond)
{
    /// <summary>
    /// The longest wait, however many tokens were taken. The debt is capped because well-behaved callers may share the
    /// bucket with a flooding caller.
    /// </summary>
    public static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);

    private readonly long _ticksPerToken = Math.Max(1, (long)(ticksPerSecond / perSecond));
    private long _emptyAt = long.MinValue; // the time at which the balance is zero; in the future while in debt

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
