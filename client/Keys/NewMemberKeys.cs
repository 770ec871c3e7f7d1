using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.ClientConsole.Keys;

/// <summary>Generates the keys of a new member, and saves them in the member's folder.</summary>
internal sealed class NewMemberKeys : IDisposable
{
    private static readonly JsonSerializerOptions SettingsFormat = new() { WriteIndented = true };

    private readonly KeyPair _identity = KeyPair.Create();
    private readonly KeyPair _voting = KeyPair.Create();
    private readonly KeyPair _client = KeyPair.Create();
    private readonly KeyPair? _admin;
    private readonly ReplicaAddress _address;

    /// <param name="admin">An administrator's key that is kept elsewhere; null to make one.</param>
    public NewMemberKeys(string name, ReplicaAddress address, ISigner? admin = null)
    {
        Admin = admin ?? (_admin = KeyPair.Create());
        (_address, File) = (address, MemberFile.Of(name, address, Admin, _identity, _voting, _client));
    }

    public ISigner Admin { get; }

    /// <summary>The member's public file, with its name, address and public keys.</summary>
    public MemberFile File { get; }

    /// <summary>Makes the member's folder.</summary>
    public void Save(string folder, int httpPort)
    {
        KeyFolder.Create(folder);
        using var admin = Admin.PublicKey.TryImport()!;
        var adminFile = Path.Combine(folder, ConfigFolder.AdminKey);
        if (_admin is null)
            KeyFolder.WritePublic(adminFile, admin.ExportSubjectPublicKeyInfoPem() + "\n");
        else
            KeyFile.Save(adminFile, _admin);
        KeyFile.Save(Path.Combine(folder, ConfigFolder.IdentityKey), _identity);
        KeyFile.Save(Path.Combine(folder, ConfigFolder.ClientKey), _client);
        MemberDirectory.Create(new DirectoryStorage(Path.Combine(folder, ConfigFolder.Journals)), _voting);
        KeyFolder.WritePublic(Path.Combine(folder, ConfigFolder.Member), File.ToJson());
        var settings = new
        {
            Urls = $"http://127.0.0.1:{httpPort}",
            Pbft = new { JournalDirectory = ConfigFolder.Journals, Links = new { Listen = $"{ListenOn(_address)}" } },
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
    /// addresses, because a router may translate its address.
    /// </summary>
    private static ReplicaAddress ListenOn(ReplicaAddress address)
    {
        if (string.Equals(address.Host, "localhost", StringComparison.OrdinalIgnoreCase))
            return address with { Host = "127.0.0.1" };
        if (!IPAddress.TryParse(address.Host, out var ip))
            return address with { Host = "0.0.0.0" };
        if (IPAddress.IsLoopback(ip))
            return address;
        return address with { Host = ip.AddressFamily == AddressFamily.InterNetworkV6 ? "::" : "0.0.0.0" };
    }
}

/// <summary>Writes folders that have private keys. Nothing is ever overwritten.</summary>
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

    public static void WritePublic(string path, string text)
    {
        using var writer = new StreamWriter(File.Open(path, FileMode.CreateNew, FileAccess.Write));
        writer.Write(text);
    }
}
