namespace OrleansPbft.Core;

/// <summary>The uncommitted writes of a <see cref="StateTable"/>, with their undo log. Not thread-safe.</summary>
/// <remarks>
/// A savepoint is a length of the log. Most operations use only single keys, for which a hash table is enough. So the
/// writes are sorted only when a scan needs them.
/// </remarks>
internal sealed class WriteSet
{
    /// <summary>A larger hash table is not reused, because clearing it takes time in proportion to its capacity.</summary>
    private const int MaxReusedCapacity = 8192;

    private static readonly ImmutableSortedSet<Row> None = ImmutableSortedSet.Create<Row>(Row.ByKey);

    private List<Write> _log = [];
    private KeyIndex _latest = new(); // each written key -> its last entry in the log
    private ImmutableSortedSet<Row> _sorted = None; // the result of the first _sortedCount entries
    private KeyBuckets _sortedBuckets; // _sorted has only their keys
    private int _sortedCount;

    public int Count => _log.Count;

    /// <summary>About how many bytes the log keeps in memory, with the rows that were replaced.</summary>
    public long Weight { get; private set; }

    /// <summary>Returns the last write of a key, which may be a removal; null if the key was not written.</summary>
    public Row? Find(HashedKey key) => SlotOf(key) is >= 0 and var slot ? _log[(int)_latest[slot]].Change.After : null;

    public void Add(RowChange change)
    {
        HashedKey key = change.After.KeySpan;
        if (SlotOf(key) is >= 0 and var slot)
        {
            (var latest, _latest[slot]) = ((int)_latest[slot], Count);
            CollectionsMarshal.AsSpan(_log)[latest].IsOverwritten = true;
            _log.Add(new(change, latest, _log[latest].IsNew));
        }
        else
        {
            _latest.Add(key.Hash, Count);
            _log.Add(new(change, Previous: -1, change.Before.IsRemoval));
        }

        Weight += _log[^1].Weight;
    }

    /// <summary>Takes back the last write, and returns it.</summary>
    public RowChange RemoveLast()
    {
        var (change, previous, _) = _log[^1];
        var slot = SlotOf(change.After.KeySpan);
        Weight -= _log[^1].Weight;
        _log.RemoveAt(Count - 1);
        if (previous < 0)
        {
            _latest.RemoveAt(slot);
        }
        else
        {
            _latest[slot] = previous;
            CollectionsMarshal.AsSpan(_log)[previous].IsOverwritten = false;
        }

        if (_sortedCount > Count)
        {
            _sorted = _sorted.Remove(change.After);
            if (previous >= 0 && _sortedBuckets.Contains(change.Before))
                _sorted = _sorted.Add(change.Before);
            _sortedCount = Count;
        }

        return change;
    }

    /// <summary>Returns the rows that differ from what they were at a savepoint, in ascending order of keys.</summary>
    public RowChange[] ChangesSince(int savepoint)
    {
        if (savepoint == Count)
            return [];
        var changes = new RowChange[Count - savepoint];
        var count = 0;
        foreach (var last in CollectionsMarshal.AsSpan(_log)[savepoint..])
        {
            if (last.IsOverwritten)
                continue;
            var first = last;
            while (first.Previous >= savepoint)
                first = _log[first.Previous];
            if (!last.Change.After.IsSameAs(first.Change.Before))
                changes[count++] = new(first.Change.Before, last.Change.After);
        }

        Array.Resize(ref changes, count);
        Array.Sort(changes, static (left, right) => Row.ByKey.Compare(left.After, right.After));
        return changes;
    }

    /// <summary>Returns the last write of each key in a range, and of some other keys. Later writes do not change the set.</summary>
    /// <remarks>It may leave out a key that was added and removed again, so that scans need not step over it.</remarks>
    public ImmutableSortedSet<Row> ToSorted(KeyRange keys)
    {
        var known = _sortedBuckets;
        _sortedBuckets = new(known.Bits | KeyBuckets.Of(keys).Bits);
        var first = known == _sortedBuckets ? _sortedCount : 0;
        if (first == Count)
            return _sorted;
        var sorted = _sorted.ToBuilder();
        for (var i = first; i < Count; i++)
        {
            var write = _log[i];
            var row = write.Change.After;
            if (write.IsOverwritten || !_sortedBuckets.Contains(row) || (i < _sortedCount && known.Contains(row)))
                continue;
            if (write.Previous >= 0)
                sorted.Remove(row);
            if (!row.IsRemoval || !write.IsNew)
                sorted.Add(row);
        }

        _sortedCount = Count;
        return _sorted = sorted.ToImmutable();
    }

    public void Clear()
    {
        if (_log.Capacity > MaxReusedCapacity)
            (_log, _latest) = ([], new());
        _log.Clear();
        _latest.Clear();
        _sorted = None;
        _sortedBuckets = default;
        _sortedCount = 0;
        Weight = 0;
    }

    private int SlotOf(HashedKey key)
    {
        var slot = _latest.Find(key.Hash);
        while (slot >= 0 && !key.Bytes.SequenceEqual(_log[(int)_latest[slot]].Change.After.KeySpan))
            slot = _latest.Find(key.Hash, after: slot);
        return slot;
    }

    /// <param name="Previous">The index of the key's previous write; -1 if there is none.</param>
    /// <param name="IsNew">True if the key had no row before its first write.</param>
    private record struct Write(RowChange Change, int Previous, bool IsNew)
    {
        public bool IsOverwritten { get; set; }

        public readonly int Weight =>
            (Previous < 0 ? Change.Before.Size : 0) + Change.After.Encoded.Length + StateRange.RowWeight;
    }
}
