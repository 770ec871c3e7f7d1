using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace OrleansPbft.Core;

/// <summary>
/// One table of the replicated state after the last executed batch: a checkpoint's rows, the changes since, and a cache
/// of the checkpoint's rows. The replica and a <see cref="ServiceJob"/> may read at the same time, but nobody may read
/// while the table is changed.
/// </summary>
/// <remarks>
/// At the end of a checkpoint interval, its changes are <i>sealed</i>: they are set aside while a background job hashes
/// them, and execution continues. No result depends on what is cached, or on when that job ends.
/// </remarks>
internal sealed class TableBuffer
{
    /// <summary>Later writes move a checkpoint's changes into the caches, because moving all at once would stop calls for long.</summary>
    private const int UpdatesPerWrite = 2;
    private const int MaxUpdatesAtOnce = 4096;

    private readonly byte _table;
    private readonly Action? _onDamage;
    private readonly KeyUpperBounds _upperBounds;
    private readonly object _reading = new(); // held during each read, so that a lease can be revoked between two reads
    private ChangedRows _changed = new(); // in the current checkpoint interval
    private ChangedRows _sealed = new(); // in the previous interval, until its checkpoint and the caches have them
    private IEnumerator<RowChange>? _uncached; // the rest of the sealed changes, once their checkpoint is the base
    private StateSnapshot _checkpoint;
    private EmptyRanges _empty = EmptyRanges.None; // because of removals that are still in memory

    /// <param name="cacheBytes">About how much memory unchanged rows may take.</param>
    /// <param name="onDamage">
    /// Called before a failed read throws, because the service that reads might swallow the exception.
    /// </param>
    public TableBuffer(StateSnapshot checkpoint, int table, long cacheBytes, Action? onDamage)
    {
        _table = (byte)table;
        _upperBounds = new(_table);
        Cache = new(checkpoint, _table, cacheBytes);
        _onDamage = onDamage;
        _checkpoint = checkpoint;
        (_, Count, Size, Header) = checkpoint.Header.Tables[table];
    }

    /// <summary>True if <see cref="StateTable.Insert"/> looks up its key. All tests and the simulator set the variable.</summary>
    public static bool VerifiesInserts { get; } = Environment.GetEnvironmentVariable("PBFT_VERIFY_INSERTS") == "1";

    /// <summary>How many rows this thread has requested from a checkpoint in <see cref="Verify"/>.</summary>
    [field: ThreadStatic]
    public static long VerifiedByThisThread { get; private set; }

    public RowCache Cache { get; }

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
    public Row? Get(ReadOnlySpan<byte> key) => Find(key, lease: null).Result;

    /// <summary>Like <see cref="Get"/>, but a removal stands for an absent row.</summary>
    public Row Find(ReadOnlySpan<byte> key, TableLease? lease)
    {
        lock (_reading)
        {
            lease?.RequireValid();
            return _changed.Find(key) ?? GetUnchanged(key);
        }
    }

    /// <summary>Like <see cref="Get"/>, but past all caches, which therefore stay as they would be without this check.</summary>
    public Row? Verify(ReadOnlySpan<byte> key, TableLease? lease)
    {
        lock (_reading)
        {
            lease?.RequireValid();
            if ((_changed.Find(key) ?? _sealed.Find(key)) is { } changed)
                return changed.Result;
            VerifiedByThisThread++;
            try
            {
                return _checkpoint.Rows.Get(_table, key);
            }
            catch (DamagedStateException)
            {
                _onDamage?.Invoke();
                throw;
            }
        }
    }

    /// <summary>Ends a lease, and waits for the read that its holder has under way.</summary>
    public void Revoke(TableLease lease)
    {
        lock (_reading)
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
        var before = _changed.Find(change.KeySpan) ?? GetUnchanged(change.KeySpan);
        if (isOfChangeSet || !change.IsSameAs(before))
            Replace(new(before, change));
    }

    /// <summary>Sets or removes a row whose current value the caller has read from this table. No row is loaded.</summary>
    public void Replace(RowChange change)
    {
        UpdateCaches(UpdatesPerWrite);
        var after = change.After;
        var earlier = _changed.Set(change.Before, after);
        var before = earlier ?? change.Before;
        if (earlier is null)
            ChangedWeight += before.Size;
        else
            ChangedWeight -= before.Encoded.Length + StateRange.RowWeight;

        if (before.IsRemoval && !after.IsRemoval)
            _empty = _empty.SplitAt(after.KeySpan).Evict(out _);
        (Count, Size) = (Count + after.Count - before.Count, Size + after.Size - before.Size);
        ChangedWeight += after.Encoded.Length + StateRange.RowWeight;
        ChangesChecksum = (ChangesChecksum + Crc32C.Of(after.Encoded) + 1) * 0x9E3779B97F4A7C15;
    }

    /// <summary>Returns this interval's changes, without the rows that were both added and removed in it.</summary>
    public RowChange[] CollectChanges() =>
        [.. _changed.All.Where(static change => !change.Before.IsRemoval || !change.After.IsRemoval)];

    /// <summary>Begins the next checkpoint interval. The changes so far stay in memory until <see cref="MoveTo"/>.</summary>
    public void Seal()
    {
        UpdateCaches(int.MaxValue);
        Invariant.RequireEqual(_sealed.Count, 0, "one interval is sealed at a time");
        (_sealed, _changed) = (_changed, _sealed);
        (ChangedWeight, ChangesChecksum) = (0, 0);
    }

    /// <summary>
    /// Makes <paramref name="checkpoint"/>, which includes the sealed changes, the new base. Those changes stay
    /// on top of the cache until it has taken them all.
    /// </summary>
    public void MoveTo(StateSnapshot checkpoint)
    {
        _checkpoint = checkpoint;
        Cache.MoveTo(checkpoint);
        _uncached = _sealed.All.GetEnumerator();
        UpdateCaches(MaxUpdatesAtOnce);
        _empty = _empty.RemoveShort(out _);
    }

    private void UpdateCaches(int rows)
    {
        for (; _uncached is not null && rows > 0; rows--)
        {
            if (_uncached.MoveNext())
            {
                Cache.Update(_uncached.Current);
                _upperBounds.OnStored(_uncached.Current.After.KeySpan);
            }
            else
            {
                _uncached = null;
                _sealed.Clear();
            }
        }
    }

    /// <summary>Returns a key's row at the start of this interval. A removal stands for an absent row.</summary>
    private Row GetUnchanged(ReadOnlySpan<byte> key) => _sealed.Find(key) ?? Cache.Find(key) ?? ReadStored(key);

    private Row ReadStored(ReadOnlySpan<byte> key)
    {
        if (_upperBounds.IsBeyondEnd(key))
            return Row.Removal(key);
        try
        {
            var row = Cache.Load(key, _checkpoint, _checkpoint.Rows);
            if (row.IsRemoval)
                _upperBounds.OnMissing(key, _checkpoint.Rows);
            return row;
        }
        catch (DamagedStateException)
        {
            _onDamage?.Invoke();
            throw;
        }
    }

    private bool MoveNext(IEnumerator<Row> rows, TableLease? lease)
    {
        try
        {
            lock (_reading)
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
    /// The rows that one checkpoint interval has changed. Only scans need them sorted, so that is put off.
    /// </summary>
    private sealed class ChangedRows
    {
        /// <summary>The most keys that one scan may have to sort.</summary>
        private const int MaxUnsorted = 131_072;

        /// <summary>Limits the memory of packed rows that were changed again, and so add no weight.</summary>
        private const int MaxPackedBytes = 16 << 20;

        // Maps each key's row at the start of the interval to its current row.
        private readonly Dictionary<Row, Row> _rows = new(Row.ByKey);

        // Holds only the first change of each key, so that a row which changes again and again cannot fill it.
        private RowArena _arena = new(MaxPackedBytes);

        // Each key of _rows is in one of these two.
        private readonly SortedSet<Row> _sorted = new(Row.ByKey);
        private readonly List<Row>?[] _unsorted = new List<Row>[KeyBuckets.Count];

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
                return earlier;
            }

            before = _arena.Pack(before);
            _rows.Add(before, _arena.Pack(after));
            if (Count - _sorted.Count > MaxUnsorted)
                _sorted.Add(before);
            else
                (_unsorted[KeyBuckets.IndexOf(before.KeySpan)] ??= []).Add(before);
            return null;
        }

        public void Clear()
        {
            _arena = new(MaxPackedBytes);
            _rows.Clear();
            _sorted.Clear();
            Array.Clear(_unsorted);
        }

        /// <summary>Merges these changes into a scan of older rows.</summary>
        public IEnumerable<Row> LayOver(IEnumerable<Row> older, KeyRange keys, bool isDescending)
        {
            if (Count == 0)
                return older;
            Sort(KeyBuckets.Of(keys));
            return Row.Merge(Scan(keys, isDescending), older, isDescending);
        }

        private IEnumerable<Row> Scan(KeyRange keys, bool isDescending)
        {
            // Another scan may sort further buckets meanwhile. That invalidates the enumerator, so this scan seeks again.
            for (var known = 0; known != _sorted.Count; )
            {
                known = _sorted.Count;
                var first = Row.Removal(keys.From);
                var last = keys.To is null ? _sorted.Max : Row.Removal(keys.To);
                if (Row.ByKey.Compare(first, last) > 0)
                    yield break;
                var view = _sorted.GetViewBetween(first, last);
                foreach (var row in isDescending ? view.Reverse() : view)
                {
                    if (keys.IsBelowEnd(row.KeySpan))
                        yield return _rows[row];
                    if (known == _sorted.Count)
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
                foreach (var row in rows)
                    _sorted.Add(row);
                _unsorted[i] = null;
            }
        }
    }
}

/// <summary>
/// The right of a <see cref="ServiceJob"/> to read a replica's tables, until the replica abandons the job.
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
