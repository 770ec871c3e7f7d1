using System.Security.Cryptography;
using System.Text;

namespace OrleansPbft.Cryptography;

/// <summary>Private keys as PEM files that only their owner can read.</summary>
/// <remarks>On Windows a file has the rights of its directory, and this class does not check them.</remarks>
public static class KeyFile
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode Others =
        UnixFileMode.GroupRead
        | UnixFileMode.GroupWrite
        | UnixFileMode.GroupExecute
        | UnixFileMode.OtherRead
        | UnixFileMode.OtherWrite
        | UnixFileMode.OtherExecute;

    private const int MaxFileBytes = 16 << 10;

    /// <summary>
    /// Writes a new file with mode 0600, and returns once it is on disk: without its key, a replica cannot use its
    /// journal.
    /// </summary>
    /// <exception cref="IOException">
    /// The file exists, because a key is never overwritten, or it cannot be written.
    /// </exception>
    public static void Save(string path, KeyPair keyPair)
    {
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        // From the start, not only once the secret is in it.
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = OwnerOnly;
        using var file = new FileStream(path, options);
        file.Write(Encoding.ASCII.GetBytes(keyPair.ToPem()));
        file.Flush();
        FileSync.Flush(file.SafeFileHandle, path);
    }

    /// <summary>Reads a key file.</summary>
    /// <exception cref="CryptographicException">
    /// Others than the owner can read or change the file, or it is not a P-256 private key. The message says which, and
    /// what to do.
    /// </exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static KeyPair Load(string path)
    {
        using var stream = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read);
        if (!OperatingSystem.IsWindows() && (File.GetUnixFileMode(stream.SafeFileHandle) & Others) != 0)
        {
            throw new CryptographicException(
                $"The key file {path} can be read or changed by others than its owner. Make it private: chmod 600 {path}"
            );
        }

        if (stream.Length > MaxFileBytes)
            throw new CryptographicException($"The file {path} is too long to be a key file.");

        using var reader = new StreamReader(stream);
        try
        {
            return KeyPair.FromPem(reader.ReadToEnd());
        }
        catch (CryptographicException e)
        {
            throw new CryptographicException($"The file {path} is not a P-256 private key in PEM: {e.Message}", e);
        }
    }
}
