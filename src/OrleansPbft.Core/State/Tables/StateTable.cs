namespace OrleansPbft.Core;

/// <summary>A point to which a <see cref="StateTable"/> can roll back, until its writes are committed.</summary>
/// <param name="Writes">The length of the <see cref="WriteSet"/>'s log.</param>
internal readonly record struct TableSavepoint(int Writes, ImmutableArray<byte> Header);

/// <summary>A service's whole state: a short header, and rows in the order of their keys. Not thread-safe.</summary>
/// <remarks>
/// <para>A look-up passes these layers from the top, and ends at the first that knows the key:</para>
/// <list type="number">
/// <item><see cref="RecentRows"/>: the results of the last few look-ups.</item>
/// <item><see cref="WriteSet"/>: this table's uncommitted writes. Only these can be undone.</item>
/// <item><see cref="TableBuffer"/>: the writes of the batches that were executed since the last checkpoint.</item>
/// <item><see cref="RowCache"/>: the recently used rows of that checkpoint.</item>
/// <item><see cref="RowOverlay"/>: the changes of checkpoints that the storage does not have yet.</item>
/// <item><see cref="IStateStorage"/>: the rows on disk.</item>
/// </list>
/// <para>The types above this table keep no rows, and only translate. <c>OrderedStore</c> adds versions and the
/// deletion of prefixes, <c>ServiceState</c> adds text keys and values of several rows, and <c>GrainRecord</c> divides
/// one value into a grain's members.</para>
/// <para>Any member that touches rows may throw a <see cref="DamagedStateException"/>. Do not catch it: the replica
/// discards the operation's result anyway, repairs its state, and executes the operation again.</para>
/// </remarks>
internal sealed class StateTable
{
    public const int MaxHeaderBytes = 1024;

    private readonly WriteSet _writes = new();
    private ImmutableArray<byte> _header = [];
    private TableBuffer? _committed;
    private EmptyRanges _empty = EmptyRanges.None; // runs of removals in _writes that scans can skip
    private readonly TableLease? _lease;
    private long _insertions;
    private RecentRows _recent;
    private QueueHeads? _heads; // of the base, which does not change until the next Rebase
    private (StateTable Rows, List<RowChange> Backlog)? _listings; // once somebody has scanned them since the last Rebase
    private long _listingsWeight;

    public StateTable() { }

    public StateTable(TableBuffer committed, TableLease? lease = null)
    {
        _lease = lease;
        Rebase(committed);
    }

    /// <summary>The part of the state that is not in entries, such as counters. At most <see cref="MaxHeaderBytes"/> bytes.</summary>
    public ReadOnlySpan<byte> Header => _header.AsSpan();

    /// <summary>How many entries there are.</summary>
    public long Count { get; private set; }

    /// <summary>How many bytes count against <see cref="ProtocolOptions.MaxStateMiB"/>: keys, values, and 14 for each entry.</summary>
    public long Size { get; private set; }

    /// <inheritdoc cref="TableBuffer.DerivesListings"/>
    public bool DerivesListings
    {
        get => _committed?.DerivesListings ?? field;
        init;
    }

    /// <summary>All rows but the derived ones, in the order of their keys. Unlike <see cref="Scan"/>, this counts no work.</summary>
    public IEnumerable<Row> Rows => ScanUncounted(KeyRange.All, isDescending: false);

    /// <summary>A digest of the header and all entries, to compare small tables in tests.</summary>
    public Digest Root => Digest.Of([(byte)Header.Length, .. Header, .. Row.EncodeAll([.. Rows])]);

    /// <summary>
    /// The bytes of all rows that were read, plus <see cref="Work.SeekBytes"/> for each search. The count is equal at
    /// every replica, whether the rows came from a cache or from the disk.
    /// </summary>
    public long BytesVisited { get; set; }

    /// <summary>How many scans were begun, and how many rows they gave. It is equal at every replica.</summary>
    public long RowsScanned { get; set; }

    /// <inheritdoc cref="WriteSet.Weight"/>
    public long WrittenWeight => _writes.Weight + _listingsWeight;

    private QueueHeads Heads => _heads ??= new((keys, isDescending) => _committed!.Scan(keys, isDescending, _lease));

    /// <summary>Sets the header; the bytes are copied.</summary>
    /// <exception cref="ArgumentException">The header has more than <see cref="MaxHeaderBytes"/> bytes.</exception>
    public void SetHeader(ReadOnlySpan<byte> header)
    {
        if (header.Length > MaxHeaderBytes)
            throw new ArgumentException(
                $"A header of {header.Length} bytes is too large; {MaxHeaderBytes} is the most.",
                nameof(header)
            );
        if (!header.SequenceEqual(Header))
            _header = [.. header];
    }

    /// <summary>Adds or replaces an entry, with the version 0. The key and the value are copied.</summary>
    /// <exception cref="ArgumentException">
    /// The key has more than <see cref="Row.MaxKeyBytes"/> bytes, or key and value together have more than
    /// <see cref="Row.MaxBytes"/>.
    /// </exception>
    public void Set(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        Row.RequireFit(key, value);
        Apply(new(key, version: 0, value));
    }

    public TableSavepoint Save() => new(_writes.Count, _header);

    /// <summary>Undoes the writes since a savepoint, and restores its header. No row is read.</summary>
    public void RollbackTo(TableSavepoint savepoint)
    {
        Invariant.Require(savepoint.Writes <= _writes.Count, "a savepoint is not used after an earlier one");
        while (_writes.Count > savepoint.Writes)
        {
            var (before, after) = _writes.RemoveLast();
            OnReplaced(after, by: before, isUndone: true);
        }

        _header = savepoint.Header;
    }

    /// <inheritdoc cref="WriteSet.ChangesSince"/>
    public RowChange[] ChangesSince(TableSavepoint savepoint) => _writes.ChangesSince(savepoint.Writes);

    /// <summary>The entry at a key, without a copy.</summary>
    public Row? Get(ReadOnlySpan<byte> key) => Visit(key.Length > Row.MaxKeyBytes ? null : Find(key));

    /// <summary>Sets or removes a row, and returns what was at its key before.</summary>
    public Row? Apply(Row change)
    {
        var before = Get(change.KeySpan);
        var replaced = before ?? Row.Removal(change.KeySpan);
        if (change.IsSameAs(replaced))
            return before;
        _writes.Add(new(replaced, change));
        OnReplaced(replaced, by: change);
        return before;
    }

    /// <summary>Adds a row without a look-up, because another row has proven that its key has none.</summary>
    public void Insert(Row row) => Replace(new(Row.Removal(row.KeySpan), row));

    /// <summary>Sets or removes a row without a look-up, because another row has proven what its key has.</summary>
    /// <remarks>
    /// A wrong proof would spoil the state's hash at all replicas alike. So tests make the look-up all the same
    /// (<see cref="TableBuffer.VerifiesInserts"/>).
    /// </remarks>
    public void Replace(RowChange change)
    {
        var key = change.After.KeySpan;
        Invariant.Require(
            !TableBuffer.VerifiesInserts
                || change.Before.IsSameAs(_writes.Find(key) ?? _committed?.Verify(key, _lease) ?? Row.Removal(key)),
            "a key that is not looked up has the proven row"
        );
        Visit(row: null);
        _writes.Add(change);
        OnReplaced(change.Before, by: change.After);
    }

    /// <summary>Enumerates rows in either order, once. Later writes do not show.</summary>
    /// <param name="keys">Only a range that begins among the <see cref="DerivedListings"/> has those.</param>
    public IEnumerable<Row> Scan(KeyRange keys, bool isDescending = false)
    {
        BytesVisited += Work.SeekBytes;
        RowsScanned++;
        return CountEach(ScanUncounted(keys, isDescending));

        IEnumerable<Row> CountEach(IEnumerable<Row> rows)
        {
            foreach (var row in rows)
            {
                BytesVisited += row.Size + StateRange.RowWeight;
                RowsScanned++;
                yield return row;
            }
        }
    }

    /// <summary>Like <see cref="Scan"/>, for searches that only some replicas make, and that no result may show.</summary>
    public IEnumerable<Row> ScanUncounted(KeyRange keys, bool isDescending) =>
        !DerivesListings ? ScanLayers(keys, isDescending)
        : keys.From.StartsWith(DerivedListings.Prefix) ? OpenListings().ScanLayers(keys, isDescending)
        : ScanLayers(keys.Below(DerivedListings.Prefix), isDescending);

    /// <inheritdoc cref="TableBuffer.OpenListings"/>
    private StateTable OpenListings()
    {
        var committed = _committed?.OpenListings(_lease);
        var (rows, backlog) =
            _listings is { } open && open.Rows._committed == committed
                ? open
                : (committed is null ? new() : new(committed, _lease), DerivedListings.Of(_writes.ChangesSince(0)));
        _listings = null;
        foreach (var change in DerivedListings.Sum(backlog))
            rows.Replace(change);
        _listings = (rows, []);
        return rows;
    }

    private IEnumerable<Row> ScanLayers(KeyRange keys, bool isDescending)
    {
        var (written, insertions) = (_writes.ToSorted(keys), _insertions);
        keys = new(Cut(keys.From), keys.To is null ? null : Cut(keys.To));
        return new ScanCursor(_empty, keys, isDescending, Remember).SkipRemovals(ScanPart);

        // No key is longer than MaxKeyBytes. So a bound that is cut one byte beyond that length selects the same rows.
        static byte[] Cut(byte[] key) => key.Length > Row.MaxKeyBytes ? key[..(Row.MaxKeyBytes + 1)] : key;

        IEnumerable<Row> ScanPart(KeyRange part) =>
            Row.Merge(
                part.Select(written, written.IndexOf, isDescending),
                _committed is null ? [] : Heads.Scan(part, keys.To, isDescending),
                isDescending
            );

        void Remember(EmptyRange range)
        {
            // A row that was inserted since the scan began may be in the range.
            if (insertions == _insertions)
                _empty = _empty.Add(range);
        }
    }

    /// <summary>
    /// Makes <paramref name="buffer"/> this table's base if both have the same header and entries. Otherwise returns
    /// false. The base is the buffer on top of which the table keeps its pending changes. The previous base is not read
    /// after a successful move.
    /// </summary>
    public bool TryMoveTo(TableBuffer buffer)
    {
        if (!Header.SequenceEqual(buffer.Header.AsSpan()) || ChangesTo(buffer).Length > 0)
            return false;
        Rebase(buffer);
        return true;
    }

    /// <summary>Applies the pending changes to <paramref name="buffer"/>, which becomes this table's base.</summary>
    /// <inheritdoc cref="IRowReader.Get"/>
    public void CommitTo(TableBuffer buffer)
    {
        foreach (var change in ChangesTo(buffer))
            buffer.Replace(change);
        buffer.Header = _header;
        Rebase(buffer);
    }

    private RowChange[] ChangesTo(TableBuffer buffer)
    {
        if (_committed == buffer)
            return _writes.ChangesSince(0);

        // This table is not based on the buffer, for example because the service has filled a new table. Find the
        // differences by comparing all rows.
        var result = new StateTable(buffer);
        foreach (var row in buffer.Count == 0 ? [] : result.Scan(KeyRange.All))
            result.Apply(Row.Removal(row.KeySpan));
        foreach (var row in Count == 0 ? [] : Rows)
            result.Apply(row);
        return result._writes.ChangesSince(0);
    }

    /// <summary>Drops the pending changes, and makes <paramref name="committed"/> the base of this table.</summary>
    public void Rebase(TableBuffer committed)
    {
        _writes.Clear();
        (_recent, _heads, _listings, _listingsWeight) = (default, null, null, 0);
        _empty = EmptyRanges.None;
        _committed = committed;
        _header = committed.Header;
        Count = committed.Count;
        Size = committed.Size;
    }

    private Row? Find(ReadOnlySpan<byte> key)
    {
        if (_recent.Find(key) is { } recent)
            return recent.Result;
        HashedKey hashed = key;
        var row = _writes.Find(hashed) ?? _committed?.Find(hashed, _lease);
        if (row is { } found)
            _recent.Add(found);
        return row?.Result;
    }

    private Row? Visit(Row? row)
    {
        BytesVisited += Work.SeekBytes + (row?.Size ?? 0);
        return row;
    }

    private void OnReplaced(Row row, Row by, bool isUndone = false)
    {
        _recent.Update(by);
        if (row.IsRemoval && !by.IsRemoval)
        {
            _empty = _empty.SplitAt(by.KeySpan);
            _insertions++;
        }

        Count += by.Count - row.Count;
        Size += by.Size - row.Size;
        if (!DerivesListings)
            return;
        var (count, size, weight) = DerivedListings.Measure(new(row, by), _listings?.Backlog);
        (Count, Size, _listingsWeight) = (Count + count, Size + size, _listingsWeight + (isUndone ? -weight : weight));
    }
}
