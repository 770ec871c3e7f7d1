namespace OrleansPbft.Storage;

/// <summary>Reads and writes files in one piece.</summary>
internal static class JournalStorageExtensions
{
    /// <summary>Reads a text in UTF-8. Returns null if there is no such file.</summary>
    public static string? ReadText(this IJournalStorage storage, string name) =>
        storage.ReadBytes(name) is { } bytes ? Encoding.UTF8.GetString(bytes) : null;

    /// <summary>Reads a whole file. Returns null if there is no such file.</summary>
    public static byte[]? ReadBytes(this IJournalStorage storage, string name)
    {
        if (!storage.List().Contains(name, StringComparer.Ordinal))
            return null;
        using var file = storage.Open(name);
        var bytes = new byte[file.Length];
        return bytes[..file.Read(0, bytes)];
    }

    /// <summary>
    /// Reads up to 1 KiB of the owner file, which describes the last process that locked the journal. The file must
    /// exist.
    /// </summary>
    public static string ReadOwner(this IJournalStorage storage)
    {
        using var file = storage.Open(FileNames.Owner);
        var bytes = new byte[Math.Min(file.Length, 1024)];
        return Encoding.UTF8.GetString(bytes, 0, file.Read(0, bytes)).Trim();
    }

    /// <summary>Writes a text in UTF-8, as <see cref="Replace"/> does.</summary>
    public static void WriteText(this IJournalStorage storage, string name, string text) =>
        storage.Replace(name, Encoding.UTF8.GetBytes(text)).Dispose();

    /// <summary>Writes a file and makes it durable. A crash leaves either the old file or the new one.</summary>
    /// <returns>The new file, still open.</returns>
    /// <exception cref="StorageFullException">The disk is full.</exception>
    public static IJournalFile Replace(this IJournalStorage storage, string name, ReadOnlySpan<byte> bytes)
    {
        var unfinished = FileNames.Unfinished(name);
        var file = storage.Create(unfinished);
        try
        {
            file.Write(0, bytes);
            file.Flush();
            storage.Rename(unfinished, name);
            storage.FlushDirectory();
            return file;
        }
        catch (IOException)
        {
            file.Dispose();
            throw;
        }
    }
}
