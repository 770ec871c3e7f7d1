using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace OrleansPbft.Security;

/// <summary>Flushes files and directories to the disk, and reports every failure.</summary>
/// <remarks>
/// Use this in place of <c>RandomAccess.FlushToDisk</c> and <c>FileStream.Flush(true)</c>. In .NET 10.0.12 on Linux,
/// those return normally when <c>fsync</c> fails.
/// </remarks>
internal static partial class FileSync
{
    private const int FullSync = 51; // F_FULLFSYNC: on macOS, fsync leaves the data in the drive's cache

    /// <summary>
    /// Writes a file that is not secret, and makes it durable. A crash leaves either the old file or the new file.
    /// </summary>
    public static void Replace(string path, Action<Stream> write)
    {
        var unfinished = $"{path}.{Guid.NewGuid():N}.new";
        try
        {
            using (var file = new FileStream(unfinished, FileMode.CreateNew, FileAccess.Write))
            {
                write(file);
                file.Flush();
                Flush(file.SafeFileHandle, unfinished);
            }

            File.Move(unfinished, path, overwrite: true);
            FlushDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
        }
        finally
        {
            if (File.Exists(unfinished))
                File.Delete(unfinished);
        }
    }

    /// <summary>Makes a file's bytes and its length durable.</summary>
    /// <exception cref="IOException">The flush failed. The written data may be lost.</exception>
    public static void Flush(SafeFileHandle file, string path)
    {
        // fdatasync includes the length, and leaves out the file's times. That is several times faster than fsync.
        if (OperatingSystem.IsWindows())
            RandomAccess.FlushToDisk(file);
        else if ((OperatingSystem.IsMacOS() ? Control(file, FullSync) : FlushData(file)) != 0)
            throw Failure(path, "flush");
    }

    /// <summary>Makes a directory's entries durable. This calls libc, because .NET cannot open a directory.</summary>
    /// <remarks>
    /// Windows has no such call. NTFS logs changes of file names in order, so a crash can lose only the latest changes.
    /// That guarantee is enough for the replica's write-ahead log.
    /// </remarks>
    public static void FlushDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
            return;
        var descriptor = Open(path, 0); // O_RDONLY
        if (descriptor < 0)
            throw Failure(path, "open");
        try
        {
            if (FlushAll(descriptor) != 0)
                throw Failure(path, "flush");
        }
        finally
        {
            _ = Close(descriptor); // the descriptor is read-only, so a failed close loses nothing
        }
    }

    /// <summary>
    /// Creates a hard link to a file, unless the new name exists. Concurrent calls never replace a file.
    /// </summary>
    /// <returns>False if the name exists, or if the system or the file system has no such call.</returns>
    public static bool TryLink(string path, string newPath) => !OperatingSystem.IsWindows() && Link(path, newPath) == 0;

    private static IOException Failure(string path, string call)
    {
        var error = Marshal.GetLastPInvokeError();
        return new($"Could not {call} '{path}': {Marshal.GetPInvokeErrorMessage(error)} ({error}).");
    }

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "link", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Link(string path, string newPath);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int FlushAll(int descriptor);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int FlushData(SafeHandle descriptor);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(SafeHandle descriptor, int command);

    [LibraryImport("libc", EntryPoint = "close", SetLastError = true)]
    private static partial int Close(int descriptor);
}
