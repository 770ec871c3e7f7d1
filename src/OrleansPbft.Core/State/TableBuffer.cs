using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// One table of the replicated state after the last executed batch: a checkpoint's rows (key-value entries), the
/// changes since, and a cache of unchanged rows. The replica and a <see cref="ServiceJob"/> may read at the same
/// time, but nobody may read while the table is changed.
/// </summary>
/// <remarks>
/// At the end of a checkpoint interval, its changes are <i>sealed</i>: they are set aside while a background job hashes
/// them, and execution continues. No result depends on what is cached, or on when that job ends.
/// </remarks>
internal sealed class TableBuffer
{
    /// <summary>About how much memory a cached row takes beside its bytes.</summary>
    private const int SlotBytes = 128;

    private readonly byte _table;
    private readonly long _cacheBytes;
    private readonly Action? _onDamage;
    private readonly HashSet<Slot> _slots = new(SlotComparer.Instance);
    private ChangedSlots _changed = new(); // in the current checkpoint interval
    private ChangedSlots _sealed = new(); // in the previous interval, until its checkpoint is computed
    private StateSnapshot _checkpoint;
    private long _cachedBytes;
    private EmptyRanges _empty = EmptyRanges.None; // because of removals that are still in memory

    /// <param name="cacheBytes">About how much memory unchanged rows may take.</param>
    /// <param name="onDamage">
    /// Called before a failed read throws, because the service that reads might swallow the exception.
    /// </param>
    public TableBuffer(StateSnapshot checkpoint, int table, long cacheBytes, Action? onDamage)
    {
        _table = (byte)table;
        _cacheBytes = cacheBytes;
        _onDamage = onDamage;
        _checkpoint = checkpoint;
        (_, Count, Size, Header) = checkpoint.Header.Tables[table];
    }

    public ImmutableArray<byte> Header { get; set; }

    public long Count { get; private set; }

    public long Size { get; private set; }

    /// <summary>
    /// The bytes of the rows changed in this checkpoint interval, plus <see cref="StateRange.RowWeight"/> for each. The
    /// replaced rows count too, because they stay in memory until they are hashed.
    /// </summary>
    public long ChangedWeight { get; private set; }

    public bool IsChanged => _changed.Count > 0 || !Header.SequenceEqual(_checkpoint.Header.Tables[_table].Header);

    /// <summary>
    /// A checksum of this interval's changes, in order. It reveals accidental differences between replicas, but is not
    /// cryptographically secure.
    /// </summary>
    public ulong ChangesChecksum { get; private set; }

    /// <inheritdoc cref="IRowReader.Get"/>
    public Row? Get(ReadOnlySpan<byte> key, TableLease? lease = null)
    {
        lock (_slots) // a read changes the cache
        {
            lease?.RequireValid();
            return SlotOf(key).Row.Result;
        }
    }

    /// <summary>Ends a lease, and waits for the read that its holder has under way.</summary>
    public void Revoke(TableLease lease)
    {
        lock (_slots)
            lease.IsRevoked = true;
    }

    /// <summary>Enumerates rows in order. Nothing may be applied meanwhile.</summary>
    /// <inheritdoc cref="IRowReader.Get"/>
    public IEnumerable<Row> Scan(KeyRange keys, bool isDescending, TableLease? lease = null)
    {
        var cursor = new ScanCursor(_empty, keys, isDescending, range => _empty = _empty.Add(range).Evict(out _));
        using var rows = cursor
            .SkipRemovals(part =>
                _changed.LayOver(
                    _sealed.LayOver(_checkpoint.Rows.ScanWithRemovals(_table, part, isDescending), part, isDescending),
                    part,
                    isDescending
                )
            )
            .GetEnumerator();
        while (MoveNext(rows, lease))
            yield return rows.Current;
    }

    /// <summary>Sets or removes a row.</summary>
    /// <param name="isOfChangeSet">
    /// True to record the change even if the row stays the same. A <see cref="ChangeSet"/> that was fetched from a peer
    /// has such rows if one batch changed a row and another changed it back, and its digest covers them.
    /// </param>
    /// <inheritdoc cref="IRowReader.Get"/>
    public void Apply(Row change, bool isOfChangeSet = false)
    {
        var slot = SlotOf(change.KeySpan);
        var before = slot.Row;
        if (!isOfChangeSet && change.IsSameAs(before))
            return;
        if (slot.Original is not null)
        {
            ChangedWeight -= before.Encoded.Length + StateRange.RowWeight;
        }
        else
        {
            slot.Original = before;
            _changed.Add(slot);
            ChangedWeight += before.Size;
            _cachedBytes -= slot.IsSealed ? 0 : MemoryOf(before);
        }

        if (before.IsRemoval && !change.IsRemoval)
            _empty = _empty.SplitAt(change.KeySpan).Evict(out _);
        slot.Row = change;
        (Count, Size) = (Count + change.Count - before.Count, Size + change.Size - before.Size);
        ChangedWeight += change.Encoded.Length + StateRange.RowWeight;
        ChangesChecksum = (ChangesChecksum + Crc32C.Of(change.Encoded) + 1) * 0x9E3779B97F4A7C15;
    }

    /// <summary>Returns this interval's changes, without the rows that were both added and removed in it.</summary>
    public RowChange[] CollectChanges() =>
        [
            .. _changed
                .All.Select(static slot => new RowChange(slot.Original!.Value, slot.Row))
                .Where(static change => !change.Before.IsRemoval || !change.After.IsRemoval),
        ];

    /// <summary>Begins the next checkpoint interval. The changes so far stay in memory until <see cref="MoveTo"/>.</summary>
    public void Seal()
    {
        Invariant.RequireEqual(_sealed.Count, 0, "one interval is sealed at a time");
        (_sealed, _changed) = (_changed, _sealed);
        foreach (var slot in _sealed.All)
            (slot.Original, slot.IsSealed) = (null, true);
        (ChangedWeight, ChangesChecksum) = (0, 0);
    }

    /// <summary>
    /// Makes <paramref name="checkpoint"/>, which includes the sealed changes, the new base. The sealed rows become
    /// ordinary cached rows.
    /// </summary>
    public void MoveTo(StateSnapshot checkpoint)
    {
        _checkpoint = checkpoint;
        foreach (var slot in _sealed.All)
        {
            slot.IsSealed = false;
            _cachedBytes += slot.Original is null ? MemoryOf(slot.Row) : 0;
        }

        _sealed.Clear();
        _empty = _empty.RemoveShort(out _);
        LimitCache();
    }

    private static int MemoryOf(Row row) => row.Encoded.Length + SlotBytes;

    private Slot SlotOf(ReadOnlySpan<byte> key)
    {
        if (_slots.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out var slot))
            return slot;
        try
        {
            slot = new(_checkpoint.Rows.Get(_table, key) ?? Row.Removal(key));
        }
        catch (DamagedStateException)
        {
            _onDamage?.Invoke();
            throw;
        }

        LimitCache();
        _slots.Add(slot);
        _cachedBytes += MemoryOf(slot.Row);
        return slot;
    }

    private bool MoveNext(IEnumerator<Row> rows, TableLease? lease)
    {
        try
        {
            lock (_slots)
            {
                lease?.RequireValid();
                return rows.MoveNext();
            }
        }
        catch (DamagedStateException)
        {
            _onDamage?.Invoke();
            throw;
        }
    }

    /// <summary>
    /// Empties the cache when it is full. That simple policy is enough, because the storage has its own cache, and this
    /// cache only saves calls to the storage.
    /// </summary>
    private void LimitCache()
    {
        // Clearing re-adds every changed row. The limit grows with their number, to amortize that cost.
        if (_cachedBytes <= _cacheBytes + ((_changed.Count + _sealed.Count) * (long)SlotBytes))
            return;
        _slots.Clear();
        _slots.UnionWith(_changed.All);
        _slots.UnionWith(_sealed.All);
        _cachedBytes = 0;
    }

    /// <summary>The slots that one checkpoint interval has changed. Only scans need them sorted, so that is put off.</summary>
    private sealed class ChangedSlots
    {
        /// <summary>The most slots that one scan may have to sort.</summary>
        private const int MaxUnsorted = 65_536;

        private readonly SortedSet<Slot> _sorted = new(SlotComparer.Instance); // the first _sorted.Count slots of All

        public List<Slot> All { get; } = [];

        public int Count => All.Count;

        public void Add(Slot slot)
        {
            All.Add(slot);
            SortAllBut(MaxUnsorted);
        }

        public void Clear()
        {
            All.Clear();
            _sorted.Clear();
        }

        /// <summary>Merges these changes into a scan of older rows.</summary>
        public IEnumerable<Row> LayOver(IEnumerable<Row> older, KeyRange keys, bool isDescending)
        {
            if (Count == 0)
                return older;
            SortAllBut(0);
            var first = new Slot(Row.Removal(keys.From));
            var last = keys.To is null ? _sorted.Max! : new(Row.Removal(keys.To));
            if (SlotComparer.Instance.Compare(first, last) > 0)
                return older;
            var view = _sorted.GetViewBetween(first, last);
            var changes = (isDescending ? view.Reverse() : view)
                .Select(static slot => slot.Row)
                .Where(row => keys.IsBelowEnd(row.KeySpan));
            return Row.Merge(changes, older, isDescending);
        }

        private void SortAllBut(int unsorted)
        {
            while (_sorted.Count + unsorted < All.Count)
                _sorted.Add(All[_sorted.Count]);
        }
    }

    /// <summary>The current row of one key. A removal stands for an absent row.</summary>
    private sealed class Slot(Row row)
    {
        public Row Row { get; set; } = row;

        /// <summary>
        /// The key's row when the current interval began; null if the interval has not changed this key.
        /// </summary>
        public Row? Original { get; set; }

        /// <summary>True if the sealed interval has changed this key.</summary>
        public bool IsSealed { get; set; }
    }

    private sealed class SlotComparer
        : IComparer<Slot>,
            IEqualityComparer<Slot>,
            IAlternateEqualityComparer<ReadOnlySpan<byte>, Slot>
    {
        public static SlotComparer Instance { get; } = new();

        public int Compare(Slot? left, Slot? right) => left!.Row.KeySpan.SequenceCompareTo(right!.Row.KeySpan);

        public bool Equals(Slot? left, Slot? right) => Equals(left!.Row.KeySpan, right!);

        public bool Equals(ReadOnlySpan<byte> key, Slot slot) => key.SequenceEqual(slot.Row.KeySpan);

        public int GetHashCode(Slot slot) => GetHashCode(slot.Row.KeySpan);

        public int GetHashCode(ReadOnlySpan<byte> key) => Row.ByKey.GetHashCode(key);

        public Slot Create(ReadOnlySpan<byte> key) => new(Row.Removal(key));
    }
}

/// <summary>
/// The right of a <see cref="ServiceJob"/> to read a replica's tables, until the replica gives the job up.
/// </summary>
internal sealed class TableLease
{
    public bool IsRevoked { get; set; }

    /// <exception cref="CallAbandonedException">The lease is revoked.</exception>
    public void RequireValid()
    {
        if (IsRevoked)
            throw new CallAbandonedException();
    }
}
