using OrleansPbft.Storage;
using RecordCodec = OrleansPbft.GrainStore.RecordCodec;

namespace OrleansPbft.Circles;

/// <summary>Where a host is in its circle's history.</summary>
/// <param name="Charter">The one whose secret the summary belongs to.</param>
internal sealed record Position(CharterHeader Charter, Head Head, Summary Summary) : IArrayRecord<Position>
{
    public static Position Map(ref RecordCodec c, Position? r) =>
        new(c.Of("charter"u8, r?.Charter), c.Of("head"u8, r?.Head), c.Of("summary"u8, r?.Summary));
}

/// <summary>A call that was running when its host's process ended.</summary>
/// <param name="Call">Its position; -1 for an entry's first crash, which blames no call, because any may be running when a host is killed.</param>
internal sealed record Crash(Digest Content, int Call) : IArrayRecord<Crash>
{
    public static Crash Map(ref RecordCodec c, Crash? r) =>
        new(c.OfDigest("content"u8, r?.Content), c.Of("call"u8, r?.Call));
}

/// <summary>What a host must remember although its rows are saved only now and then.</summary>
/// <param name="Number">The newest entry that it has seen settled.</param>
/// <param name="Version">That of the charter after this entry.</param>
/// <param name="Written">The <see cref="Summary.Number"/> after this entry. Unlike the head, replicas cannot forge it.</param>
internal sealed record Marks(string Circle, long Number, Digest Digest, int Version, long Written, Crash[] Crashes)
    : IArrayRecord<Marks>
{
    /// <summary>True once the cluster has lacked that entry, until it has the entry again or the operator consents.</summary>
    public bool IsRolledBack { get; init; }

    public static Marks None { get; } = new("", 0, Digest.Zero, 0, 0, []);

    public static Marks Map(ref RecordCodec c, Marks? r) =>
        new(
            c.Of("circle"u8, r?.Circle),
            c.Of("number"u8, r?.Number),
            c.OfDigest("digest"u8, r?.Digest),
            c.Of("version"u8, r?.Version),
            c.Of("written"u8, r?.Written),
            c.Of("crashes"u8, r?.Crashes)
        )
        {
            IsRolledBack = c.Of("isRolledBack"u8, r?.IsRolledBack),
        };
}

/// <summary>A host's private store: the circle's rows in plaintext, and its <see cref="Circles.Marks"/>. Thread-safe.</summary>
/// <remarks>
/// The cluster has all data, so a crash may lose the newest rows. The marks are never flushed, because the operating
/// system keeps the writes of a process that ends.
/// </remarks>
internal sealed class CircleCopy : IDisposable
{
    /// <summary>Spaces 0 and 1 take turns to hold the rows, so that a restore replaces them only when it is complete.</summary>
    public const byte SavedSpace = 2,
        ScratchSpace = 3;

    private const int RunningBytes = Digest.Bytes + sizeof(int);
    private const int MaxCrashes = 64;

    private readonly Lock _gate = new();
    private readonly string? _folder;
    private readonly Stream _marks;
    private readonly IRowReader?[] _readers = new IRowReader?[2];
    private IStateStorage _storage;

    private CircleCopy(string? folder, Stream marks)
    {
        (_folder, _marks) = (folder, marks);
        _storage = OpenStorage();
        Marks = ReadMarks();
    }

    public Marks Marks
    {
        get;
        set
        {
            lock (_gate)
            {
                var bytes = (field = value).Encode();
                WriteAt(
                    RunningBytes,
                    [.. Digest.Of(bytes).ToArray(), .. BitConverter.GetBytes(bytes.Length), .. bytes]
                );
            }
        }
    }

    public static CircleCopy InMemory() => new(folder: null, new MemoryStream());

    /// <summary>Opens or creates a copy in a folder that only this user can read.</summary>
    /// <exception cref="IOException">Another host uses the folder.</exception>
    public static CircleCopy Open(string folder)
    {
        var path = PrivateFiles.CreateIfMissing(Path.Combine(PrivateFiles.CreateDirectory(folder).FullName, "marks"));
        if (FileLock.IsHeld(path))
            throw new IOException($"Another host uses {folder}. Stop it first.");
        var marks = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.None, bufferSize: 0);
        FileLock.Require(marks.SafeFileHandle, path);
        return new(folder, marks);
    }

    /// <summary>Notes which call runs, in case it ends the process; null for none.</summary>
    public void MarkRunning(Crash? call)
    {
        Span<byte> bytes = stackalloc byte[RunningBytes];
        call?.Content.CopyTo(bytes);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[Digest.Bytes..], call?.Call ?? 0);
        lock (_gate)
            WriteAt(0, bytes);
    }

    /// <summary>Moves the call that the last host was running to the <see cref="Marks.Crashes"/>.</summary>
    public void NoteCrash()
    {
        if (
            ReadAt(0, RunningBytes) is { } bytes
            && new Digest(bytes.AsSpan(..Digest.Bytes)) is var content
            && content != Digest.Zero
        )
            Marks = Marks with
            {
                Crashes =
                [
                    .. Marks.Crashes.TakeLast(MaxCrashes),
                    new(content, BinaryPrimitives.ReadInt32LittleEndian(bytes.AsSpan(Digest.Bytes))),
                ],
            };
        MarkRunning(null);
    }

    public T Read<T>(Func<IRowReader, T> read)
    {
        lock (_gate)
            return read(_storage.Current);
    }

    /// <summary>Writes atomically. Each batch must be sorted.</summary>
    public void Write(params WriteBatch[] batches)
    {
        lock (_gate)
        {
            _storage.Write(batches);
            _storage.WriteOut();
            _storage.Retain(_readers.OfType<IRowReader>());
        }
    }

    /// <summary>Returns the rows of a space as they are now. They stay readable until the next call for that space.</summary>
    public StateSnapshot Pin(byte space, StateHeader.Table table)
    {
        lock (_gate)
            return new(
                default,
                new(default, [table, table]),
                [],
                new([], _readers[space] = _storage.Current),
                _storage
            );
    }

    public void Unpin(byte space)
    {
        lock (_gate)
            _readers[space] = null;
    }

    /// <summary>Moves the rows to a folder of their own, and starts without any. Returns that folder; null for a copy in memory.</summary>
    public string? SetAside()
    {
        lock (_gate)
        {
            (_storage as IDisposable)?.Dispose();
            var kept = _folder is null
                ? null
                : Enumerable
                    .InfiniteSequence(1, 1)
                    .Select(number => Path.Combine(_folder, $"kept-{number}"))
                    .First(static path => !Path.Exists(path));
            if (kept is not null)
            {
                FileSharing.MoveDirectory(
                    Path.Combine(_folder!, RocksEngine.DirectoryName),
                    Path.Combine(PrivateFiles.CreateDirectory(kept).FullName, RocksEngine.DirectoryName)
                );
                FileSync.FlushDirectory(kept);
            }

            Array.Clear(_readers);
            _storage = OpenStorage();
            return kept;
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            (_storage as IDisposable)?.Dispose();
            _marks.Dispose();
        }
    }

    private IStateStorage OpenStorage() =>
        _folder is null
            ? new MemoryStateStorage()
            : new BufferedStateStorage(new RocksEngine(_folder, isReadOnly: false));

    /// <remarks>A power failure can tear the marks. The saved rows then say what this host has seen.</remarks>
    private Marks ReadMarks() =>
        ReadAt(RunningBytes, Digest.Bytes + sizeof(int)) is { } head
        && ReadAt(RunningBytes + head.Length, BitConverter.ToInt32(head, Digest.Bytes)) is { } bytes
        && Digest.Of(bytes) == new Digest(head.AsSpan(..Digest.Bytes))
            ? CircleFormats.Decode<Marks>(bytes)
            : Marks.None;

    private byte[]? ReadAt(int offset, int length)
    {
        lock (_gate)
        {
            if (length < 0 || _marks.Length - offset < length)
                return null;
            var bytes = new byte[length];
            _marks.Position = offset;
            _marks.ReadExactly(bytes);
            return bytes;
        }
    }

    private void WriteAt(int offset, ReadOnlySpan<byte> bytes)
    {
        _marks.Position = offset;
        _marks.Write(bytes);
    }
}
