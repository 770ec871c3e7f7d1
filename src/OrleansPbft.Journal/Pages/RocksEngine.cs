using System.Buffers.Binary;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Journal.Storage;

namespace OrleansPbft.Journal.Pages;

/// <summary>Keeps pages in RocksDB, in the subdirectory <c>state</c> (ADR 0053).</summary>
/// <remarks>
/// RocksDB cannot compact a file that has a bad block, and stops all writes when it meets one. So once a read or a write has
/// found damage, the next write first copies all that can be read into a new database. Pages that it could not read are
/// then missing, and the replica fetches them.
/// </remarks>
/// <param name="parent">The directory that has that subdirectory.</param>
/// <param name="isReadOnly">True to change nothing, and to take no lock.</param>
internal sealed class RocksEngine(string parent, bool isReadOnly) : IStorageEngine
{
    /// <summary>The name of the subdirectory.</summary>
    public const string DirectoryName = "state";

    private const int IdsPerList = 1024;

    private readonly string _path = Path.Combine(parent, DirectoryName);
    private readonly ReaderWriterLockSlim _gate = new(); // held for reading while the database is used
    private readonly Lock _salvaging = new();
    private RocksDatabase? _database;
    private bool _isDisposed;
    private volatile bool _isDamaged;

    private string NewPath => _path + ".new";

    private string OldPath => _path + ".old";

    /// <inheritdoc/>
    public byte[]? Read(PageId id) => TryUse(id, static (database, id) => database.Get(id));

    /// <inheritdoc/>
    public IReadOnlyList<PageId> List(PageId after, int limit) => TryUse((after, limit), static (database, range) =>
        {
            List<PageId> ids = [];
            database.List(range.after, isBackwards: false, range.limit + 1, ids);
            ids.Remove(range.after);
            return ids;
        }) ?? [];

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

    public void Dispose()
    {
        lock (_salvaging)
            Exclusively(() => _isDisposed = true);
    }

    private static void Delete(string path)
    {
        if (Directory.Exists(path))
            Directory.Delete(path, recursive: true);
    }

    /// <summary>Lists all ids that can be read, and those of some pages more than once.</summary>
    private static IEnumerable<PageId> ListReadable(RocksDatabase database)
    {
        // After a bad block it seeks ever further ahead, and then goes back to that block's end.
        var (from, distance) = (default(PageId), UInt128.Zero);
        while (true)
        {
            List<PageId> ids = [];
            var isSound = TryList(from, isBackwards: false, ids);
            var hasSkipped = distance > 0 && ids.Count > 0;
            for (List<PageId> before = ids; hasSkipped; )
            {
                var first = before == ids ? ids[0] : before[^1];
                hasSkipped = TryList(first, isBackwards: true, before = []) && before.Count == IdsPerList;
                foreach (var id in before)
                    yield return id;
            }

            foreach (var id in ids)
                yield return id;
            if (isSound && ids.Count < IdsPerList)
                yield break;
            distance =
                isSound ? 0
                : ids.Count > 0 || distance == 0 ? UInt128.One << 48
                : 2 * distance;
            if (Plus(ids is [.., var last] ? last : from, distance) is not { } next)
                yield break;
            from = next;
        }

        bool TryList(PageId start, bool isBackwards, List<PageId> ids)
        {
            try
            {
                database.List(start, isBackwards, IdsPerList, ids);
                return true;
            }
            catch (Exception damage) when (damage is InvalidDataException or IOException)
            {
                return false;
            }
        }
    }

    /// <summary>Adds to the first 16 bytes of an id. Null if no id is that large.</summary>
    private static PageId? Plus(PageId id, UInt128 distance)
    {
        Span<byte> key = stackalloc byte[PageId.EncodedBytes];
        id.CopyTo(key);
        BinaryPrimitives.WriteUInt128BigEndian(key, BinaryPrimitives.ReadUInt128BigEndian(key) + distance);
        return PageId.Read(key) is { Sequence.Value: >= 0 } sum ? sum : null;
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
            _isDamaged |= _database is not null;
            return default;
        }
    }

    private void Change(Action<RocksDatabase> change)
    {
        try
        {
            try
            {
                SalvageIfDamaged();
                Use(change, Invoke);
            }
            catch (InvalidDataException)
            {
                _isDamaged = true; // a compaction has met a bad block
                SalvageIfDamaged();
                Use(change, Invoke);
            }
        }
        catch (InvalidDataException damaged)
        {
            throw new IOException(
                $"{damaged.Message} If the other replicas work, rename {_path}: the replica then fetches its state.",
                damaged
            );
        }

        static bool Invoke(RocksDatabase database, Action<RocksDatabase> change)
        {
            change(database);
            return true;
        }
    }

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
        Delete(NewPath);
        Delete(OldPath);
        new DirectoryStorage(_path).MakeDirectory();
        FileSync.FlushDirectory(parent);
        try
        {
            return new(_path, isReadOnly: false);
        }
        catch (InvalidDataException)
        {
            RocksDatabase.Repair(_path);
            return new(_path, isReadOnly: false);
        }
    }

    /// <summary>Reads go on meanwhile. Writes wait, so the replica does not vote.</summary>
    private void SalvageIfDamaged()
    {
        lock (_salvaging)
        {
            if (!_isDamaged)
                return;
            Delete(NewPath);
            new DirectoryStorage(NewPath).MakeDirectory();
            using (var copy = new RocksDatabase(NewPath, isReadOnly: false))
            {
                Use(copy, static (database, copy) =>
                {
                    copy.Write(ListReadable(database).Select(id => KeyValuePair.Create(id, TryGet(database, id))));
                    return true;
                });
                copy.Flush();
            }

            Exclusively(() => Directory.Move(_path, OldPath));
            _isDamaged = false;
        }

        static byte[]? TryGet(RocksDatabase database, PageId id)
        {
            try
            {
                return database.Get(id);
            }
            catch (Exception damage) when (damage is InvalidDataException or IOException)
            {
                return null;
            }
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
