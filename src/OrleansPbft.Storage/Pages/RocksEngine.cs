using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Storage;

/// <summary>Keeps pages in RocksDB, in the subdirectory <c>state</c> (ADR 0053).</summary>
/// <remarks>
/// RocksDB cannot compact a file that has a bad block, and stops all writes when it meets one. So once a read or a
/// write has found damage, the next write first copies all that can be read into a new database. Pages that it could
/// not read are then missing, and the replica fetches them.
/// </remarks>
/// <param name="parent">The directory that has that subdirectory.</param>
/// <param name="isReadOnly">True to change nothing, and to take no lock.</param>
internal sealed class RocksEngine(string parent, bool isReadOnly) : IStorageEngine
{
    /// <summary>The name of the subdirectory.</summary>
    public const string DirectoryName = "state";

    private readonly string _path = Path.Combine(parent, DirectoryName);
    private readonly ReaderWriterLockSlim _gate = new(); // held for reading while the database is used
    private readonly ReaderWriterLockSlim _changing = new(); // held for reading while it is changed; taken before the gate
    private RocksDatabase? _database;
    private bool _isDisposed;
    private volatile bool _isDamaged;
    private long _damage;

    /// <inheritdoc/>
    public long Damage => Volatile.Read(ref _damage);

    private string NewPath => _path + ".new";

    private string OldPath => _path + ".old";

    /// <inheritdoc/>
    public byte[]? Read(PageId id) => TryUse(id, static (database, id) => database.Get(id));

    /// <inheritdoc/>
    public IReadOnlyList<PageId> List(PageId after, int limit) =>
        TryUse((after, limit), static (database, range) =>
            database.ListFrom(range.after).SkipWhile(id => id == range.after).Take(range.limit).ToArray()
        ) ?? [];

    /// <inheritdoc/>
    public void Write(IReadOnlyDictionary<PageId, byte[]?> pages) => Change(database => database.Write(pages));

    /// <inheritdoc/>
    public void Flush() => Change(static database => database.Flush());

    /// <inheritdoc/>
    public void CopyTo(IJournalStorage other)
    {
        var copy = Path.Combine(other.Name, DirectoryName);
        Delete(copy);
        Change(database => database.CopyTo(copy));
    }

    public void Dispose() => WithoutChanges(() => Exclusively(() => _isDisposed = true));

    private static void Delete(string path)
    {
        if (Directory.Exists(path))
            Directory.Delete(path, recursive: true);
    }

    /// <summary>Reads. What cannot be read is missing, which the replica reports and repairs.</summary>
    private TResult? TryUse<TArgument, TResult>(TArgument argument, Func<RocksDatabase, TArgument, TResult> read)
    {
        try
        {
            return Use(argument, read);
        }
        catch (Exception failure) when (failure is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            // If it cannot even be opened, the next write says why.
            if (failure is InvalidDataException && _database is not null && !_isDamaged)
            {
                _isDamaged = true;
                Interlocked.Increment(ref _damage);
            }

            return default;
        }
    }

    private void Change(Action<RocksDatabase> change)
    {
        try
        {
            try
            {
                Attempt();
            }
            catch (InvalidDataException)
            {
                _isDamaged = true; // a compaction has met a bad block
                Attempt();
            }
        }
        catch (InvalidDataException damaged)
        {
            throw new IOException(
                $"{damaged.Message} If the other replicas work, rename {_path}: the replica then fetches its state.",
                damaged
            );
        }

        void Attempt()
        {
            if (_isDamaged)
                WithoutChanges(Salvage);
            _changing.EnterReadLock();
            try
            {
                Use(change);
            }
            finally
            {
                _changing.ExitReadLock();
            }
        }
    }

    private void Use(Action<RocksDatabase> use) => Use(use, static (database, use) =>
        {
            use(database);
            return true;
        });

    private TResult Use<TArgument, TResult>(TArgument argument, Func<RocksDatabase, TArgument, TResult> use)
    {
        while (true)
        {
            _gate.EnterReadLock();
            try
            {
                if (_database is { } database)
                    return use(database, argument);
            }
            finally
            {
                _gate.ExitReadLock();
            }

            Open();
        }
    }

    private void Open()
    {
        _gate.EnterWriteLock();
        try
        {
            if (_isDisposed)
                throw new IOException($"{_path} is closed.");
            _database ??= isReadOnly ? new(_path, isReadOnly) : OpenForWriting();
        }
        catch (Exception failure) when (failure.GetBaseException() is DllNotFoundException missing)
        {
            throw new IOException(
                $"RocksDB's native library cannot be loaded. docs/guides/storage.md lists the platforms that it runs on. {missing.Message}",
                failure
            );
        }
        finally
        {
            _gate.ExitWriteLock();
        }
    }

    private RocksDatabase OpenForWriting()
    {
        // A crash may have interrupted a salvage. Its copy was complete if the original is gone.
        if (!Directory.Exists(_path) && Directory.Exists(NewPath))
            Directory.Move(NewPath, _path);
        new DirectoryStorage(_path).MakeDirectory();
        FileSync.FlushDirectory(parent);
        Delete(NewPath);
        Delete(OldPath);
        try
        {
            return new(_path, isReadOnly: false);
        }
        catch (InvalidDataException)
        {
            RocksDatabase.Repair(_path);
            Interlocked.Increment(ref _damage);
            return new(_path, isReadOnly: false);
        }
    }

    /// <summary>Reads go on meanwhile. Writes wait, so the replica does not vote.</summary>
    private void Salvage()
    {
        if (!_isDamaged)
            return; // another thread was quicker
        Use(database =>
        {
            Delete(NewPath);
            var size = new DirectoryInfo(_path).GetFiles().Sum(static file => file.Exists ? file.Length : 0);
            if (new DriveInfo(_path).AvailableFreeSpace < size)
                throw new StorageFullException(
                    $"{_path} is damaged, and {size >> 20} MiB are needed to copy what is sound."
                );
            new DirectoryStorage(NewPath).MakeDirectory();
            using var copy = new RocksDatabase(NewPath, isReadOnly: false);
            copy.Write(RocksSalvage.ReadAll(database));
            copy.Flush();
        });
        Exclusively(() => Directory.Move(_path, OldPath)); // opening it again completes the swap
        _isDamaged = false;
        Interlocked.Increment(ref _damage); // more pages may be gone than were seen to be damaged
    }

    private void WithoutChanges(Action action)
    {
        _changing.EnterWriteLock();
        try
        {
            action();
        }
        finally
        {
            _changing.ExitWriteLock();
        }
    }

    /// <summary>Closes the database once nobody uses it, and does something before anybody can open it again.</summary>
    private void Exclusively(Action action)
    {
        _gate.EnterWriteLock();
        try
        {
            _database?.Dispose();
            _database = null;
            action();
        }
        finally
        {
            _gate.ExitWriteLock();
        }
    }
}
