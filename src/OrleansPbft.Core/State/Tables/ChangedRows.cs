namespace OrleansPbft.Core;

/// <summary>The rows that one checkpoint interval has changed. Only scans need them sorted, so that is put off.</summary>
internal sealed class ChangedRows
{
    /// <summary>The most keys that one scan may have to sort.</summary>
    private const int MaxUnsorted = 131_072;

    /// <summary>Limits the memory of packed rows that were changed again, and so add no weight.</summary>
    private const int MaxPackedBytes = 16 << 20;

    // Each key's row at the start of the interval and its current row, in the order of the first changes.
    private readonly List<(RowChange Change, int Hash)> _rows = [];
    private readonly KeyIndex _index = new();

    // Holds only the first change of each key, so that a row which changes again and again cannot fill it.
    private RowArena _arena = new(MaxPackedBytes);

    // Each key of _rows is in one of these two, unless its row was both added and removed. Queues leave many such
    // keys, over which no scan needs to step.
    private readonly SortedSet<Row> _sorted = new(Row.ByKey);
    private readonly List<Row>?[] _unsorted = new List<Row>[KeyBuckets.Count];
    private int _unsortedCount;
    private long _sorts; // even adding a key that the set has invalidates its enumerators

    public int Count => _rows.Count;

    public (RowChange Change, int Hash) this[int index] => _rows[index];

    public Row? Find(HashedKey key) => IndexOf(key) is >= 0 and var index ? _rows[index].Change.After : null;

    /// <summary>Returns the changes, without the rows that were both added and removed.</summary>
    public RowChange[] Collect()
    {
        var (changes, count) = (new RowChange[Count], 0);
        foreach (var (change, _) in _rows)
        {
            if (!change.Before.IsRemoval || !change.After.IsRemoval)
                changes[count++] = change;
        }

        Array.Resize(ref changes, count);
        return changes;
    }

    /// <returns>The key's previous change in this interval; null if this is the first.</returns>
    public Row? Set(Row before, Row after)
    {
        HashedKey key = after.KeySpan;
        if (IndexOf(key) is >= 0 and var index)
        {
            var (first, earlier) = _rows[index].Change;
            _rows[index] = (new(first, after), key.Hash);
            if (earlier.IsRemoval != after.IsRemoval && first.IsRemoval)
            {
                if (after.IsRemoval)
                    _sorts += _sorted.Remove(first) ? 1 : 0;
                else
                    SortLater(first);
            }

            return earlier;
        }

        before = _arena.Pack(before);
        _index.Add(key.Hash, Count);
        _rows.Add((new(before, _arena.Pack(after)), key.Hash));
        SortLater(before);
        return null;
    }

    public void Clear()
    {
        _arena = new(MaxPackedBytes);
        _rows.Clear();
        _index.Clear();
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

    private int IndexOf(HashedKey key)
    {
        var slot = _index.Find(key.Hash);
        while (slot >= 0 && !key.Bytes.SequenceEqual(_rows[(int)_index[slot]].Change.After.KeySpan))
            slot = _index.Find(key.Hash, after: slot);
        return slot < 0 ? -1 : (int)_index[slot];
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
                    yield return Find(row.KeySpan)!.Value;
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
                if (!first.IsRemoval || !Find(first.KeySpan)!.Value.IsRemoval)
                    _sorted.Add(first);
            }

            _unsortedCount -= rows.Count;
            _sorts++;
            _unsorted[i] = null;
        }
    }
}
