namespace OrleansPbft.Server;

/// <summary>A <see cref="TokenBucket"/> for each key, with a burst of one second's worth. Thread-safe.</summary>
/// <param name="maxKeys">
/// The maximum number of buckets. At the limit, the buckets of all keys that need not wait for a token are evicted. If
/// every key must wait, all buckets are evicted.
/// </param>
internal sealed class TokenBuckets<TKey>(int perSecond, int maxKeys, TimeProvider time)
    where TKey : notnull
{
    private readonly Lock _gate = new();
    private readonly Dictionary<TKey, TokenBucket> _buckets = []; // guarded by _gate

    public void Take(TKey key)
    {
        var now = time.GetTimestamp();
        lock (_gate)
        {
            if (!_buckets.TryGetValue(key, out var bucket))
            {
                if (_buckets.Count >= maxKeys)
                    Evict(now);
                _buckets[key] = bucket = new(perSecond, perSecond, time.TimestampFrequency);
            }

            bucket.Take(now);
        }
    }

    /// <inheritdoc cref="TokenBucket.WaitAt"/>
    public TimeSpan WaitOf(TKey key)
    {
        lock (_gate)
            return _buckets.GetValueOrDefault(key)?.WaitAt(time.GetTimestamp()) ?? TimeSpan.Zero;
    }

    private void Evict(long now)
    {
        foreach (var (key, bucket) in _buckets)
        {
            if (bucket.WaitAt(now) == TimeSpan.Zero)
                _buckets.Remove(key);
        }

        if (_buckets.Count >= maxKeys)
            _buckets.Clear();
    }
}
