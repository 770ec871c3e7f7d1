namespace OrleansPbft.ClientConsole.Keys;

/// <summary>
/// The key of a member's administrator. Its PEM file contains the private key, either plain or as encrypted PKCS #8, or
/// the public key. In the last case an <see cref="OutsideSigner"/> signs.
/// </summary>
internal sealed class AdminKey : IDisposable
{
    public const string Manual = "See 'pbft docs admin-key'.";

    private readonly AdminKeyAccess _access;
    private readonly KeyPair? _pair;
    private string _path;

    /// <exception cref="CryptographicException">The file has no P-256 key, or the passphrase is wrong.</exception>
    public AdminKey(string path, AdminKeyAccess access)
    {
        (_path, _access) = (path, access);
        _pair =
            IsPublic(path) ? null
            : IsEncrypted(path) ? Decrypt(path, access)
            : KeyFile.Load(path);
        PublicKey = _pair?.PublicKey ?? ReadPublic(path);
    }

    public PublicKey PublicKey { get; }

    /// <summary>Opens a member's current key. If a rotation has taken effect, its file first replaces the old one.</summary>
    /// <exception cref="CryptographicException">Neither file has the member's key.</exception>
    public static AdminKey OpenCurrent(string path, Member member, AdminKeyAccess access)
    {
        foreach (var candidate in Array.FindAll([path, ConfigFolder.NextOf(path)], File.Exists))
        {
            var key = new AdminKey(candidate, access);
            if (key.PublicKey == member.AdminKey)
            {
                if (candidate != path)
                    KeyFile.CompleteRotation(path);
                key._path = path;
                return key;
            }

            key.Dispose();
        }

        throw new CryptographicException(
            $"{path} {(File.Exists(path) ? "is not" : "is missing. It must be")} the administrator's key of {member.Name}, "
                + $"which has the fingerprint {member.AdminKey.Fingerprint}. Name that key's file with --admin-key."
        );
    }

    public static bool IsPublic(string path) => Has(path, "PUBLIC KEY") && !Has(path, "PRIVATE KEY");

    public static bool IsEncrypted(string path) => Has(path, "BEGIN ENCRYPTED PRIVATE KEY");

    /// <exception cref="CryptographicException">The file has no P-256 public key.</exception>
    public static PublicKey ReadPublic(string path) =>
        PublicKey.TryFromPem(InputFile.ReadText(path, TextKind.Key))
        ?? throw new CryptographicException($"The file {path} is not a P-256 public key in PEM. {Manual}");

    /// <summary>Gets the signer for one statement.</summary>
    /// <param name="statement">What will be signed, in lines for a person.</param>
    /// <exception cref="UsageException">There is neither a private key nor an outside signer.</exception>
    public ISigner For(params string[] statement) =>
        _pair is not null ? _pair
        : _access.Signer is not null ? new OutsideSigner(PublicKey, statement, _access)
        : throw new UsageException(
            $"{_path} contains only a public key. Name the program that signs with --signer, or the private key with --admin-key. {Manual}"
        );

    /// <summary>Gets the signer for the proof that this key belongs to a member.</summary>
    public ISigner ForPossession(string member) => For($"this key is the administrator's key of the member {member}");

    /// <summary>Opens the key that is to follow this one. Only a plain key's successor is made if it is missing.</summary>
    /// <exception cref="UsageException">The new key would be less protected than this one.</exception>
    public AdminKey OpenNext()
    {
        var next = ConfigFolder.NextOf(_path);
        if (File.Exists(next))
            return new(next, _access);
        if (_pair is null || IsEncrypted(_path))
            throw new UsageException(
                $"First put the new key into {next}, because a key that this command makes is a plain file. See 'pbft docs admin-key replace-the-key'."
            );
        KeyFile.LoadOrCreate(next).Dispose();
        return new(next, _access);
    }

    public void Dispose() => _pair?.Dispose();

    private static bool Has(string path, string label) =>
        InputFile.ReadText(path, TextKind.Key).Contains($"{label}-----", StringComparison.Ordinal);

    private static KeyPair Decrypt(string path, AdminKeyAccess access)
    {
        var (pem, passphrase) = (SecretFile.ReadText(path), access.ReadPassphrase(path));
        try
        {
            return KeyPair.FromPem(pem, passphrase);
        }
        catch (CryptographicException e)
        {
            throw new CryptographicException(
                $"The passphrase of {path} is wrong, or the file is not a P-256 key that is encrypted with PBKDF2. {Manual}",
                e
            );
        }
    }
}

/// <summary>What one command needs to use an <see cref="AdminKey"/> that is not in a plain file.</summary>
/// <remarks>A command blocks its thread while it waits for the passphrase or the signer. It has no other work.</remarks>
/// <param name="Signer">The program of the <see cref="OutsideSigner"/>.</param>
internal sealed record AdminKeyAccess(
    Commands.CommandContext Context,
    string? Signer,
    string? PassphraseFile,
    CancellationToken Cancelled
)
{
    public const string Variable = "PBFT_PASSPHRASE"; // no setting, so that it cannot be put into appsettings.json

    /// <summary>Reads a passphrase from the first line of its file, from the environment, or at the terminal.</summary>
    /// <exception cref="UsageException">There is none of these.</exception>
    public string ReadPassphrase(string keyFile)
    {
        if (PassphraseFile is not null)
            return SecretFile.ReadText(PassphraseFile).Split('\n')[0].TrimEnd('\r');
        if (Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } passphrase)
            return passphrase;
        var read = Context.Io.ReadSecretAsync
            ?? throw new UsageException(
                $"{keyFile} is encrypted, and no terminal can ask for its passphrase. Give --passphrase-file, or set {Variable}."
            );
        Tell($"Passphrase of {keyFile}:");
        return read(Cancelled).GetAwaiter().GetResult();
    }

    /// <summary>Writes lines for a person, and ends the <see cref="WaitNotice"/>, which would write over a prompt.</summary>
    public void Tell(params string[] lines)
    {
        Context.OnAnsweredAsync().GetAwaiter().GetResult();
        foreach (var line in lines)
            Context.Io.Errors.WriteLine(TerminalText.EscapeLine(line));
    }
}
