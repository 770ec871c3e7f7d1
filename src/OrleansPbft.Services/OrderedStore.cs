namespace OrleansPbft.Services;

/// <summary>Adds versions and the deletion of prefixes to a <see cref="StateTable"/>. Not thread-safe.</summary>
/// <remarks>
/// Every write takes the next revision, which becomes the entry's version. Revisions are never reused, not even after
/// deletions, so a version always names the same value. No key may begin with <see cref="HiddenMark"/>.
/// </remarks>
internal sealed class OrderedStore
{
    /// <summary>
    /// The first byte of the key of a marker row. A marker row hides all keys with a deleted prefix until
    /// <see cref="Purge"/> has removed them. The byte never occurs in valid UTF-8.
    /// </summary>
    public const byte HiddenMark = 0xFE;

    /// <summary>
    /// The budget of one <see cref="Purge"/>, in visited bytes, which is enough for about 1,000 small rows. The last
    /// row may exceed the budget.
    /// </summary>
    private const int PurgeBytes = 1 << 20;

    private static readonly KeyRange Marks = KeyRange.OfPrefix([HiddenMark]);

    private StateTable _table = new();
    private EmptyRanges _withoutHidden = EmptyRanges.None; // a cache of keys that no hidden prefix covers
    private bool _mayHaveHidden; // false skips the search for marker rows, and never changes a result

    /// <summary>The revision of the last write; 0 in a new store.</summary>
    public long Revision { get; set; }

    public long Count => _table.Count;

    /// <inheritdoc cref="StateTable.DerivesListings"/>
    public bool DerivesListings => _table.DerivesListings;

    /// <inheritdoc cref="StateTable.Size"/>
    public long Size => _table.Size;

    /// <summary>
    /// Counts the bytes of the marker rows that <see cref="DeletePrefix"/> adds. Only the difference between two values
    /// in the same transaction is meaningful.
    /// </summary>
    public long MarkBytes { get; private set; }

    /// <summary>
    /// True if <see cref="Purge"/> may have work. This is a hint that may differ between replicas, so no result may
    /// depend on it.
    /// </summary>
    public bool MayHaveHidden => _mayHaveHidden;

    /// <inheritdoc cref="StateTable.BytesVisited"/>
    public long BytesVisited
    {
        get => _table.BytesVisited;
        set => _table.BytesVisited = value;
    }

    /// <summary>
    /// The total size of the keys and values that this instance has stored, including writes that were rolled back.
    /// Replicas agree only on its increase during a call.
    /// </summary>
    public long BytesWritten { get; private set; }

    /// <inheritdoc cref="StateTable.RowsScanned"/>
    public long RowsScanned
    {
        get => _table.RowsScanned;
        set => _table.RowsScanned = value;
    }

    /// <summary>The underlying table, with all entries and their versions. The table's header stores <see cref="Revision"/>.</summary>
    public StateTable State
    {
        get
        {
            Span<byte> header = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(header, Revision);
            _table.SetHeader(header);
            return _table;
        }
    }

    /// <inheritdoc cref="StateTable.ChangesSince"/>
    public RowChange[] ChangesSince(Savepoint savepoint) => _table.ChangesSince(savepoint.Table);

    public Row? Find(ReadOnlySpan<byte> key) => _table.Get(key) is { } row && HiddenPrefixOf(key) is null ? row : null;

    /// <summary>Like <see cref="Find"/>, but not counted, for a key that the caller is about to write.</summary>
    public Row? Peek(ReadOnlySpan<byte> key)
    {
        var (visited, row) = (BytesVisited, Find(key));
        BytesVisited = visited;
        return row;
    }

    /// <inheritdoc cref="StateTable.Scan"/>
    public IEnumerable<Row> Scan(KeyRange keys, bool isDescending = false)
    {
        while (!keys.IsEmpty)
        {
            KeyRange? skipped = null;
            foreach (var row in _table.Scan(keys, isDescending))
            {
                if ((skipped = row.KeySpan is [HiddenMark, ..] ? Marks : HiddenPrefixOf(row.KeySpan)) is not null)
                    break;
                yield return row;
            }

            if (skipped is not { } hidden || (!isDescending && hidden.To is null))
                yield break;
            keys = isDescending ? keys.Below(hidden.From) : keys.AtLeast(hidden.To!);
        }
    }

    /// <summary>Writes a copy of the key and the value, and returns the entry.</summary>
    /// <exception cref="ArgumentException">The key or the value exceeds the limits of a <see cref="Row"/>.</exception>
    /// <exception cref="InvalidOperationException">The key has a prefix that is still being deleted.</exception>
    public Row Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var entry = CreateEntry(key, value, Revision + 1);
        Apply(entry);
        return entry;
    }

    /// <summary>Like <see cref="Put"/>, for a key that is known to have no entry (<see cref="StateTable.Insert"/>).</summary>
    /// <inheritdoc cref="Put" path="/exception"/>
    public void Insert(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        _table.Insert(CreateEntry(key, value, Revision + 1));
        Revision++;
    }

    /// <summary>Like <see cref="Insert"/>, for a <see cref="Row.Constant"/>.</summary>
    public void InsertConstant(ReadOnlySpan<byte> key, byte value)
    {
        _table.Insert(CreateEntry(key, [value], version: 0));
        Revision++;
    }

    /// <summary>Deletes an entry of <see cref="InsertConstant"/> that is known to exist, without a look-up.</summary>
    public void DeleteConstant(ReadOnlySpan<byte> key, byte value)
    {
        _table.Replace(new(Row.Constant(key, value), Row.Removal(key)));
        Revision++;
    }

    /// <summary>Deletes an entry, and returns the version that it had; null if there is none.</summary>
    public long? Delete(ReadOnlySpan<byte> key) =>
        key.Length > Row.MaxKeyBytes || HiddenPrefixOf(key) is not null ? null : Apply(Row.Removal(key))?.Version;

    /// <summary>The member that new marker rows name, to be credited for what <see cref="Purge"/> frees; null for none.</summary>
    public string? Deleter { get; set; }

    /// <summary>Hides all entries with a prefix by writing one marker row. <see cref="Purge"/> deletes the entries later.</summary>
    /// <remarks>
    /// Until they are purged, the entries count in <see cref="Count"/> and <see cref="Size"/>, and no key with the
    /// prefix can be written.
    /// </remarks>
    /// <exception cref="ArgumentException">The prefix is empty, or too long.</exception>
    public void DeletePrefix(ReadOnlySpan<byte> prefix)
    {
        ArgumentOutOfRangeException.ThrowIfZero(prefix.Length);
        byte[] mark = [HiddenMark, .. prefix];
        var deleter = Encoding.UTF8.GetBytes(Deleter ?? "");
        Row.RequireFit(mark, deleter);
        if (HiddenPrefixOf(prefix) is not null)
            return;
        // The markers of longer prefixes are removed, so that hidden prefixes never nest. A look-up then needs to check
        // only the nearest marker that sorts before its key.
        foreach (var longer in _table.Scan(KeyRange.OfPrefix(mark)))
            Apply(Row.Removal(longer.KeySpan));
        Apply(new(mark, Revision + 1, deleter));
        _withoutHidden = _withoutHidden.Except(KeyRange.OfPrefix(prefix));
        (_mayHaveHidden, MarkBytes) = (true, MarkBytes + Row.HeadBytes + mark.Length + deleter.Length);
    }

    /// <summary>
    /// Deletes a bounded number of hidden entries, and the same entries at every replica. Call this outside
    /// transactions.
    /// </summary>
    /// <param name="onFreed">Gets a marker row, and how many bytes were deleted for it.</param>
    public void Purge(Action<Row, long>? onFreed = null)
    {
        var (before, limit) = (BytesVisited, BytesVisited + PurgeBytes);
        while (_mayHaveHidden && BytesVisited < limit)
        {
            if (_table.Scan(Marks).Cast<Row?>().FirstOrDefault() is not { } mark)
            {
                _mayHaveHidden = false;
                break;
            }

            var size = Size;
            foreach (
                var row in _table
                    .Scan(KeyRange.OfPrefix(mark.KeySpan[1..]))
                    .Append(mark)
                    .TakeWhile((_, i) => i == 0 || BytesVisited < limit)
            )
            {
                var left = Size - row.Size;
                _table.Apply(Row.Removal(row.KeySpan));
                BytesVisited += left - Size; // its derived listings
            }

            onFreed?.Invoke(mark, size - Size);
        }

        BytesVisited = before;
    }

    public Savepoint Save() => new(_table.Save(), Revision, MarkBytes);

    /// <inheritdoc cref="StateTable.RollbackTo"/>
    public void RollbackTo(Savepoint savepoint)
    {
        _table.RollbackTo(savepoint.Table);
        Revision = savepoint.Revision;
        MarkBytes = savepoint.MarkBytes;
    }

    /// <summary>Replaces the contents. The store owns <paramref name="state"/> from then on.</summary>
    /// <param name="mayHaveHidden">False if the caller knows that the table has no marker row, which saves a search.</param>
    /// <returns>False if the table's header is not a revision. The store is then unchanged.</returns>
    public bool Restore(StateTable state, bool mayHaveHidden = true)
    {
        ArgumentNullException.ThrowIfNull(state);
        if (state.Header.Length != sizeof(long))
            return false;
        state.RowsScanned = RowsScanned;
        state.BytesVisited = BytesVisited; // the work counters must not go back when older contents are restored
        (_table, Revision) = (state, BinaryPrimitives.ReadInt64LittleEndian(state.Header));
        _withoutHidden = EmptyRanges.None;
        _mayHaveHidden = mayHaveHidden && state.ScanUncounted(Marks, isDescending: false).Any();
        return true;
    }

    /// <summary>Updates the store after the replica has written rows directly into the store's table.</summary>
    public void OnWritten(RowChange[] changes)
    {
        Revision = BinaryPrimitives.ReadInt64LittleEndian(_table.Header);
        if (Array.Exists(changes, static change => change.After.KeySpan is [HiddenMark, ..]))
            (_mayHaveHidden, _withoutHidden) = (true, EmptyRanges.None);
    }

    /// <summary>True if a key cannot be written yet, because of <see cref="DeletePrefix"/>.</summary>
    public bool IsHidden(ReadOnlySpan<byte> key) => HiddenPrefixOf(key) is not null;

    /// <summary>Returns the range of the hidden prefix that covers a key, or null if the key is visible.</summary>
    /// <remarks>
    /// The search is not charged to the operation, or one client's deletions could exhaust the work budget of other
    /// clients. Uncharged work must be rare, so the whole gap between two hidden prefixes is cached after one search.
    /// </remarks>
    private KeyRange? HiddenPrefixOf(ReadOnlySpan<byte> key)
    {
        if (!_mayHaveHidden || _withoutHidden.Contains(key))
            return null;
        byte[] afterMark = [HiddenMark, .. key, 0];
        var previous = FirstHiddenIn(Marks.Below(afterMark), isDescending: true);
        if (previous?.IsBelowEnd(key) == true)
            return previous;
        var next = FirstHiddenIn(Marks.AtLeast(afterMark), isDescending: false);
        _withoutHidden = _withoutHidden.Evict(out _).Add(new(new(previous?.To ?? [], next?.From), Tombstones: 0));
        return null;
    }

    private KeyRange? FirstHiddenIn(KeyRange marks, bool isDescending)
    {
        var first = _table.ScanUncounted(marks, isDescending).Cast<Row?>().FirstOrDefault();
        return first is { } mark ? KeyRange.OfPrefix(mark.KeySpan[1..]) : null;
    }

    private Row CreateEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long version)
    {
        Row.RequireFit(key, value);
        if (HiddenPrefixOf(key) is not null)
            throw new InvalidOperationException(
                "The prefix of this key is being deleted. New entries need another one."
            );
        BytesWritten += key.Length + value.Length;
        return new(key, version, value);
    }

    private Row? Apply(Row change)
    {
        var before = _table.Apply(change);
        if (before is null && change.IsRemoval)
            return null;
        Revision++;
        return before;
    }
}

/// <summary>A <see cref="TableSavepoint"/> with the counters that an <see cref="OrderedStore"/> had at that point.</summary>
internal readonly record struct Savepoint(TableSavepoint Table, long Revision, long MarkBytes);
