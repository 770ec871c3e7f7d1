namespace OrleansPbft.Storage;

/// <summary>Keeps the rows of a replica's state in RocksDB, in the subdirectory <c>state</c>.</summary>
/// <remarks>
/// <para>A transient read error never loses rows, even if all replicas have the error at the same time.</para>
/// <para>RocksDB cannot compact a file with a bad block, and stops all writes when it finds such a block. The engine
/// then salvages the database, by copying all readable rows into a new database. The original is kept until the replica
/// has repaired the copy, by fetching the lost rows from its peers. If the original is readable again at a restart
/// before that, the engine returns to the original. RocksDB's own repair drops whole files, so it is never used.</para>
/// </remarks>
/// <param name="parent">The directory that contains the database's subdirectory.</param>
/// <param name="isReadOnly">True to open the database without changing or locking it.</param>
internal sealed class RocksEngine(string parent, bool isReadOnly, string name = RocksEngine.DirectoryName)
    : IStorageEngine
{
    public const string DirectoryName = "state";

    /// <summary>The subdirectory that keeps the original database after a salvage, until the copy is repaired.</summary>
    public const string OriginalName = DirectoryName + ".salvage-original";

    private const int RowsPerCopy = 256;

    private readonly string _path = Path.Combine(parent, name);
    private readonly ReaderWriterLockSlim _gate = new(); // held for reading while the database is used
    private readonly Lock _discarding = new();
    private RocksDatabase? _database;
    private bool _isDisposed;
    private volatile bool _isDamaged;
    private int _hasFailed; // 1 if a read has failed since the last write
    private long _damage;

    public long Damage => Volatile.Read(ref _damage);

    public string? DamageReport { get; private set; }

    // The engine deletes these three directories, so they have names that an operator would not choose for a manual
    // copy.
    private string CopyPath => _path + ".salvage-copy";

    private string OriginalPath => Path.Combine(parent, OriginalName);

    private string DiscardedPath => _path + ".salvage-discarded";

    public IEngineSnapshot TakeSnapshot()
    {
        try
        {
            IEngineSnapshot? snapshot = null;
            Use(database => snapshot = database.TakeSnapshot(OnReadFailed));
            return snapshot!;
        }
        catch (InvalidDataException damaged)
        {
            return isReadOnly ? new Unreadable(damaged) : throw Unusable(damaged);
        }
    }

    public void Write(IReadOnlyList<WriteBatch> batches)
    {
        Change(database => database.Write(batches));
        Volatile.Write(ref _hasFailed, 0);
    }

    public void Flush() =>
        Change(database =>
        {
            var isRepaired = Directory.Exists(OriginalPath) && TryCheck(database, StateStore.IsVerified, OnReadFailed);
            database.Flush();
            if (isRepaired)
                Discard(OriginalPath);
        });

    public void CopyTo(IJournalStorage other)
    {
        var copy = Path.Combine(other.Name, DirectoryName);
        Delete(copy);
        Change(database => database.CopyTo(copy));
    }

    public void Dispose() =>
        Exclusively(() =>
        {
            _isDisposed = true;
            Close();
        });

    private static void Delete(string path)
    {
        if (Directory.Exists(path))
            FileSharing.Retry(() => Directory.Delete(path, recursive: true));
    }

    /// <summary>Runs a check on a snapshot. Returns false if the check fails, or hits an unreadable row.</summary>
    private static bool TryCheck(
        RocksDatabase database,
        Func<IRowReader, bool> check,
        Action<Exception>? onFailed = null
    )
    {
        using var rows = database.TakeSnapshot(failure => onFailed?.Invoke(failure));
        try
        {
            return check(rows);
        }
        catch (DamagedStateException)
        {
            return false;
        }
    }

    /// <summary>
    /// Returns true if a database has rows and all are readable. The database is opened for writing, because only then
    /// does RocksDB notice missing files.
    /// </summary>
    private static bool IsReadable(string path)
    {
        using var database = TryOpen(path, isReadOnly: false);
        return database is not null && TryCheck(database, static rows => StateStore.CountRows(rows) > 0);
    }

    private static RocksDatabase? TryOpen(string path, bool isReadOnly)
    {
        try
        {
            return new(path, isReadOnly);
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    /// <summary>Enumerates the rows of a range, and stops at the first corrupt block.</summary>
    /// <exception cref="IOException">
    /// A possibly transient error, such as too many open files. The salvage must fail in that case, instead of dropping
    /// rows.
    /// </exception>
    private static IEnumerable<Row> ReadSound(IRowReader rows, byte space, KeyRange keys)
    {
        using var scan = rows.Scan(space, keys).GetEnumerator();
        while (TryMoveNext())
            yield return scan.Current;

        bool TryMoveNext()
        {
            try
            {
                return scan.MoveNext();
            }
            catch (DamagedStateException failure)
            {
                return failure.InnerException is IOException passing ? throw passing : false;
            }
        }
    }

    /// <summary>
    /// Copies all readable rows. An iterator cannot skip a bad block. But the range index has the first key of each
    /// range, so each range is copied with a new iterator. A bad block then loses only the rest of its range.
    /// </summary>
    private static void CopySound(IRowReader from, RocksDatabase to)
    {
        var starts = ReadSound(from, StateStore.IndexSpace, KeyRange.All)
            .Where(static row => row.Key.Length > 1)
            .ToLookup(static row => row.KeySpan[0], static row => row.KeySpan[1..].ToArray());
        for (byte space = 0; space < byte.MaxValue; space++)
        {
            byte[]?[] bounds =
            [
                [],
                .. starts[space],
                null,
            ];
            foreach (var (first, end) in bounds.Zip(bounds.Skip(1)))
            {
                var sound = ReadSound(from, space, new(first!, end))
                    .Where(row => space != StateStore.MarkSpace || !row.KeySpan.SequenceEqual(StateStore.SalvageKey));
                foreach (var rows in sound.Chunk(RowsPerCopy))
                    to.Write([new(space, rows)]);
            }
        }
    }

    private void NoteDamage(Exception cause)
    {
        DamageReport =
            cause is InvalidDataException ? $"{cause.Message} Readable rows are copied to new files." : cause.Message;
        if (cause is InvalidDataException)
            _isDamaged = true;
    }

    private void OnReadFailed(Exception cause)
    {
        NoteDamage(cause);
        if (Interlocked.Exchange(ref _hasFailed, 1) == 0)
            Interlocked.Increment(ref _damage);
    }

    private IOException Unusable(InvalidDataException damaged) =>
        new(
            $"{damaged.Message} If the other replicas work, rename {_path}: the replica then fetches its state.",
            damaged
        );

    private void Change(Action<RocksDatabase> change)
    {
        try
        {
            try
            {
                Attempt();
            }
            catch (InvalidDataException damaged)
            {
                NoteDamage(damaged); // a compaction has met a bad block
                Attempt();
            }
        }
        catch (InvalidDataException damaged)
        {
            throw Unusable(damaged);
        }

        void Attempt()
        {
            if (_isDamaged)
                Exclusively(Salvage);
            Use(change);
        }
    }

    private void Use(Action<RocksDatabase> use)
    {
        while (true)
        {
            _gate.EnterReadLock();
            try
            {
                if (_database is { } database)
                {
                    use(database);
                    return;
                }
            }
            finally
            {
                _gate.ExitReadLock();
            }

            Exclusively(Open);
        }
    }

    private void Open()
    {
        if (_isDisposed)
            throw new IOException($"{_path} is closed.");
        try
        {
            _database ??= isReadOnly ? new(_path, isReadOnly) : OpenForWriting();
        }
        catch (InvalidDataException damaged) when (!isReadOnly)
        {
            NoteDamage(damaged);
            Salvage();
        }
        catch (Exception failure) when (failure.GetBaseException() is DllNotFoundException missing)
        {
            throw new IOException(
                "RocksDB's native library cannot be loaded. Copy all published files: a single-file silo needs its native libraries beside it, "
                    + "unless it is published with IncludeNativeLibrariesForSelfExtract. "
                    + $"If nothing is missing, see the requirements in 'pbft docs platforms'. {missing.Message}",
                failure
            );
        }
    }

    private RocksDatabase OpenForWriting()
    {
        CompleteSwap();
        if (Directory.Exists(OriginalPath))
            ChooseCopyOrOriginal();
        return new(_path, isReadOnly: false);
    }

    /// <summary>
    /// Moves a salvaged copy into place, also after a crash, and deletes leftovers. The damaged database is moved away
    /// only after the copy is complete, so a copy without a database beside it is complete.
    /// </summary>
    private void CompleteSwap()
    {
        if (!Directory.Exists(_path) && Directory.Exists(CopyPath))
            FileSharing.MoveDirectory(CopyPath, _path);
        new DirectoryStorage(_path).MakeDirectory();
        FileSync.FlushDirectory(parent);
        Delete(CopyPath);
        Delete(DiscardedPath);
    }

    /// <summary>
    /// Chooses between a salvaged copy and its original. A repaired copy is preferred, and then an original that is
    /// readable again. Otherwise both are kept, and the copy is used.
    /// </summary>
    /// <remarks>
    /// Returning to the original is safe. The replica is then in the same situation as after a crash just before the
    /// salvage, and replays the later batches from its journal.
    /// </remarks>
    private void ChooseCopyOrOriginal()
    {
        bool isRepaired;
        using (var copy = TryOpen(_path, isReadOnly: true))
            isRepaired = copy is not null && TryCheck(copy, StateStore.IsVerified);
        if (isRepaired)
        {
            Discard(OriginalPath);
        }
        else if (IsReadable(OriginalPath))
        {
            Discard(_path);
            FileSharing.MoveDirectory(OriginalPath, _path);
            FileSync.FlushDirectory(parent);
        }
    }

    /// <summary>
    /// Replaces the damaged database with a copy of its readable rows. Existing snapshots stay readable until the copy
    /// is complete. Writes block in the meantime, so the replica does not vote.
    /// </summary>
    private void Salvage()
    {
        if (!_isDamaged || _isDisposed)
            return; // another thread has already salvaged or closed the database
        Delete(CopyPath);
        var size = new DirectoryInfo(_path).GetFiles().Sum(static file => file.Exists ? file.Length : 0);
        var isWindowsShare = _path.StartsWith(@"\\", StringComparison.Ordinal); // DriveInfo refuses such paths
        if (!isWindowsShare && new DriveInfo(_path).AvailableFreeSpace < size)
            throw new StorageFullException(
                $"{_path} is damaged, and {size >> 20} MiB are needed to copy the readable rows."
            );
        new DirectoryStorage(CopyPath).MakeDirectory();
        var source = _database ?? TryOpen(_path, isReadOnly: true);
        using (source == _database ? null : source)
        using (var copy = new RocksDatabase(CopyPath, isReadOnly: false))
        {
            using var rows = source?.TakeSnapshot(static _ => { });
            // The first row marks the copy as salvaged, which means that rows may be missing. So not even an unfinished
            // copy can be mistaken for a verified state.
            copy.Write([StateStore.Mark(StateStore.SalvageKey, Random.Shared.NextInt64(1, long.MaxValue))]);
            if (rows is not null)
                CopySound(rows, copy);
            copy.Flush();
        }

        // The damage is counted before the copy can be read, because a lost row looks like a row that never existed.
        Interlocked.Increment(ref _damage);
        Close();
        if (Directory.Exists(OriginalPath))
            Discard(_path); // the database is itself an unrepaired copy, so the first original is kept
        else
            FileSharing.MoveDirectory(_path, OriginalPath);
        CompleteSwap();
        _database = new(_path, isReadOnly: false);
        (_isDamaged, _hasFailed) = (false, 0);
    }

    /// <summary>Deletes a database by renaming it first, so that a crash cannot leave a partial database under the old name.</summary>
    private void Discard(string path)
    {
        lock (_discarding)
        {
            if (!Directory.Exists(path))
                return;
            Delete(DiscardedPath);
            FileSharing.MoveDirectory(path, DiscardedPath);
            FileSync.FlushDirectory(parent);
            Delete(DiscardedPath);
        }
    }

    private void Close()
    {
        _database?.Dispose();
        _database = null;
    }

    private void Exclusively(Action action)
    {
        _gate.EnterWriteLock();
        try
        {
            action();
        }
        finally
        {
            _gate.ExitWriteLock();
        }
    }

    /// <summary>A snapshot whose reads all fail. It stands for a read-only database that is missing, or too damaged to open.</summary>
    private sealed class Unreadable(Exception cause) : IEngineSnapshot
    {
        public Row? Get(byte space, ReadOnlySpan<byte> key) => throw new DamagedStateException(cause.Message, cause);

        public IEnumerable<Row> Scan(byte space, KeyRange keys, bool isDescending = false) =>
            throw new DamagedStateException(cause.Message, cause);

        public void Dispose() { }
    }
}
