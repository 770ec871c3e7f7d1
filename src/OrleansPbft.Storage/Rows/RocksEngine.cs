using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Storage;

/// <summary>Keeps rows in RocksDB, in the subdirectory <c>state</c> (ADR 0053).</summary>
/// <remarks>
/// <para>The promise: a read error that passes costs no rows, even if all replicas have it at once.</para>
/// <para>RocksDB cannot compact a file that has a bad block, and stops all writes when it meets one. So a salvage copies all
/// that can be read into a new database. It keeps the original until the copy is repaired, and a start before that goes
/// back to the original if it can be read again. RocksDB's own repair drops whole files, so it is never used.</para>
/// </remarks>
/// <param name="parent">The directory that has that subdirectory.</param>
/// <param name="isReadOnly">True to change nothing, and to take no lock.</param>
/// <param name="name">Another name of that subdirectory.</param>
internal sealed class RocksEngine(string parent, bool isReadOnly, string name = RocksEngine.DirectoryName)
    : IStorageEngine
{
    /// <summary>The name of the subdirectory.</summary>
    public const string DirectoryName = "state";

    /// <summary>The name of the database from before a salvage, while its copy is not repaired.</summary>
    public const string OriginalName = DirectoryName + ".salvage-original";

    private const int RowsPerCopy = 256;

    private readonly string _path = Path.Combine(parent, name);
    private readonly ReaderWriterLockSlim _gate = new(); // held for reading while the database is used
    private readonly Lock _discarding = new();
    private RocksDatabase? _database;
    private bool _isDisposed;
    private volatile bool _isDamaged;
    private int _hasFailed; // a read has, since the last write
    private long _damage;

    /// <inheritdoc/>
    public long Damage => Volatile.Read(ref _damage);

    /// <inheritdoc/>
    public string? DamageReport { get; private set; }

    // These get deleted, so they have names that no operator would give to a folder.
    private string CopyPath => _path + ".salvage-copy";

    private string OriginalPath => Path.Combine(parent, OriginalName);

    private string DiscardedPath => _path + ".salvage-discarded";

    /// <inheritdoc/>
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

    /// <inheritdoc/>
    public void Write(IReadOnlyList<WriteBatch> batches)
    {
        Change(database => database.Write(batches));
        Volatile.Write(ref _hasFailed, 0);
    }

    /// <inheritdoc/>
    public void Flush() =>
        Change(database =>
        {
            var isRepaired = Directory.Exists(OriginalPath) && TryCheck(database, StateStore.IsVerified, OnReadFailed);
            database.Flush();
            if (isRepaired)
                Discard(OriginalPath);
        });

    /// <inheritdoc/>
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
            Directory.Delete(path, recursive: true);
    }

    /// <summary>Returns false if the check does, or if it meets a row that cannot be read.</summary>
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

    /// <summary>Opens it for writing, because only then does RocksDB notice missing files.</summary>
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

    /// <summary>Enumerates rows up to the first that cannot be read.</summary>
    /// <exception cref="IOException">An error that may pass, such as too many open files. It must not cost rows.</exception>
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

    /// <summary>An iterator cannot step over a bad block, so the copy goes on with the next range of the index.</summary>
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
            cause is InvalidDataException ? $"{cause.Message} What is sound is copied to new files." : cause.Message;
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
                $"RocksDB's native library cannot be loaded. docs/guides/storage.md lists the platforms that it runs on. {missing.Message}",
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

    /// <summary>A crash may have interrupted a salvage. Its copy was complete if the database is gone.</summary>
    private void CompleteSwap()
    {
        if (!Directory.Exists(_path) && Directory.Exists(CopyPath))
            Directory.Move(CopyPath, _path);
        new DirectoryStorage(_path).MakeDirectory();
        FileSync.FlushDirectory(parent);
        Delete(CopyPath);
        Delete(DiscardedPath);
    }

    /// <summary>Keeps both while the copy is not repaired and the original is still damaged.</summary>
    /// <remarks>To the journal, going back is like a crash just before the salvage.</remarks>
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
            Directory.Move(OriginalPath, _path);
            FileSync.FlushDirectory(parent);
        }
    }

    /// <summary>Snapshots can be read until the copy is complete. Writes wait, so the replica does not vote.</summary>
    private void Salvage()
    {
        if (!_isDamaged || _isDisposed)
            return; // another thread was quicker
        Delete(CopyPath);
        var size = new DirectoryInfo(_path).GetFiles().Sum(static file => file.Exists ? file.Length : 0);
        if (new DriveInfo(_path).AvailableFreeSpace < size)
            throw new StorageFullException(
                $"{_path} is damaged, and {size >> 20} MiB are needed to copy what is sound."
            );
        new DirectoryStorage(CopyPath).MakeDirectory();
        var source = _database ?? TryOpen(_path, isReadOnly: true);
        using (source == _database ? null : source)
        using (var copy = new RocksDatabase(CopyPath, isReadOnly: false))
        {
            using var rows = source?.TakeSnapshot(static _ => { });
            // First, so that not even an unfinished copy can pass for verified rows.
            copy.Write([StateStore.Mark(StateStore.SalvageKey, Random.Shared.NextInt64(1, long.MaxValue))]);
            if (rows is not null)
                CopySound(rows, copy);
            copy.Flush();
        }

        Interlocked.Increment(ref _damage); // before anybody can read the copy, in which rows are simply missing
        Close();
        if (Directory.Exists(OriginalPath))
            Discard(_path); // it is an earlier copy, which was never repaired
        else
            Directory.Move(_path, OriginalPath);
        CompleteSwap();
        _database = new(_path, isReadOnly: false);
        (_isDamaged, _hasFailed) = (false, 0);
    }

    /// <summary>Deletes a database so that a crash leaves no part of it under its name.</summary>
    private void Discard(string path)
    {
        lock (_discarding)
        {
            if (!Directory.Exists(path))
                return;
            Delete(DiscardedPath);
            Directory.Move(path, DiscardedPath);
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

    /// <summary>A database that is missing, or cannot be opened without a salvage.</summary>
    private sealed class Unreadable(Exception cause) : IEngineSnapshot
    {
        public Row? Get(byte space, ReadOnlySpan<byte> key) => throw new DamagedStateException(cause.Message, cause);

        public IEnumerable<Row> Scan(byte space, KeyRange keys, bool isDescending = false) =>
            throw new DamagedStateException(cause.Message, cause);

        public void Dispose() { }
    }
}
