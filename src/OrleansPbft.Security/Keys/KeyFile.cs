namespace OrleansPbft;

/// <summary>Private keys as PEM files that only their owner can read.</summary>
/// <remarks>
/// On Linux, a file that root owns may also be readable by its group, as a mounted secret is. On Windows a new file
/// admits only its user, SYSTEM and the administrators, but the rights of an existing file are not checked.
/// </remarks>
/// <example>
/// <code>
/// using var key = KeyFile.Load("client.pem");
/// Console.WriteLine(key.ClientId);
/// </code>
/// </example>
public static class KeyFile
{
    /// <summary>Writes a key pair to a new file with mode 0600, and flushes the file's contents to the disk.</summary>
    /// <param name="path">The file to create. Its directory must exist.</param>
    /// <param name="keyPair">The key pair, whose private key is written without encryption.</param>
    /// <exception cref="IOException">The file cannot be written, or it exists already. A key is never overwritten.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not create the file.</exception>
    /// <exception cref="ArgumentException"><paramref name="path"/> is null or empty.</exception>
    public static void Save(string path, KeyPair keyPair) => Save(path, keyPair, heading: "");

    private static void Save(string path, KeyPair keyPair, string heading)
    {
        using var file = PrivateFiles.Create(path);
        file.Write(Encoding.ASCII.GetBytes(heading + keyPair.ToPem()));
        file.Flush();
        FileSync.Flush(file.SafeFileHandle, path);
        FileSync.FlushDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
    }

    /// <summary>Reads a key file. If it is missing, first creates it with a new key and mode 0600.</summary>
    /// <remarks>
    /// Use it only to set a client up. Elsewhere, a wrong path would give a new client, whose repeated calls run again.
    /// The file appears complete or not at all. Processes that create it at the same time all get the same key. On
    /// Linux and macOS, that needs a file system with hard links.
    /// </remarks>
    /// <param name="path">The key file. Missing directories are created.</param>
    /// <returns>The key pair in the file. The caller must dispose it.</returns>
    /// <exception cref="ArgumentException"><paramref name="path"/> is null, empty or white space, or begins with <c>~/</c>.</exception>
    /// <exception cref="CryptographicException">
    /// Users other than the owner can read or change the file, or the file is not a P-256 private key. The file is left
    /// unchanged.
    /// </exception>
    /// <exception cref="IOException">The file cannot be read or created.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read or create the file.</exception>
    public static KeyPair LoadOrCreate(string path) => LoadOrCreate(path, heading: "");

    /// <param name="heading">A line before the key in a new file, which says what the key is for.</param>
    internal static KeyPair LoadOrCreate(string path, string heading)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        if (TypedPath.FindProblem("The key file", path) is { } problem)
            throw new ArgumentException(problem, nameof(path));
        if (!Path.Exists(path))
            CreateIfMissing(Path.GetFullPath(path), heading);
        return Load(path);
    }

    /// <summary>Reads a key file.</summary>
    /// <param name="path">A PEM file of at most 16 KiB.</param>
    /// <returns>The key pair in the file. The caller must dispose it.</returns>
    /// <exception cref="CryptographicException">
    /// Users other than the owner can read or change the file, or the file is not a P-256 private key. The message says
    /// which.
    /// </exception>
    /// <exception cref="IOException">The file does not exist, or cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read the file.</exception>
    /// <exception cref="ArgumentException"><paramref name="path"/> is null or empty.</exception>
    public static KeyPair Load(string path)
    {
        var pem = SecretFile.ReadText(path);
        try
        {
            return KeyPair.FromPem(pem);
        }
        catch (CryptographicException e)
        {
            throw new CryptographicException($"The file {path} is not a P-256 private key in PEM: {e.Message}", e);
        }
    }

    /// <summary>Reads a client's key file, and explains a missing one.</summary>
    /// <exception cref="FileNotFoundException">There is no such file.</exception>
    internal static KeyPair LoadClient(string path) =>
        Path.Exists(path)
            ? Load(path)
            : throw new FileNotFoundException(
                $"There is no key in {Path.GetFullPath(path)}. Correct the path, because under a new key a repeated call would run again. "
                    + "For a new client, make the key with 'pbft keys id --create FILE'.",
                path
            );

    /// <summary>
    /// Loads a key, and first completes a pending rotation: if the <c>.next.pem</c> file has the
    /// <paramref name="wanted"/> key, that file replaces the key file, which erases the retired key.
    /// </summary>
    /// <returns>The key that is now at <paramref name="path"/>. It may differ from the wanted key.</returns>
    internal static KeyPair LoadCurrent(string path, PublicKey? wanted)
    {
        if (wanted is not null && PublicKeyIn(ConfigFolder.NextOf(path)) == wanted)
            CompleteRotation(path);
        return Load(path);
    }

    /// <summary>Replaces a key file with its <c>.next.pem</c> file.</summary>
    internal static void CompleteRotation(string path)
    {
        FileSharing.Replace(ConfigFolder.NextOf(path), path);
        FileSync.FlushDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
    }

    /// <summary>Gets the public half of the key in a file; null if there is no such file.</summary>
    internal static PublicKey? PublicKeyIn(string path)
    {
        using var key = File.Exists(path) ? Load(path) : null;
        return key?.PublicKey;
    }

    private static void CreateIfMissing(string path, string heading)
    {
        var directory = Directory.CreateDirectory(Path.GetDirectoryName(path)!).FullName;
        var unfinished = $"{path}.{Guid.NewGuid():N}.new";
        try
        {
            using var key = KeyPair.Create();
            Save(unfinished, key, heading);
            // On Unix, File.Move checks and then renames, so it can replace a key that another process has just made.
            if (!FileSync.TryLink(unfinished, path))
                FileSharing.Retry(() => File.Move(unfinished, path));
        }
        catch (IOException) when (File.Exists(path))
        {
            // Another process was first, and its key is used.
        }
        finally
        {
            File.Delete(unfinished);
        }

        FileSync.FlushDirectory(directory);
    }
}
