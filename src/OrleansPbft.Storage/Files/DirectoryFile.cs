using Microsoft.Win32.SafeHandles;

namespace OrleansPbft.Storage;

/// <summary>A file of a <see cref="DirectoryStorage"/>.</summary>
internal sealed class DirectoryFile(SafeFileHandle handle, string path) : IJournalFile
{
    /// <summary>
    /// A write that extends the file is split into pieces of this size. Linux caches the data of one large write as one
    /// large folio (a group of pages), and each later flush of a small record would have to scan the whole folio.
    /// </summary>
    private const int GrowthBytes = 16 << 10;

    private readonly SafeFileHandle _handle = handle;

    // Error messages use the file's final name, because the handle stays open when the file is renamed.
    private readonly string _path = FileNames.IsUnfinished(path) ? Path.ChangeExtension(path, null) : path;

    public long Length { get; private set; } = RandomAccess.GetLength(handle);

    /// <summary>Creates a file that only its owner can read, because the file may contain a private key or clients' data.</summary>
    public static IJournalFile Create(string path)
    {
        PrivateFiles.CreateIfMissing(path);
        var handle = File.OpenHandle(path, FileMode.Create, FileAccess.ReadWrite, FileShare.Read | FileShare.Delete);
        return new DirectoryFile(handle, path);
    }

    public static IJournalFile Open(string path) =>
        new DirectoryFile(
            File.OpenHandle(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete),
            path
        );

    public int Read(long offset, Span<byte> buffer)
    {
        var total = 0;
        while (total < buffer.Length)
        {
            var read = RandomAccess.Read(_handle, buffer[total..], offset + total);
            if (read == 0)
                break;
            total += read;
        }

        return total;
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        try
        {
            var piece = offset < Length ? bytes.Length : GrowthBytes;
            for (var at = 0; at < bytes.Length; at += piece)
                RandomAccess.Write(_handle, bytes.Slice(at, Math.Min(piece, bytes.Length - at)), offset + at);
        }
        catch (IOException failure) when (DiskErrors.IsFull(failure))
        {
            throw new StorageFullException(failure.Message, failure);
        }

        Length = Math.Max(Length, offset + bytes.Length);
    }

    public void Flush() => FileSync.Flush(_handle, _path);

    public void Dispose() => _handle.Dispose();
}
