using Microsoft.Win32.SafeHandles;
using OrleansPbft.Security;

namespace OrleansPbft.Storage;

/// <summary>A file of a <see cref="DirectoryStorage"/>.</summary>
internal sealed class DirectoryFile : IJournalFile
{
    /// <summary>
    /// A file grows in pieces of this size. Linux caches what one call writes as one large folio, and each later flush
    /// of a single record would walk through all of its blocks.
    /// </summary>
    private const int GrowthBytes = 16 << 10;

    private readonly SafeFileHandle _handle;
    private readonly string _path;

    private DirectoryFile(SafeFileHandle handle, string path)
    {
        _handle = handle;
        _path = FileNames.IsUnfinished(path) ? Path.ChangeExtension(path, null) : path; // it stays open when it is renamed
        Length = RandomAccess.GetLength(handle);
    }

    public long Length { get; private set; }

    /// <summary>Makes a file that only its owner can read: it may have a key, or clients' data.</summary>
    public static IJournalFile Create(string path)
    {
        var handle = File.OpenHandle(path, FileMode.Create, FileAccess.ReadWrite, FileShare.Read | FileShare.Delete);
        if (!OperatingSystem.IsWindows())
            File.SetUnixFileMode(handle, UnixFileMode.UserRead | UnixFileMode.UserWrite);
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
        catch (IOException failure) when (DirectoryStorage.IsFull(failure))
        {
            throw new StorageFullException(failure.Message, failure);
        }

        Length = Math.Max(Length, offset + bytes.Length);
    }

    public void Flush() => FileSync.Flush(_handle, _path);

    public void Dispose() => _handle.Dispose();
}
