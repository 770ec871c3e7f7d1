namespace OrleansPbft.Core;

/// <summary>
/// Remembers the first rows of the ranges that are scanned again and again in some unchanging rows. So finding the
/// head of a queue does not ask the storage, or merge the layers above it, each time. Not thread-safe.
/// </summary>
/// <remarks>
/// A queue's scans begin at ever later keys, but all have the same end, which therefore identifies the queue. No result
/// depends on this cache.
/// </remarks>
/// <param name="scan">Scans a range, descending if the second argument is true. Its rows must never change.</param>
internal sealed class QueueHeads(Func<KeyRange, bool, IEnumerable<Row>> scan)
{
    /// <summary>About the most memory that the cache takes.</summary>
    public const int MaxBytes = 256 << 10;

    /// <summary>The storage's first two pages of a scan.</summary>
    private const int MaxRows = 18;
    private const int MaxHeadBytes = MaxBytes / 16;
    private const int OverheadBytes = 128;

    private readonly Dictionary<Row, Head?> _byEnd = new(Row.ByKey); // null after only one scan
    private readonly Head?[] _recent = new Head[16]; // a ring of the last heads that were loaded
    private int _loads;
    private long _bytes;

    /// <summary>Returns true if the source certainly lacks a key, as it does most keys that enter a queue.</summary>
    public bool Lacks(ReadOnlySpan<byte> key)
    {
        foreach (var head in _recent)
        {
            if (head?.Keys.Contains(key) != true)
                continue;
            foreach (var row in head.Rows)
            {
                if (key.SequenceEqual(row.KeySpan))
                    return false;
            }

            return true;
        }

        return false;
    }

    /// <summary>Yields what the source would.</summary>
    /// <param name="end">The end of the whole scan, of which <paramref name="keys"/> is a part.</param>
    public IEnumerable<Row> Scan(KeyRange keys, byte[]? end, bool isDescending)
    {
        if (!isDescending && Find(keys with { To = end }) is var (known, rows))
        {
            foreach (var row in rows)
            {
                if (keys.Contains(row.KeySpan))
                    yield return row;
            }

            keys = keys.AtLeast(known.To!);
        }

        if (keys.IsEmpty)
            yield break;
        foreach (var row in scan(keys, isDescending))
            yield return row;
    }

    private Head? Find(KeyRange keys)
    {
        if (keys.To is null)
            return null;
        var byEnd = _byEnd.GetAlternateLookup<ReadOnlySpan<byte>>();
        var isRepeated = byEnd.TryGetValue(keys.To, out var head);
        if (head?.Keys.Contains(keys.From) == true)
            return head;
        head = isRepeated ? _recent[_loads++ & (_recent.Length - 1)] = Load(keys) : null;
        var bytes = OverheadBytes + keys.From.Length + (2 * keys.To.Length) + (head?.Rows.Sum(RowCache.MemoryOf) ?? 0);
        if ((_bytes += bytes) > MaxBytes)
        {
            _byEnd.Clear();
            Array.Clear(_recent);
            _bytes = bytes;
        }

        return byEnd[keys.To] = head;
    }

    private Head Load(KeyRange keys)
    {
        List<Row> rows = [];
        var bytes = 0;
        foreach (var row in scan(keys, false))
        {
            if ((bytes += RowCache.MemoryOf(row)) > MaxHeadBytes)
                return new(keys.Below(row.Key.ToArray()), rows);
            rows.Add(row.Detach());
            if (rows.Count == MaxRows)
                return new(keys.Below(KeyRange.After(row.KeySpan)), rows);
        }

        return new(keys, rows);
    }

    /// <param name="Rows">All rows of the source in that range.</param>
    private sealed record Head(KeyRange Keys, List<Row> Rows);
}
