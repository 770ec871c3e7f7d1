namespace OrleansPbft.Security;

/// <summary>A lock on a file. The operating system releases it when its process ends, for whatever reason.</summary>
/// <remarks>On Unix this calls <c>flock</c> itself, because an environment variable can turn .NET's locks off.</remarks>
internal static partial class FileLock
{
    private const int Shared = 1; // LOCK_SH
    private const int Exclusive = 2; // LOCK_EX
    private const int NonBlocking = 4; // LOCK_NB
    private const int WouldBlock = 11; // EWOULDBLOCK on Linux
    private const int WouldBlockMac = 35; // EWOULDBLOCK on macOS

    // .NET reports a locked file as a plain IOException, so only this HResult identifies that case.
    private static readonly int SharingViolation =
        OperatingSystem.IsWindows() ? FileSharing.Violation
        : OperatingSystem.IsLinux() ? WouldBlock
        : WouldBlockMac;

    /// <summary>Takes the lock; null if somebody has it.</summary>
    /// <param name="access">With <see cref="FileAccess.Read"/> the file must exist, and nothing is written.</param>
    public static IDisposable? TryAcquire(string path, FileAccess access = FileAccess.ReadWrite) =>
        TryOpen(path, access, FileShare.None);

    /// <summary>
    /// Returns true if somebody holds the lock. The test takes a shared lock, so concurrent tests do not mistake each
    /// other for a holder.
    /// </summary>
    public static bool IsHeld(string path)
    {
        if (!File.Exists(path))
            return false;
        using var shared = TryOpen(path, FileAccess.Read, FileShare.Read);
        return shared is null;
    }

    /// <summary>Creates a private file with a text, and holds its lock. The file never appears without both.</summary>
    public static IDisposable CreateHeld(string path, string text)
    {
        // On Unix, only FileShare.None takes an exclusive lock. On Windows, a writer excludes the test in IsHeld.
        var share = OperatingSystem.IsWindows() ? FileShare.Read | FileShare.Delete : FileShare.None;
        var file = PrivateFiles.Create($"{path}.new", share: share);
        try
        {
            Require(file.SafeFileHandle, file.Name);
            file.Write(Encoding.UTF8.GetBytes(text));
            file.Flush();
            FileSharing.Replace(file.Name, path);
            return file;
        }
        catch
        {
            File.Delete(file.Name);
            file.Dispose();
            throw;
        }
    }

    /// <summary>Reads a file of <see cref="CreateHeld"/>; null if nobody holds its lock.</summary>
    public static string? ReadIfHeld(string path)
    {
        using var handle = OperatingSystem.IsWindows()
            ? File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete)
            : FileSync.OpenOnUnix(path);
        return IsHeld(path) ? InputFile.ReadText(new FileStream(handle, FileAccess.Read), path, TextKind.Note) : null;
    }

    /// <summary>Locks a file that was opened for writing with <see cref="FileShare.None"/>, until it is closed.</summary>
    /// <exception cref="IOException">Somebody has the lock, or the file system has no locks.</exception>
    public static void Require(SafeFileHandle file, string path) => Lock(file, path, Exclusive, isWritable: true);

    private static void Lock(SafeFileHandle file, string path, int kind, bool isWritable)
    {
        if (OperatingSystem.IsWindows() || Flock(file, kind | NonBlocking) == 0)
            return;
        // A reader goes on if it cannot lock at all, as on NFS, where an exclusive lock needs write access.
        var error = Marshal.GetLastPInvokeError();
        if (isWritable || error == SharingViolation)
            throw new IOException($"Could not lock '{path}': {Marshal.GetPInvokeErrorMessage(error)}.", error);
    }

    private static FileStream? TryOpen(string path, FileAccess access, FileShare share)
    {
        FileStream? file = null;
        try
        {
            var mode = access == FileAccess.Read ? FileMode.Open : FileMode.OpenOrCreate;
            var options = new FileStreamOptions
            {
                Mode = mode,
                Access = access,
                Share = share,
                BufferSize = 0,
            };
            if (mode != FileMode.Open && !OperatingSystem.IsWindows())
                options.UnixCreateMode = PrivateFiles.OwnerOnly; // whoever can read a file can also lock it
            file = new(path, options);
            Lock(file.SafeFileHandle, path, share == FileShare.None ? Exclusive : Shared, file.CanWrite);
            return file;
        }
        catch (IOException failure)
        {
            file?.Dispose();
            if (failure.HResult != SharingViolation)
                throw;
            return null;
        }
    }

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int Flock(SafeHandle descriptor, int operation);
}
