using System.Net;

namespace OrleansPbft.ClientConsole.Keys;

/// <summary>Generates the keys of a new member, and saves them in the member's folder.</summary>
internal sealed class NewMemberKeys : IDisposable
{
    private static readonly JsonSerializerOptions SettingsFormat = new() { WriteIndented = true };

    private readonly KeyPair _identity = KeyPair.Create();
    private readonly KeyPair _voting = KeyPair.Create();
    private readonly KeyPair _client = KeyPair.Create();
    private readonly ISigner? _given;
    private readonly ReplicaAddress _address;
    private KeyPair? _admin;

    /// <param name="admin">An administrator's key that is kept elsewhere; null to make one.</param>
    public NewMemberKeys(string name, ReplicaAddress address, ISigner? admin = null) =>
        (_address, _given, Silo) = (address, admin, MemberFile.OfSilo(name, address, _identity, _voting, _client));

    /// <summary>The administrator's key. If none was given, it is made on first use, so never on a server.</summary>
    public ISigner Admin => _given ?? (_admin ??= KeyPair.Create());

    public PublicKey IdentityKey => _identity.PublicKey;

    public PublicKey VotingKey => _voting.PublicKey;

    /// <summary>The silo's public file, with the member's name, its address and the silo's public keys.</summary>
    public MemberFile Silo { get; }

    /// <summary>The member's public file, which also has the administrator's key.</summary>
    public MemberFile File => field ??= Silo.WithAdmin(Admin);

    /// <summary>The port at which the silo listens, if that is not the port of its address.</summary>
    public int? ListenPort { get; init; }

    /// <summary>Makes one folder with all keys of the member.</summary>
    public void Save(string folder, int httpPort)
    {
        var file = File; // a signer may fail, so it signs before anything is written
        SaveSilo(folder, httpPort);
        KeyFolder.WriteAdmin(folder, file, _admin);
    }

    /// <summary>Makes a folder with the silo's keys and settings.</summary>
    public void SaveSilo(string folder, int httpPort)
    {
        KeyFolder.Create(folder);
        KeyFile.Save(Path.Combine(folder, ConfigFolder.IdentityKey), _identity);
        KeyFile.Save(Path.Combine(folder, ConfigFolder.ClientKey), _client);
        MemberDirectory.Create(new DirectoryStorage(Path.Combine(folder, ConfigFolder.Journals)), _voting);
        var listen = new ReplicaAddress(ListenOn(_address.Host), ListenPort ?? _address.Port);
        var settings = new
        {
            Urls = $"http://127.0.0.1:{httpPort}",
            Pbft = new { JournalDirectory = ConfigFolder.Journals, Links = new { Listen = $"{listen}" } },
        };
        var text = JsonSerializer.Serialize(settings, SettingsFormat) + "\n";
        KeyFolder.WritePublic(Path.Combine(folder, ConfigFolder.Settings), text);
    }

    public void Dispose()
    {
        _admin?.Dispose();
        _identity.Dispose();
        _voting.Dispose();
        _client.Dispose();
    }

    /// <summary>
    /// Chooses where a replica listens. If its address is on loopback, it listens there. Otherwise it listens on all
    /// addresses of both families, because a router may translate its address.
    /// </summary>
    private static string ListenOn(string host) =>
        string.Equals(host, "localhost", StringComparison.OrdinalIgnoreCase)
        || (IPAddress.TryParse(host, out var ip) && IPAddress.IsLoopback(ip))
            ? host
            : "::";
}

/// <summary>Writes folders that contain private keys. Nothing is ever overwritten.</summary>
internal static class KeyFolder
{
    /// <exception cref="IOException">The path is a file, or a folder that is not empty.</exception>
    public static void RequireEmpty(DirectoryInfo folder)
    {
        if (File.Exists(folder.FullName) || (folder.Exists && folder.EnumerateFileSystemInfos().Any()))
            throw new IOException(
                $"{folder} already exists and is not empty. Nothing is overwritten. Choose another folder with --out."
            );
    }

    /// <summary>Makes a folder that only its owner can read, and that git ignores.</summary>
    public static void Create(string folder)
    {
        if (Directory.Exists(folder))
            return;
        PrivateFiles.CreateDirectory(folder);
        WritePublic(Path.Combine(folder, ".gitignore"), "# Here are private keys.\n*\n");
    }

    /// <summary>Writes the member's public file, and the file of its administrator's key.</summary>
    /// <param name="made">The new private key; null if that is kept elsewhere, and the file gets the public key.</param>
    public static void WriteAdmin(string folder, MemberFile file, KeyPair? made)
    {
        var path = Path.Combine(folder, ConfigFolder.AdminKey);
        using var key = file.ToMember().AdminKey.TryImport()!;
        if (made is null)
            WritePublic(path, key.ExportSubjectPublicKeyInfoPem() + "\n");
        else
            KeyFile.Save(path, made);
        WritePublic(Path.Combine(folder, ConfigFolder.Member), file.ToJson());
    }

    public static void WritePublic(string path, string text)
    {
        using var writer = new StreamWriter(File.Open(path, FileMode.CreateNew, FileAccess.Write));
        writer.Write(text);
    }
}
