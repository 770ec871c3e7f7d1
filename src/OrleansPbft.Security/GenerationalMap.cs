namespace OrleansPbft.Security;

/// <summary>A bounded map with approximate least-recently-used eviction. Thread-safe.</summary>
/// <remarks>
/// It has two generations, and drops the older one as a whole. An entry that is found in the old generation moves to
/// the young one, so whatever is in use stays. There are never more entries than the capacity. BitFaster 2.6.1's caches
/// do not fit the path of each request: they allocate for each entry, and <c>FastConcurrentLru</c> keeps unread entries
/// in only a fifth of its capacity, where this map keeps half.
/// </remarks>
internal sealed class GenerationalMap<TKey, TValue>(int capacity, Action<TValue>? dropped = null)
    where TKey : notnull
{
    private readonly Lock _lock = new();
    private readonly int _generationSize = Math.Max(1, capacity / 2);
    private Dictionary<TKey, TValue> _young = [];
    private Dictionary<TKey, TValue> _old = [];

    public int Count
    {
        get
        {
            lock (_lock)
                return _young.Count + _old.Count;
        }
    }

    /// <summary>Finds an entry, and marks it as used.</summary>
    public bool TryGet(in TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        lock (_lock)
        {
            if (_young.TryGetValue(key, out value))
                return true;
            if (!_old.Remove(key, out value))
                return false;
            AddYoung(key, value);
            return true;
        }
    }

    public void Set(in TKey key, TValue value)
    {
        lock (_lock)
        {
            if (_old.Remove(key, out var replaced) || _young.Remove(key, out replaced))
                dropped?.Invoke(replaced);
            AddYoung(key, value);
        }
    }

    private void AddYoung(in TKey key, TValue value)
    {
        if (_young.Count >= _generationSize)
        {
            if (dropped is not null)
            {
                foreach (var forgotten in _old.Values)
                    dropped(forgotten);
            }

            _old.Clear();
            (_young, _old) = (_old, _young);
        }

        _young.Add(key, value);
    }
}
