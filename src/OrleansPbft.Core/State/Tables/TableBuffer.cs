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
    private object _reading = new(); // held during each read, so that a lease can be revoked between two reads
    private ChangedRows _changed = new(); // in the current checkpoint interval
    private ChangedRows _sealed = new(); // in the previous interval, until its checkpoint and the caches have them
    private int? _cached; // how many of the sealed changes the caches have, once their checkpoint is the base
    private StateSnapshot _checkpoint;
    private QueueHeads _heads;
    private EmptyRanges _empty = EmptyRanges.None; // because of removals that are still in memory
    private (TableBuffer Rows, List<RowChange> Backlog)? _listings; // once somebody has scanned them since the last checkpoint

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
        (_checkpoint, _heads) = (checkpoint, HeadsOf(checkpoint));
        (var name, Count, Size, Header) = checkpoint.Header.Tables[table];
        DerivesListings = name == DerivedListings.Table;
    }

    /// <summary>True if <see cref="StateTable.Replace"/> looks up its key. All tests and the simulator set the variable.</summary>
    public static bool VerifiesInserts { get; } = Environment.GetEnvironmentVariable("PBFT_VERIFY_INSERTS") == "1";

    /// <summary>How many rows this thread has requested from a checkpoint in <see cref="Verify"/>.</summary>
    [field: ThreadStatic]
    public static long VerifiedByThisThread { get; private set; }

    public RowCache Cache { get; }

    /// <summary>True if the table has <see cref="DerivedListings"/>. They count in its size and weight.</summary>
    public bool DerivesListings { get; }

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
    public Row Find(HashedKey key, TableLease? lease)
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
                    _sealed.LayOver(_heads.Scan(part, keys.To, isDescending), part, isDescending),
                    part,
                    isDescending
                )
            )
            .GetEnumerator();
        while (MoveNext(rows, lease))
            yield return rows.Current;
    }

    /// <summary>Returns a table whose scans show the <see cref="DerivedListings"/> of this one, until this one changes.</summary>
    public TableBuffer OpenListings(TableLease? lease)
    {
        lock (_reading)
        {
            lease?.RequireValid();
            var (rows, backlog) = _listings
                ?? (
                    new(_checkpoint, _table, cacheBytes: 0, _onDamage) { _reading = _reading },
                    DerivedListings.Of([.. _cached is null ? _sealed.Collect() : [], .. _changed.Collect()])
                );
            _listings = null; // in case the memory runs out halfway
            foreach (var change in DerivedListings.Sum(backlog))
                rows.Replace(change);
            _listings = (rows, []);
            return rows;
        }
    }

    /// <summary>Sets or removes a row. A derived listing is ignored, because it follows from another row.</summary>
    /// <param name="isOfChangeSet">
    /// True to record the change even if the row stays the same. A <see cref="ChangeSet"/> that was fetched from a peer
    /// has such rows if one batch changed a row and another changed it back, and its digest covers them.
    /// </param>
    /// <inheritdoc cref="IRowReader.Get"/>
    public void Apply(Row change, bool isOfChangeSet = false)
    {
        if (DerivesListings && change.KeySpan.StartsWith(DerivedListings.Prefix))
            return;
        HashedKey key = change.KeySpan;
        var before = _changed.Find(key) ?? GetUnchanged(key);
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
        if (!DerivesListings)
            return;
        var (count, size, weight) = DerivedListings.Measure(new(before, after), _listings?.Backlog);
        (Count, Size, ChangedWeight) = (Count + count, Size + size, ChangedWeight + weight);
    }

    /// <inheritdoc cref="ChangedRows.Collect"/>
    public RowChange[] CollectChanges() => _changed.Collect();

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
        (_checkpoint, _heads) = (checkpoint, HeadsOf(checkpoint));
        Cache.MoveTo(checkpoint);
        (_cached, _listings) = (0, null);
        UpdateCaches(MaxUpdatesAtOnce);
        _empty = _empty.RemoveShort(out _);
    }

    private QueueHeads HeadsOf(StateSnapshot checkpoint) =>
        new((keys, isDescending) => checkpoint.Rows.ScanWithRemovals(_table, keys, isDescending));

    private void UpdateCaches(int rows)
    {
        for (; _cached is { } next && rows > 0; rows--)
        {
            if (next < _sealed.Count)
            {
                var (change, hash) = _sealed[next];
                Cache.Update(change, hash);
                _upperBounds.OnStored(change.After.KeySpan);
                _cached = next + 1;
            }
            else
            {
                _cached = null;
                _sealed.Clear();
            }
        }
    }

    /// <summary>Returns a key's row at the start of this interval. A removal stands for an absent row.</summary>
    private Row GetUnchanged(HashedKey key) => _sealed.Find(key) ?? Cache.Find(key) ?? ReadStored(key.Bytes);

    private Row ReadStored(ReadOnlySpan<byte> key)
    {
        if (_upperBounds.IsBeyondEnd(key) || _heads.Lacks(key))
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
}

/// <summary>The right of a <see cref="ServiceJob"/> to read a replica's tables, until the replica abandons the job.</summary>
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
