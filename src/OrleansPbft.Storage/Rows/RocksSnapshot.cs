using static OrleansPbft.Storage.RocksNative;

namespace OrleansPbft.Storage;

/// <summary>A snapshot of a <see cref="RocksDatabase"/>. Thread-safe, even if a read races with disposal.</summary>
/// <remarks>A scan reads its rows in pages, each with a new iterator, so an abandoned enumeration leaks no native iterator.</remarks>
internal sealed unsafe class RocksSnapshot : IEngineSnapshot
{
    private const int FirstRows = 2;
    private const int MaxRows = 2048;
    private const int MaxBytes = 256 << 10;

    /// <summary>Larger pages do not fill the block cache, because a long scan would evict frequently used blocks.</summary>
    private const int MaxCachedRows = 128;

    private readonly ReaderWriterLockSlim _gate = new(); // held for reading during each call of RocksDB
    private readonly TombstoneIndex _tombstones;
    private readonly nint _db;
    private readonly nint _snapshot;
    private readonly nint _getting;
    private readonly Action<Exception> _onFailed;
    private readonly Action _onDisposed;
    private bool _isDisposed;

    /// <param name="onFailed">Called when a read fails, with the exception from <see cref="RocksDatabase.ExceptionOf"/>.</param>
    public RocksSnapshot(nint db, TombstoneIndex tombstones, Action<Exception> onFailed, Action onDisposed)
    {
        _db = db;
        _tombstones = tombstones;
        _onFailed = onFailed;
        _onDisposed = onDisposed;
        _snapshot = rocksdb_create_snapshot(db);
        _getting = CreateOptions();
    }

    public bool IsDisposed => Volatile.Read(ref _isDisposed);

    public Row? Get(byte space, ReadOnlySpan<byte> key)
    {
        Span<byte> whole = stackalloc byte[1 + key.Length];
        whole[0] = space;
        key.CopyTo(whole[1..]);
        nint error = 0;
        using (KeepOpen())
        {
            var slice = rocksdb_get_pinned(_db, _getting, whole, (nuint)whole.Length, ref error);
            Require(error);
            if (slice == 0)
                return null;
            var row = RowOf(key, new(rocksdb_pinnableslice_value(slice, out var length), (int)length));
            rocksdb_pinnableslice_destroy(slice);
            return row;
        }
    }

    public Row?[] MultiGet(byte space, byte[][] keys)
    {
        var joined = new byte[keys.Sum(static key => 1 + key.Length)];
        var starts = new nint[keys.Length];
        var keyLengths = Array.ConvertAll(keys, static key => (nuint)(1 + key.Length));
        var values = new nint[keys.Length];
        var valueLengths = new nuint[keys.Length];
        var errors = new nint[keys.Length];
        fixed (byte* first = joined)
        {
            for (int i = 0, offset = 0; i < keys.Length; offset += (int)keyLengths[i++])
            {
                joined[offset] = space;
                keys[i].CopyTo(joined, offset + 1);
                starts[i] = (nint)(first + offset);
            }

            using (KeepOpen())
                rocksdb_multi_get(_db, _getting, (nuint)keys.Length, starts, keyLengths, values, valueLengths, errors);
        }

        // Every value and every error must be freed, so a failure is thrown last.
        var rows = new Row?[keys.Length];
        DamagedStateException? failure = null;
        for (var i = 0; i < keys.Length; i++)
        {
            if (errors[i] != 0)
                failure = Fail(errors[i]);
            if (values[i] == 0)
                continue;
            rows[i] = RowOf(keys[i], new((byte*)values[i], (int)valueLengths[i]));
            rocksdb_free(values[i]);
        }

        return failure is null ? rows : throw failure;
    }

    public IEnumerable<Row> Scan(byte space, KeyRange keys, bool isDescending = false)
    {
        var cursor = new ScanCursor(_tombstones[space], keys, isDescending, range => _tombstones.Add(space, range));
        List<Row> rows = [];
        var limit = FirstRows;
        foreach (var part in cursor.Parts())
        {
            for (var rest = part; !rest.IsEmpty; limit = Math.Min(8 * limit, MaxRows))
            {
                rows.Clear();
                var (isCut, failure) = Read(space, rest, isDescending, limit, rows, cursor);
                if (!isCut && failure is null)
                    cursor.OnEndOf(part);
                foreach (var row in rows)
                    yield return row;
                if (failure is not null)
                    throw failure;
                if (!isCut)
                    break;
                rest = isDescending
                    ? rest.Below(rows[^1].Key.ToArray())
                    : rest.AtLeast(KeyRange.After(rows[^1].KeySpan));
            }
        }
    }

    public void Dispose()
    {
        _gate.EnterWriteLock(); // waits for the reads under way
        var wasDisposed = _isDisposed;
        _isDisposed = true;
        if (!wasDisposed)
        {
            rocksdb_readoptions_destroy(_getting);
            rocksdb_release_snapshot(_db, _snapshot);
        }

        _gate.ExitWriteLock();
        if (!wasDisposed)
            _onDisposed();
    }

    private static Row RowOf(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored) =>
        BinaryPrimitives.TryReadInt64LittleEndian(stored, out var version)
            ? new(key, version, stored[sizeof(long)..])
            : new(key, 0, stored); // too short to be a value of ours, so verification will reject the row

    /// <summary>Reads one page of a scan into <paramref name="rows"/>.</summary>
    /// <returns>Whether the page is full, so that more rows may follow, and the error that ended the page early, if any.</returns>
    private (bool IsCut, DamagedStateException? Failure) Read(
        byte space,
        KeyRange keys,
        bool isDescending,
        int limit,
        List<Row> rows,
        ScanCursor cursor
    )
    {
        var (from, to) = RocksDatabase.BoundsOf(space, keys);
        using (KeepOpen())
        {
            var (options, bytes) = (CreateOptions(), 0);
            nint error = 0;
            fixed (
                byte* lower = from,
                    upper = to
            )
            {
                rocksdb_readoptions_set_fill_cache(options, limit <= MaxCachedRows ? (byte)1 : (byte)0);
                rocksdb_readoptions_set_iterate_lower_bound(options, lower, (nuint)from.Length);
                rocksdb_readoptions_set_iterate_upper_bound(options, upper, (nuint)to.Length);
                using var skipped = new SkippedKeyCounter();
                var iterator = rocksdb_create_iterator(_db, options);
                if (isDescending)
                    rocksdb_iter_seek_to_last(iterator);
                else
                    rocksdb_iter_seek_to_first(iterator);
                while (rocksdb_iter_valid(iterator) != 0)
                {
                    var key = new ReadOnlySpan<byte>(rocksdb_iter_key(iterator, out var length), (int)length);
                    rows.Add(RowOf(key[1..], new(rocksdb_iter_value(iterator, out length), (int)length)));
                    cursor.OnTombstones(skipped.Take());
                    cursor.OnRow(rows[^1]);
                    if ((bytes += rows[^1].Size) >= MaxBytes || rows.Count == limit)
                        break;
                    if (isDescending)
                        rocksdb_iter_prev(iterator);
                    else
                        rocksdb_iter_next(iterator);
                }

                cursor.OnTombstones(skipped.Take());
                rocksdb_iter_get_error(iterator, ref error); // without this, a bad block looks like the range's end
                rocksdb_iter_destroy(iterator);
                rocksdb_readoptions_destroy(options);
            }

            return (bytes >= MaxBytes || rows.Count == limit, error == 0 ? null : Fail(error));
        }
    }

    private nint CreateOptions()
    {
        var options = rocksdb_readoptions_create();
        rocksdb_readoptions_set_snapshot(options, _snapshot);
        return options;
    }

    private ReadScope KeepOpen()
    {
        _gate.EnterReadLock();
        if (!_isDisposed)
            return new(_gate);
        _gate.ExitReadLock();
        throw new DamagedStateException("The replica no longer keeps that checkpoint.");
    }

    private void Require(nint error)
    {
        if (error != 0)
            throw Fail(error);
    }

    private DamagedStateException Fail(nint error)
    {
        var cause = RocksDatabase.ExceptionOf(error);
        _onFailed(cause);
        return new(cause.Message, cause);
    }

    private readonly ref struct ReadScope(ReaderWriterLockSlim gate) : IDisposable
    {
        public void Dispose() => gate.ExitReadLock();
    }
}
