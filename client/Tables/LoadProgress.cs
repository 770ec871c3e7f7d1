using System.Buffers.Binary;
using System.Numerics;
using Microsoft.Win32.SafeHandles;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>What a load is bound to. Call ids protect a row only under one key, and in a cluster that has them.</summary>
/// <param name="Call">The grain type and the method.</param>
/// <param name="File">The digest of the table.</param>
/// <param name="Format">The digest of the options with which the table is read.</param>
internal sealed record LoadBinding(string Cluster, string Client, string Call, string File, string Format, long Rows)
{
    /// <summary>Begins each call id. It is random, so that a new load of an equal file makes new calls.</summary>
    public string Id { get; init; } = $"load-{RandomNumberGenerator.GetHexString(16, lowercase: true)}";

    /// <summary>The <see cref="TableFormat.Choices"/>. Rejected rows need them too, but a spreadsheet may have changed their form.</summary>
    public string[] Choices { get; init; } = [];

    /// <summary>The size at which a batch ends. Each run must make the same batches, even if the cluster's limit has changed.</summary>
    public int BatchBytes { get; init; }
}

internal enum RowState : byte
{
    /// <summary>No call of the row has run, and none will.</summary>
    Open = 1,

    /// <summary>The row's call may have run, or may still run.</summary>
    Sent,

    Done,
}

/// <param name="Attempt">Ends the call id. It grows only when the call with that id has failed for good.</param>
/// <param name="SentAt">When the id was first sent, in Unix seconds.</param>
/// <param name="Members">A checksum of 20 bits that tells which rows of its batch the call has; 0 without a batch.</param>
internal readonly record struct RowProgress(RowState State, int Attempt, long SentAt = 0, uint Members = 0);

/// <summary>The progress file of a load: a line of JSON, and then a record of 16 bytes for the load and for each row.</summary>
/// <remarks>
/// Only <see cref="RowState.Sent"/> must be flushed before its call leaves. A crash that loses any later write leaves
/// the row in that state, from which its call id settles it. A record never spans two sectors, so a crash tears none.
/// </remarks>
internal sealed class LoadProgress : IDisposable
{
    public const string Extension = ".progress";

    private const int HeaderBytes = 4096;
    private const int RecordBytes = 16;
    private const int CheckedBytes = 12;
    private const int MembersShift = 44; // above the state's 8 bits and the time's 36

    private readonly SafeFileHandle _file;
    private LoadRecord _load;

    private LoadProgress(string path, SafeFileHandle file)
    {
        (Path, _file) = (path, file);
        var header = new byte[HeaderBytes];
        try
        {
            Binding = JsonSerializer.Deserialize<LoadBinding>(header.AsSpan(0, RandomAccess.Read(file, header, 0)))
                ?? throw Damaged();
        }
        catch (JsonException)
        {
            throw Damaged();
        }

        if (RandomAccess.GetLength(file) != OffsetOf(Binding.Rows + 1))
            throw Damaged();
        _load = LoadRecord.Of(Read(0));
    }

    public string Path { get; }

    public LoadBinding Binding { get; }

    /// <summary>The shortest retention of call ids that any run of this load has seen, in seconds.</summary>
    public long Retention => _load.Retention;

    /// <summary>
    /// True once a file of rejected rows has been loaded. Its rows may be corrected or removed, so the first file must
    /// not send them any more.
    /// </summary>
    public bool IsHandedOver => _load.IsHandedOver;

    /// <summary>Creates the file of a new load. The file never appears incomplete, and never replaces another.</summary>
    /// <exception cref="IOException">The file exists, or another run is creating it.</exception>
    public static void Create(string path, LoadBinding binding)
    {
        // On Unix, File.Move looks for the target and then renames. Without the lock, two runs could each get a file.
        using var creating = File.OpenHandle(
            $"{path}.lock",
            FileMode.OpenOrCreate,
            FileAccess.Write,
            FileShare.None,
            FileOptions.DeleteOnClose
        );
        FileLock.Require(creating, path);
        var unfinished = $"{path}.{Guid.NewGuid():N}.new";
        try
        {
            using (var file = PrivateFiles.Create(unfinished))
            {
                var bytes = new byte[HeaderBytes];
                Array.Fill(bytes, (byte)'\n');
                JsonSerializer.SerializeToUtf8Bytes(binding).CopyTo(bytes, 0);
                file.Write(bytes);
                file.Write(Encode(0, new LoadRecord(int.MaxValue, IsHandedOver: false).AsRow(), bytes));
                for (var row = 1L; row <= binding.Rows; row++)
                    file.Write(Encode(row, new(RowState.Open, 0), bytes));
                file.Flush();
                FileSync.Flush(file.SafeFileHandle, unfinished);
            }

            FileSharing.Retry(() => File.Move(unfinished, path));
            FileSync.FlushDirectory(System.IO.Path.GetDirectoryName(System.IO.Path.GetFullPath(path))!);
        }
        finally
        {
            if (File.Exists(unfinished))
                File.Delete(unfinished);
        }
    }

    /// <summary>Opens the file, and locks it against another run.</summary>
    /// <exception cref="IOException">Another run has it.</exception>
    /// <exception cref="InvalidDataException">It is damaged, or is another kind of file.</exception>
    public static LoadProgress Open(string path)
    {
        if (FileLock.IsHeld(path))
            throw new IOException($"Another process is running the load of {path}. Wait until it has ended.");
        var file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.None);
        try
        {
            FileLock.Require(file, path);
            return new(path, file);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Finds the file of a load in a folder; null if it is not there, or another run has it.</summary>
    public static string? Find(string folder, string id)
    {
        var header = new byte[HeaderBytes];
        return Directory
            .EnumerateFiles(folder, $"*{Extension}")
            .Order(StringComparer.Ordinal)
            .FirstOrDefault(path =>
            {
                if (FileLock.IsHeld(path))
                    return false;
                using var file = InputFile.Open(path);
                return header.AsSpan(0, file.Read(header)).IndexOf(JsonSerializer.SerializeToUtf8Bytes(id)) >= 0;
            });
    }

    /// <summary>Notes what holds from this run on. The first <see cref="Flush"/> makes it durable.</summary>
    public void BeginRun(int retentionSeconds, bool handsOver)
    {
        _load = new(Math.Min(Retention, retentionSeconds), IsHandedOver || handsOver);
        Write(0, _load.AsRow());
    }

    public RowProgress Read(long row)
    {
        if (row > Binding.Rows)
            throw new InvalidDataException($"The load of {Path} has no row {row}.");
        Span<byte> record = stackalloc byte[RecordBytes];
        RandomAccess.Read(_file, record, OffsetOf(row));
        var head = BinaryPrimitives.ReadInt64LittleEndian(record);
        RowProgress progress = new(
            (RowState)record[0],
            BinaryPrimitives.ReadInt32LittleEndian(record[sizeof(long)..]),
            (head & ((1L << MembersShift) - 1)) >> 8,
            (uint)(head >>> MembersShift)
        );
        return Encode(row, progress, stackalloc byte[RecordBytes]).SequenceEqual(record) ? progress : throw Damaged();
    }

    public IEnumerable<(long Row, RowProgress Progress)> ReadAll()
    {
        for (var row = 1L; row <= Binding.Rows; row++)
            yield return (row, Read(row));
    }

    public void Write(long row, RowProgress progress) =>
        RandomAccess.Write(_file, Encode(row, progress, stackalloc byte[RecordBytes]), OffsetOf(row));

    public void Flush() => FileSync.Flush(_file, Path);

    public void Dispose() => _file.Dispose();

    private static long OffsetOf(long row) => HeaderBytes + (row * RecordBytes);

    private static Span<byte> Encode(long row, RowProgress progress, Span<byte> room)
    {
        var head = ((long)progress.Members << MembersShift) | (progress.SentAt << 8) | (byte)progress.State;
        var sum = BitOperations.Crc32C(BitOperations.Crc32C(uint.MaxValue, (ulong)row), (ulong)head);
        BinaryPrimitives.WriteInt64LittleEndian(room, head);
        BinaryPrimitives.WriteInt32LittleEndian(room[sizeof(long)..], progress.Attempt);
        BinaryPrimitives.WriteUInt32LittleEndian(
            room[CheckedBytes..],
            BitOperations.Crc32C(sum, (uint)progress.Attempt)
        );
        return room[..RecordBytes];
    }

    private InvalidDataException Damaged() =>
        new(
            $"{Path} is damaged, or is no progress file. Without it, nobody can tell which rows have run. Check the grains before you load any row again."
        );

    /// <summary>Record 0, which describes the whole load in the layout of a row's record.</summary>
    private readonly record struct LoadRecord(long Retention, bool IsHandedOver)
    {
        public static LoadRecord Of(RowProgress stored) => new(stored.SentAt, stored.Attempt == 1);

        public RowProgress AsRow() => new(RowState.Open, IsHandedOver ? 1 : 0, Retention);
    }
}
