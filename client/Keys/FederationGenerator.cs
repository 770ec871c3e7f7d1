using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.Cryptography;
using OrleansPbft.Journal;

namespace OrleansPbft.ClientConsole.Keys;

/// <summary>
/// Makes the keys of a federation, and a folder for each member. Each private key is in only one folder.
/// </summary>
internal static class FederationGenerator
{
    /// <summary>Certificates are valid from this time before they are made, because clocks differ.</summary>
    private static readonly TimeSpan ClockSkew = TimeSpan.FromDays(1);

    /// <summary>Makes all keys and folders.</summary>
    /// <exception cref="IOException">The folder is not empty, or cannot be written.</exception>
    public static VerbResult Make(FederationPlan plan, DateTimeOffset now)
    {
        var root = plan.Folder.FullName;
        if (File.Exists(root) || (Directory.Exists(root) && Directory.EnumerateFileSystemEntries(root).Any()))
        {
            throw new IOException(
                $"{plan.Folder} already exists and is not empty. Keys are never overwritten. Choose another folder with --out."
            );
        }

        var keys = plan.Addresses.Select(static _ => KeyPair.Create()).ToArray();
        var apiKeys = plan.Addresses.Select(static _ => KeyPair.Create()).ToArray();
        using var clientKey = KeyPair.Create();
        try
        {
            ListedClient[] clients =
            [
                .. apiKeys.Select(static (key, id) => new ListedClient(key.PublicKey, ApiName(id))),
                new(clientKey.PublicKey, plan.Client),
            ];
            var file = new ClusterFile(
                [.. keys.Select(static key => key.PublicKey)],
                plan.Addresses,
                plan.Service,
                plan.Options,
                plan.Access == AccessMode.Open ? [] : [.. clients],
                plan.RoleAuthority
            );
            CreatePrivate(root);
            WritePublic(Path.Combine(root, ConfigFolder.Cluster), file.ToJson());
            for (var id = 0; id < keys.Length; id++)
                WriteReplica(plan, file, id, keys[id], apiKeys[id], now);
            WriteClient(Path.Combine(root, plan.Client), clientKey, file);
            return Describe(plan, file);
        }
        finally
        {
            foreach (var key in keys.Concat(apiKeys))
                key.Dispose();
        }
    }

    /// <summary>Makes a client's folder with a new key.</summary>
    /// <param name="folder">The folder, which is made if it does not exist.</param>
    /// <param name="name">The name of the client.</param>
    /// <param name="cluster">The file of the cluster; null if the client gets it in another way.</param>
    /// <exception cref="IOException">The folder already has a key.</exception>
    public static VerbResult MakeClient(DirectoryInfo folder, string name, ClusterFile? cluster)
    {
        using var key = KeyPair.Create();
        WriteClient(folder.FullName, key, cluster);
        var line = new ListedClient(key.PublicKey, name).ToString();
        var json = new JsonObject
        {
            ["folder"] = folder.FullName,
            ["name"] = name,
            ["publicKey"] = key.PublicKey.ToString(),
            ["client"] = key.PublicKey.ClientId.ToString(),
            ["line"] = line,
        };
        string[] needed = cluster is null ? [$"The folder also needs the cluster's {ConfigFolder.Cluster}."] : [];
        return VerbResult.Done(
            [
                $"made {Path.Combine(folder.ToString(), ConfigFolder.ClientKey)}, the private key of the client {name}. Only the client may have it",
                "If the cluster serves only listed clients, somebody who is in its cluster file must allow this one with 'keys allow' and this line:",
                line,
                .. needed,
            ],
            json
        );
    }

    /// <summary>Makes a new certificate for the key in a replica's folder.</summary>
    public static VerbResult Renew(DirectoryInfo folder, TimeSpan validFor, DateTimeOffset now)
    {
        using var key = KeyFile.Load(Path.Combine(folder.FullName, ConfigFolder.ReplicaKey));
        var file = ClusterFile.Load(Path.Combine(folder.FullName, ConfigFolder.Cluster));
        if (!file.Membership.TryFind(key.PublicKey, out var id))
        {
            throw new InvalidDataException(
                $"The key in {folder} belongs to no replica in its {ConfigFolder.Cluster}. One of the two files is from another cluster."
            );
        }

        using var certificate = ReplicaCertificate.Create(key, id, file.Membership.Id, now - ClockSkew, now + validFor);
        var path = Path.Combine(folder.FullName, ConfigFolder.Certificate);
        ReplicaCertificate.Save(path, certificate, replaces: true);
        var json = new JsonObject
        {
            ["file"] = path,
            ["replica"] = id.Index,
            ["validTo"] = certificate.NotAfter.ToUniversalTime(),
        };
        var until = certificate.NotAfter.ToUniversalTime();
        return VerbResult.Done(
            [
                $"renewed {path}: valid to {until:yyyy-MM-dd}. Restart the silo of replica {id.Index}. Nobody else has to do anything.",
            ],
            json
        );
    }

    private static string ApiName(int replica) => string.Create(CultureInfo.InvariantCulture, $"replica-{replica}");

    private static void WriteReplica(
        FederationPlan plan,
        ClusterFile file,
        int id,
        KeyPair key,
        KeyPair apiKey,
        DateTimeOffset now
    )
    {
        var folder = Path.Combine(plan.Folder.FullName, ApiName(id));
        CreatePrivate(folder);
        KeyFile.Save(Path.Combine(folder, ConfigFolder.ReplicaKey), key);
        KeyFile.Save(Path.Combine(folder, ConfigFolder.ClientKey), apiKey);
        using var certificate = ReplicaCertificate.Create(
            key,
            new(id),
            file.Membership.Id,
            now - ClockSkew,
            now + plan.ValidFor
        );
        ReplicaCertificate.Save(Path.Combine(folder, ConfigFolder.Certificate), certificate);
        WritePublic(Path.Combine(folder, ConfigFolder.Cluster), file.ToJson());
        new BootstrapMarker(ConfigFolder.JournalOf(Path.Combine(folder, ConfigFolder.Journals), id)).Create();
        var settings = new JsonObject
        {
            ["Urls"] = $"http://127.0.0.1:{plan.HttpPort + id}",
            ["Pbft"] = new JsonObject
            {
                ["JournalDirectory"] = ConfigFolder.Journals,
                ["Links"] = new JsonObject { ["Listen"] = ListenOn(file.Addresses[id]).ToString() },
            },
        };
        WritePublic(Path.Combine(folder, ConfigFolder.Settings), settings.ToJsonString(VerbResult.Indented) + "\n");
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
        return IPAddress.IsLoopback(ip)
            ? address
            : address with
            {
                Host = ip.AddressFamily == AddressFamily.InterNetworkV6 ? "::" : "0.0.0.0",
            };
    }

    private static void WriteClient(string folder, KeyPair key, ClusterFile? cluster)
    {
        CreatePrivate(folder);
        KeyFile.Save(Path.Combine(folder, ConfigFolder.ClientKey), key);
        if (cluster is not null)
            WritePublic(Path.Combine(folder, ConfigFolder.Cluster), cluster.ToJson());
    }

    /// <summary>Makes a folder that only its owner can read, and that git ignores.</summary>
    private static void CreatePrivate(string folder)
    {
        if (Directory.Exists(folder))
            return;
        if (OperatingSystem.IsWindows())
            Directory.CreateDirectory(folder);
        else
            Directory.CreateDirectory(
                folder,
                UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute
            );
        WritePublic(Path.Combine(folder, ".gitignore"), "# Here are private keys.\n*\n");
    }

    private static void WritePublic(string path, string text)
    {
        using var writer = new StreamWriter(
            path,
            new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write }
        );
        writer.Write(text);
    }

    private static VerbResult Describe(FederationPlan plan, ClusterFile file)
    {
        var size = file.Membership.Cluster;
        var replicas = Enumerable
            .Range(0, size.Replicas)
            .Select(id =>
                (Id: id, Folder: ApiName(id), Address: file.Addresses[id], file.Membership.Replicas[id].Fingerprint)
            )
            .ToArray();
        var json = new JsonObject
        {
            ["cluster"] = file.Membership.Id.ToString(),
            ["n"] = size.Replicas,
            ["folder"] = plan.Folder.FullName,
            ["replicas"] = new JsonArray([
                .. replicas.Select(static one =>
                    (JsonNode)
                        new JsonObject
                        {
                            ["id"] = one.Id,
                            ["folder"] = one.Folder,
                            ["address"] = one.Address.ToString(),
                            ["fingerprint"] = one.Fingerprint,
                        }
                ),
            ]),
            ["client"] = plan.Client,
            ["roleAuthority"] = KeyDescription.RoleAuthorityJson(file),
        };
        return VerbResult.Done(
            [
                $"cluster {file.Membership.Id}: n = {size.Replicas}, f = {size.MaxFaulty}; {file.Service}; access {file.Access}; {file.Options.Authentication}",
                .. KeyDescription.RoleAuthorityLines(file),
                "",
                $"{plan.Folder}/{ConfigFolder.Cluster} is public. It has the replicas' keys and addresses, and everybody gets the same.",
                .. replicas.Select(one =>
                    $"{plan.Folder}/{one.Folder}/  replica {one.Id} at {one.Address}, key {one.Fingerprint}"
                ),
                $"{plan.Folder}/{plan.Client}/  a first client",
                "",
                "Give each folder to its organisation in a way that nobody else can read, and delete it here. It has private keys.",
                $"Each organisation starts its silo with: {Commands.Silo} -- --config {plan.Folder}/{ApiName(0)}",
                $"A client connects with: {Commands.Console} --config {plan.Folder}/{plan.Client} status",
            ],
            json
        );
    }
}
