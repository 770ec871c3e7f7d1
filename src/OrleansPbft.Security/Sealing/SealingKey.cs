namespace OrleansPbft;

/// <summary>
/// The private key that opens the values which are sealed for one domain, with all keys that it has replaced (see
/// <c>pbft docs secrets</c>). Thread-safe.
/// </summary>
/// <remarks>No backup of the cluster contains it. Without its file, the domain cannot read its values.</remarks>
/// <example>
/// <code>
/// using var key = SealingKey.Load("sealing.pem");
/// Console.WriteLine(key.Id);
/// </code>
/// </example>
public sealed class SealingKey : IDisposable
{
    /// <summary>Begins each file. Readers get copies of it, so a key that signs must never pass for a sealing key.</summary>
    private const string Heading = "OrleansPbft sealing key";

    private readonly Lock _gate = new();
    private readonly string? _path;
    private volatile ImmutableList<HpkePrivateKey> _keys = []; // the oldest first
    private string _text = "";
    private bool _isDisposed;

    private SealingKey(string text, string? path)
    {
        _path = path;
        Add(text);
    }

    /// <summary>The fingerprint of the newest key, as 32 hexadecimal digits. It is not secret.</summary>
    public string Id => PublicKey.Fingerprint;

    /// <summary>The newest key.</summary>
    internal PublicKey PublicKey => _keys[^1].PublicKey;

    /// <summary>Reads a key file. The object reads it again when it meets a value for a key that it lacks.</summary>
    /// <param name="path">The file that <c>pbft keys sealing</c> or <see cref="LoadOrCreate"/> has made.</param>
    /// <returns>The key. The caller must dispose it.</returns>
    /// <inheritdoc cref="KeyFile.Load" path="/exception"/>
    public static SealingKey Load(string path) => new(Read(path), Path.GetFullPath(path));

    /// <summary>Reads a key file. If it is missing, first creates it with a new key and mode 0600.</summary>
    /// <inheritdoc cref="Load" path="/returns"/>
    /// <inheritdoc cref="KeyFile.LoadOrCreate(string)" path="/exception"/>
    public static SealingKey LoadOrCreate(string path)
    {
        if (!Path.Exists(path))
            KeyFile.LoadOrCreate(path, $"{Heading}\n").Dispose();
        return Load(path);
    }

    /// <summary>Adds a new key to a file, and flushes it. Senders use that key once it is published.</summary>
    /// <inheritdoc cref="Load" path="/returns"/>
    /// <inheritdoc cref="KeyFile.Load" path="/exception"/>
    public static SealingKey Rotate(string path)
    {
        Load(path).Dispose();
        // Replacing a link would leave the file behind it without the new key.
        var file = File.ResolveLinkTarget(Path.GetFullPath(path), returnFinalTarget: true)?.FullName ?? path;
        // Of two rotations at once, one could lose the key that the other has published.
        using var held = FileLock.TryAcquire($"{file}.lock")
            ?? throw new IOException($"Another process is rotating {path}. Try again.");
        using var added = KeyPair.Create();
        var unfinished = $"{file}.new";
        File.Delete(unfinished);
        using (var stream = PrivateFiles.Create(unfinished))
        {
            stream.Write(Encoding.UTF8.GetBytes($"{Read(file).TrimEnd()}\n{added.ToPem()}"));
            stream.Flush();
            FileSync.Flush(stream.SafeFileHandle, unfinished);
        }

        FileSharing.Replace(unfinished, file);
        FileSync.FlushDirectory(Path.GetDirectoryName(Path.GetFullPath(file))!);
        return Load(path);
    }

    /// <summary>Reads the text of a key file, as from a vault.</summary>
    /// <inheritdoc cref="Load" path="/returns"/>
    /// <exception cref="CryptographicException">The text is not one or more P-256 private keys in PEM.</exception>
    public static SealingKey FromPem(string pem) => new(pem, path: null);

    /// <summary>Overwrites the private keys in memory.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            (_isDisposed, _text) = (true, "");
            _keys.ForEach(static key => key.Dispose());
        }
    }

    /// <summary>Makes a key that exists only in memory.</summary>
    internal static SealingKey Create()
    {
        using var key = KeyPair.Create();
        return FromPem(key.ToPem());
    }

    /// <summary>Finds a key by its fingerprint, also one that a rotation has added to the file since it was read.</summary>
    internal HpkePrivateKey? Find(params ClientId[] ids)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            if (FindKnown() is null && File.Exists(_path) && Read(_path) is var text && text != _text)
                Add(text);
            return FindKnown();
        }

        HpkePrivateKey? FindKnown() => _keys.FindLast(key => ids.Contains(key.PublicKey.ClientId));
    }

    private static string Read(string path) =>
        SecretFile.ReadText(path, TextKind.SealingKeys) is var text
        && text.StartsWith(Heading, StringComparison.Ordinal)
            ? text
            : throw new CryptographicException(
                $"{path} is not a sealing key, because its first line is not '{Heading}'. If it is a key that signs, give it to nobody. 'pbft keys sealing' makes a sealing key in a new file."
            );

    private void Add(string text)
    {
        // PemEncoding would skip a damaged key, and with it the values that it opens.
        var blocks = text.Split("-----BEGIN ")[1..];
        try
        {
            foreach (var block in blocks.DefaultIfEmpty(""))
            {
                using var key = KeyPair.FromPem($"-----BEGIN {block}");
                if (!_keys.Exists(known => known.PublicKey == key.PublicKey))
                    _keys = _keys.Add(HpkePrivateKey.Of(key));
            }
        }
        catch (CryptographicException wrong)
        {
            throw new CryptographicException($"{_path ?? "The text"} is not a sealing key. {wrong.Message}", wrong);
        }

        _text = text;
    }
}
