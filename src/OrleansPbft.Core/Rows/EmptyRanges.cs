namespace OrleansPbft.Core;

/// <summary>Remembers where scans of a table have found no row, so that the next ones begin behind that.</summary>
/// <remarks>
/// A storage steps over deleted rows one by one until it has compacted them, and a queue is read where it was deleted.
/// This is a cache: it changes no result. Not thread-safe.
/// </remarks>
internal sealed class EmptyRanges
{
    private const int MaxCount = 1024;

    private readonly List<(KeyRange Keys, long UsedAt)> _ranges = []; // ascending, and none touches another
    private long _uses;

    /// <summary>Leaves out the keys at which a scan begins, if they are known to have no row.</summary>
    public KeyRange Narrow(KeyRange keys, bool isDescending)
    {
        if (!isDescending)
        {
            return
                LastUpTo(keys.From) is >= 0 and var at && _ranges[at].Keys is var empty && empty.IsBelowEnd(keys.From)
                ? (empty.To is null ? keys.Below(keys.From) : keys.AtLeast(empty.To))
                : keys;
        }

        var last = keys.To is null ? _ranges.Count - 1 : LastUpTo(keys.To);
        return last >= 0 && Reaches(_ranges[last].Keys, keys.To) ? keys.Below(_ranges[last].Keys.From) : keys;
    }

    public void Add(KeyRange keys)
    {
        if (keys.IsEmpty)
            return;
        var at = LastUpTo(keys.From);
        if (at >= 0 && Reaches(_ranges[at].Keys, keys.From))
            keys = keys with { From = _ranges[at].Keys.From };
        else
            at++;
        for (; at < _ranges.Count && Reaches(keys, _ranges[at].Keys.From); _ranges.RemoveAt(at))
            keys = Reaches(keys, _ranges[at].Keys.To) ? keys : keys with { To = _ranges[at].Keys.To };
        _ranges.Insert(at, (keys, ++_uses));
        if (_ranges.Count > MaxCount)
            _ranges.RemoveAll(one => one.UsedAt <= _uses - (MaxCount / 2));
    }

    /// <summary>Notes that there is a row at a key now.</summary>
    public void Remove(ReadOnlySpan<byte> key)
    {
        if (LastUpTo(key) is not (>= 0 and var at) || !_ranges[at].Keys.IsBelowEnd(key))
            return;
        var keys = _ranges[at].Keys;
        _ranges.RemoveAt(at);
        Add(keys.Below(key.ToArray()));
        Add(keys.AtLeast(KeyRange.After(key)));
    }

    /// <param name="key">Null for the end of all keys.</param>
    private static bool Reaches(KeyRange keys, byte[]? key) =>
        keys.To is null || (key is not null && key.SequenceCompareTo(keys.To) <= 0);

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
