namespace OrleansPbft.Security;

/// <summary>Flushes files and directories to the disk, and reports every failure.</summary>
/// <remarks>
/// Use this in place of <c>RandomAccess.FlushToDisk</c> and <c>FileStream.Flush(true)</c>. In .NET 10.0.12 on Linux,
/// those return normally when <c>fsync</c> fails.
/// </remarks>
internal static partial class FileSync
{
    private const int FullSync = 51; // F_FULLFSYNC: on macOS, fsync leaves the data in the drive's cache
    private const int NotSupportedMac = 45; // ENOTSUP
    private const int InvalidArgument = 22; // EINVAL
    private const int UnknownControl = 25; // ENOTTY
    private const int InvalidFunctionWindows = unchecked((int)0x80070001);
    private const FileOptions BackupSemantics = (FileOptions)0x02000000; // lets Windows open a directory

    /// <summary>Writes a private file, and makes it durable. A crash leaves either the old file or the new file.</summary>
    public static void Replace(string path, Action<Stream> write) =>
        Replace(path, write, static unfinished => PrivateFiles.Create(unfinished));

    /// <summary>Likewise, for a file without data that another account may have to read.</summary>
    public static void ReplacePublic(string path, Action<Stream> write) =>
        Replace(path, write, static unfinished => new(unfinished, FileMode.CreateNew, FileAccess.Write));

    private static void Replace(string path, Action<Stream> write, Func<string, FileStream> create)
    {
        var unfinished = $"{path}.{Guid.NewGuid():N}.new";
        try
        {
            using (var file = create(unfinished))
            {
                write(file);
                file.Flush();
                Flush(file.SafeFileHandle, unfinished);
            }

            FileSharing.Replace(unfinished, path);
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
        else if ((OperatingSystem.IsMacOS() ? FlushOnMac(file) : FlushData(file)) != 0)
            throw Failure(path, "flush");
    }

    /// <summary>Makes a directory's entries durable.</summary>
    public static void FlushDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            FlushWindowsDirectory(path);
            return;
        }

        using var directory = OpenOnUnix(path);
        if ((OperatingSystem.IsMacOS() ? FlushOnMac(directory) : FlushAll(directory)) != 0)
            throw Failure(path, "flush");
    }

    /// <summary>Opens for reading what .NET cannot open on Unix: a directory, or a file that somebody has locked.</summary>
    public static SafeFileHandle OpenOnUnix(string path) =>
        Open(path, 0) is >= 0 and var descriptor // O_RDONLY
            ? new(descriptor, ownsHandle: true)
            : throw Failure(path, "open");

    /// <summary>Creates a hard link to a file, unless the new name exists. Concurrent calls never replace a file.</summary>
    /// <returns>False if the name exists, or if the system or the file system has no such call.</returns>
    public static bool TryLink(string path, string newPath) => !OperatingSystem.IsWindows() && Link(path, newPath) == 0;

    /// <summary>Flushes the drive's cache too, unless the file system cannot do that, as on a network share.</summary>
    private static int FlushOnMac(SafeFileHandle file) =>
        Control(file, FullSync) == 0 ? 0
        : Marshal.GetLastPInvokeError() is NotSupportedMac or InvalidArgument or UnknownControl ? FlushAll(file)
        : -1;

    private static void FlushWindowsDirectory(string path)
    {
        try
        {
            using var directory = FileSharing.Retry(TryOpen);
            if (directory is not null)
                RandomAccess.FlushToDisk(directory);
        }
        catch (IOException failure) when (failure.HResult == InvalidFunctionWindows)
        {
            // A network share cannot flush a directory.
        }

        SafeFileHandle? TryOpen()
        {
            try
            {
                const FileShare All = FileShare.ReadWrite | FileShare.Delete;
                return File.OpenHandle(path, FileMode.Open, FileAccess.Write, All, BackupSemantics);
            }
            catch (UnauthorizedAccessException)
            {
                // A user may be allowed to add only subdirectories, as in C:\. NTFS logs changes of names in order, so
                // the first flush of the new subdirectory makes its name durable too.
                return null;
            }
        }
    }

    private static IOException Failure(string path, string call)
    {
        var error = Marshal.GetLastPInvokeError();
        return new($"Could not {call} '{path}': {Marshal.GetPInvokeErrorMessage(error)} ({error}).");
    }

    // open and fcntl are variadic. Pass only their fixed arguments, because macOS on Arm expects others on the stack.
    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "link", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Link(string path, string newPath);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int FlushAll(SafeHandle descriptor);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int FlushData(SafeHandle descriptor);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(SafeHandle descriptor, int command);
}
