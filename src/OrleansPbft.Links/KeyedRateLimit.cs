namespace OrleansPbft.Links;

/// <summary>
/// A rate limit for each key, with up to one second's worth saved up. It refuses nothing: a key that goes beyond the
/// limit gets a debt, and has to wait until time has paid it off. Thread-safe.
/// </summary>
/// <param name="perSecond">The limit; 1 or more.</param>
/// <param name="maxKeys">The most keys that are remembered. When they are too many, those without a
/// debt are forgotten, or all if that makes no room.</param>
/// <param name="time">The clock.</param>
internal sealed class KeyedRateLimit<TKey>(int perSecond, int maxKeys, TimeProvider time)
    where TKey : notnull
{
    /// <summary>The longest wait, whatever a key did. Others may share the key, for example an address.</summary>
    public static readonly TimeSpan MaxDebt = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly Dictionary<TKey, long> _free = []; // gate; when each key's debt is paid off
    private readonly long _step = Math.Max(1, time.TimestampFrequency / perSecond);

    /// <summary>Counts one event for a key.</summary>
    public void Charge(TKey key)
    {
        var now = time.GetTimestamp();
        lock (_gate)
        {
            if (_free.Count >= maxKeys && !_free.ContainsKey(key))
                Forget(now);
            var free = Math.Max(_free.GetValueOrDefault(key), now - time.TimestampFrequency) + _step;
            _free[key] = Math.Min(free, now + (long)(MaxDebt.TotalSeconds * time.TimestampFrequency));
        }
    }

    /// <summary>How long the key has to wait until its debt is paid off. Zero if it has none.</summary>
    public TimeSpan WaitOf(TKey key)
    {
        lock (_gate)
        {
            if (!_free.TryGetValue(key, out var free))
                return TimeSpan.Zero;
            var now = time.GetTimestamp();
            return free > now ? time.GetElapsedTime(now, free) : TimeSpan.Zero;
        }
    }

    private void Forget(long now)
    {
        foreach (var (key, free) in _free.ToArray())
        {
            if (free <= now)
                _free.Remove(key);
        }

        if (_free.Count >= maxKeys)
            _free.Clear();
    }
}
