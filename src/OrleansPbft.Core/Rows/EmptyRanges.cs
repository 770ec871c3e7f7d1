namespace OrleansPbft.Core;

/// <summary>Remembers where scans of a table have found no row, so that the next ones skip that.</summary>
/// <remarks>
/// A scan steps over deleted rows one by one until they are compacted, and that cannot be charged, because it differs
/// between replicas. This is a cache: it changes no result. Not thread-safe.
/// </remarks>
internal sealed class EmptyRanges
{
    /// <summary>Stepping over fewer removals is about as cheap as a search.</summary>
    public const int MinRemovals = 32;

    private const int MaxCount = 4096;

    private readonly List<(KeyRange Keys, long Priority, bool IsLong)> _ranges = []; // ascending, and none touches another
    private long _additions;

    public EmptyRanges Copy()
    {
        var copy = new EmptyRanges { _additions = _additions };
        copy._ranges.AddRange(_ranges);
        return copy;
    }

    /// <summary>Cuts out the range in which a scan would begin, or else the first long one that it would meet.</summary>
    /// <returns>The keys that the scan meets before it, and those that it meets after it.</returns>
    public (KeyRange Before, KeyRange After) Split(KeyRange keys, bool isDescending)
    {
        var at =
            !isDescending ? LastUpTo(keys.From)
            : keys.To is null ? _ranges.Count - 1
            : LastUpTo(keys.To);
        if (!isDescending && (at < 0 || !_ranges[at].Keys.IsBelowEnd(keys.From)))
            at++;
        else if (isDescending && at >= 0 && !keys.IsBelowEnd(_ranges[at].Keys.From))
            at--;
        for (; at >= 0 && at < _ranges.Count; at += isDescending ? -1 : 1)
        {
            var ((from, to), _, isLong) = _ranges[at];
            var (lower, upper) = (keys.Below(from), to is null ? KeyRange.None : keys.AtLeast(to));
            var (before, after) = isDescending ? (upper, lower) : (lower, upper);
            if (isLong || before.IsEmpty || after.IsEmpty)
                return (before, after);
        }

        return (keys, KeyRange.None);
    }

    /// <param name="removals">How many it had. It outlasts that many other additions, so evicting it costs as much.</param>
    public void Add(KeyRange keys, int removals) => Insert(keys, ++_additions + removals, removals >= MinRemovals);

    /// <summary>Notes that there is a row at a key now.</summary>
    public void Remove(ReadOnlySpan<byte> key)
    {
        if (LastUpTo(key) is not (>= 0 and var at) || !_ranges[at].Keys.IsBelowEnd(key))
            return;
        var (keys, priority, isLong) = _ranges[at];
        _ranges.RemoveAt(at);
        Insert(keys.Below(key.ToArray()), priority, isLong);
        Insert(keys.AtLeast(KeyRange.After(key)), priority, isLong);
    }

    /// <param name="key">Null for the end of all keys.</param>
    private static bool Reaches(KeyRange keys, byte[]? key) =>
        keys.To is null || (key is not null && key.SequenceCompareTo(keys.To) <= 0);

    private void Insert(KeyRange keys, long priority, bool isLong)
    {
        if (keys.IsEmpty)
            return;
        var at = LastUpTo(keys.From);
        if (at >= 0 && Reaches(_ranges[at].Keys, keys.From))
            keys = keys with { From = _ranges[at].Keys.From };
        else
            at++;
        for (; at < _ranges.Count && Reaches(keys, _ranges[at].Keys.From); _ranges.RemoveAt(at))
        {
            keys = Reaches(keys, _ranges[at].Keys.To) ? keys : keys with { To = _ranges[at].Keys.To };
            (priority, isLong) = (Math.Max(priority, _ranges[at].Priority), isLong || _ranges[at].IsLong);
        }

        _ranges.Insert(at, (keys, priority, isLong));
        if (_ranges.Count <= MaxCount)
            return;
        var median = _ranges.Select(static one => one.Priority).Order().ElementAt(MaxCount / 2);
        _ranges.RemoveAll(one => one.Priority <= median);
    }

    /// <summary>Finds the last range that begins at or before a key; -1 if none does.</summary>
    private int LastUpTo(ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, _ranges.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = key.SequenceCompareTo(_ranges[middle].Keys.From) >= 0 ? (middle + 1, high) : (low, middle);
        }

        return low - 1;
    }
}
