namespace OrleansPbft.Core;

/// <summary>The rows that one checkpoint interval has changed. Only scans need them sorted, so that is put off.</summary>
internal sealed class ChangedRows
{
    /// <summary>The most keys that one scan may have to sort.</summary>
    private const int MaxUnsorted = 131_072;

    /// <summary>Limits the memory of packed rows that were changed again, and so add no weight.</summary>
    private const int MaxPackedBytes = 16 << 20;

    // Maps each key's row at the start of the interval to its current row.
    private readonly Dictionary<Row, Row> _rows = new(Row.ByKey);

    // Holds only the first change of each key, so that a row which changes again and again cannot fill it.
    private RowArena _arena = new(MaxPackedBytes);

    // Each key of _rows is in one of these two, unless its row was both added and removed. Queues leave many such
    // keys, over which no scan needs to step.
    private readonly SortedSet<Row> _sorted = new(Row.ByKey);
    private readonly List<Row>?[] _unsorted = new List<Row>[KeyBuckets.Count];
    private int _unsortedCount;
    private long _sorts; // even adding a key that the set has invalidates its enumerators

    public IEnumerable<RowChange> All => _rows.Select(static pair => new RowChange(pair.Key, pair.Value));

    public int Count => _rows.Count;

    public Row? Find(ReadOnlySpan<byte> key) =>
        Count > 0 && _rows.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out var row) ? row : null;

    /// <returns>The key's previous change in this interval; null if this is the first.</returns>
    public Row? Set(Row before, Row after)
    {
        ref var current = ref CollectionsMarshal.GetValueRefOrNullRef(_rows, before);
        if (!Unsafe.IsNullRef(ref current))
        {
            (var earlier, current) = (current, after);
            if (earlier.IsRemoval != after.IsRemoval && FindFirst(after) is { IsRemoval: true } first)
            {
                if (after.IsRemoval)
                    _sorts += _sorted.Remove(first) ? 1 : 0;
                else
                    SortLater(first);
            }

            return earlier;
        }

        before = _arena.Pack(before);
        _rows.Add(before, _arena.Pack(after));
        SortLater(before);
        return null;
    }

    public void Clear()
    {
        _arena = new(MaxPackedBytes);
        _rows.Clear();
        _sorted.Clear();
        Array.Clear(_unsorted);
        _unsortedCount = 0;
    }

    /// <summary>Merges these changes into a scan of older rows.</summary>
    public IEnumerable<Row> LayOver(IEnumerable<Row> older, KeyRange keys, bool isDescending)
    {
        if (Count == 0)
            return older;
        Sort(KeyBuckets.Of(keys));
        return Row.Merge(Scan(keys, isDescending), older, isDescending);
    }

    /// <summary>Returns the row that a changed key had at the start of the interval.</summary>
    private Row FindFirst(Row row)
    {
        _rows.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(row.KeySpan, out var first, out _);
        return first;
    }

    private void SortLater(Row first)
    {
        if (_unsortedCount == MaxUnsorted)
        {
            _sorted.Add(first);
            _sorts++;
            return;
        }

        (_unsorted[KeyBuckets.IndexOf(first.KeySpan)] ??= []).Add(first);
        _unsortedCount++;
    }

    private IEnumerable<Row> Scan(KeyRange keys, bool isDescending)
    {
        // Another scan may sort further buckets meanwhile. That invalidates the enumerator, so this scan seeks again.
        for (var known = -1L; known != _sorts && _sorted.Count > 0; )
        {
            known = _sorts;
            var first = Row.Removal(keys.From);
            var last = keys.To is null ? _sorted.Max : Row.Removal(keys.To);
            if (Row.ByKey.Compare(first, last) > 0)
                yield break;
            var view = _sorted.GetViewBetween(first, last);
            foreach (var row in isDescending ? view.Reverse() : view)
            {
                if (keys.IsBelowEnd(row.KeySpan))
                    yield return _rows[row];
                if (known == _sorts)
                    continue;
                keys = isDescending ? keys.Below(row.Key.ToArray()) : keys.AtLeast(KeyRange.After(row.KeySpan));
                break;
            }
        }
    }

    private void Sort(KeyBuckets buckets)
    {
        for (var i = 0; i < _unsorted.Length; i++)
        {
            if (!buckets.Contains(i) || _unsorted[i] is not { } rows)
                continue;
            foreach (var first in rows)
            {
                if (!first.IsRemoval || !_rows[first].IsRemoval)
                    _sorted.Add(first);
            }

            _unsortedCount -= rows.Count;
            _sorts++;
            _unsorted[i] = null;
        }
    }
}
