namespace OrleansPbft.Security;

/// <summary>Reads a private key or a token, unless other users can read or change its file.</summary>
/// <remarks>
/// On Linux, a file that root owns may be readable by its group. Kubernetes and systemd hand secrets to an unprivileged
/// process in that way, and PostgreSQL has the same rule. On Windows nothing is checked.
/// </remarks>
internal static partial class SecretFile
{
    private const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private const UnixFileMode Special = UnixFileMode.SetUser | UnixFileMode.SetGroup | UnixFileMode.StickyBit;
    private const int EmptyPath = 0x1000; // AT_EMPTY_PATH
    private const uint UserField = 0x8; // STATX_UID

    /// <exception cref="CryptographicException">The file is not private, too long, or not text.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read the file.</exception>
    public static string ReadText(string path) => ReadText(path, TextKind.Key);

    /// <inheritdoc cref="ReadText(string)"/>
    public static string ReadText(string path, TextKind kind)
    {
        using var stream = InputFile.Open(path);
        if (!IsPrivate(stream.SafeFileHandle))
        {
            throw new CryptographicException(
                $"The file {path} can be read or changed by others than its owner. Make it private: chmod 600 {path}"
                    + (
                        OperatingSystem.IsLinux()
                            ? " (If root owns it, as with a mounted secret, mode 0440 works too. With musl, that needs version 1.2.5.)"
                            : ""
                    )
            );
        }

        try
        {
            return InputFile.ReadText(stream, path, kind);
        }
        catch (InvalidDataException wrong)
        {
            throw new CryptographicException(wrong.Message, wrong);
        }
    }

    private static bool IsPrivate(SafeFileHandle file) =>
        OperatingSystem.IsWindows()
        || (File.GetUnixFileMode(file) & ~(Owner | Special)) switch
        {
            UnixFileMode.None => true,
            UnixFileMode.GroupRead => IsOwnedByRoot(file),
            _ => false,
        };

    /// <summary>Returns true if root owns the file. This calls libc, because .NET has no API for a file's owner on Linux.</summary>
    private static bool IsOwnedByRoot(SafeFileHandle file)
    {
        try
        {
            return OperatingSystem.IsLinux()
                && GetStatus(file, "", EmptyPath, UserField, out var status) == 0
                && (status.Fields & UserField) != 0
                && status.User == 0;
        }
        catch (EntryPointNotFoundException)
        {
            return false; // musl has statx since 1.2.5, which the refusal of the file mentions
        }
    }

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int GetStatus(
        SafeHandle descriptor,
        string path,
        int flags,
        uint fields,
        out FileStatus status
    );

    /// <summary><c>struct statx</c>. Unlike <c>struct stat</c>, it has one layout on all processors.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    private readonly struct FileStatus
    {
        [FieldOffset(0)]
        public readonly uint Fields;

        [FieldOffset(20)]
        public readonly uint User;
    }
}
