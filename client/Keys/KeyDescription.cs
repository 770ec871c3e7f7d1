using System.Security.Cryptography;
using System.Text.Json.Nodes;
using OrleansPbft.Cryptography;

namespace OrleansPbft.ClientConsole.Keys;

/// <summary>
/// Describes the files of a federation, for people who compare fingerprints. It never shows a private key.
/// </summary>
internal static class KeyDescription
{
    /// <summary>Describes a file, or all known files of a folder.</summary>
    /// <exception cref="FileNotFoundException">There is no file that this program knows.</exception>
    public static VerbResult Describe(string path, DateTimeOffset now)
    {
        string[] files =
            Directory.Exists(path) ? [.. Known.Select(name => Path.Combine(path, name)).Where(File.Exists)]
            : File.Exists(path) ? [path]
            : [];
        if (files.Length == 0)
        {
            throw new FileNotFoundException(
                $"There is nothing to show at {path}. It must be a PEM file, a {ConfigFolder.Cluster}, or a folder with such files."
            );
        }

        var membership = FindCluster(Directory.Exists(path) ? path : Path.GetDirectoryName(Path.GetFullPath(path))!);
        var lines = new List<string>();
        var json = new JsonArray();
        foreach (var file in files)
        {
            var (what, details) = DescribeFile(file, membership, now);
            lines.AddRange([$"{file}: {what[0]}", .. what[1..]]);
            details["file"] = file;
            details["is"] = string.Join('\n', what);
            json.Add((JsonNode)details);
        }

        return VerbResult.Done(lines, new() { ["files"] = json });
    }

    /// <summary>One line for each client of the role authority.</summary>
    public static IEnumerable<string> RoleAuthorityLines(ClusterFile file) =>
        file.RoleAuthority.Select(static id => $"  role authority {id}");

    public static JsonArray RoleAuthorityJson(ClusterFile file) =>
        new([.. file.RoleAuthority.Select(static id => (JsonNode)id.ToString())]);

    private static string[] Known =>
        [ConfigFolder.Cluster, ConfigFolder.ReplicaKey, ConfigFolder.Certificate, ConfigFolder.ClientKey];

    private static Membership? FindCluster(string folder)
    {
        var path = Path.Combine(folder, ConfigFolder.Cluster);
        return File.Exists(path) ? ClusterFile.Load(path).Membership : null;
    }

    private static (string[] What, JsonObject Details) DescribeFile(
        string path,
        Membership? membership,
        DateTimeOffset now
    )
    {
        if (path.EndsWith(".json", StringComparison.OrdinalIgnoreCase))
            return DescribeCluster(ClusterFile.Load(path));
        var isCertificate = File.ReadLines(path)
            .Take(64)
            .Any(static line => line.Contains("BEGIN CERTIFICATE", StringComparison.Ordinal));
        return isCertificate ? DescribeCertificate(path, membership, now) : DescribePrivateKey(path, membership);
    }

    private static (string[] What, JsonObject Details) DescribeCluster(ClusterFile file)
    {
        var head =
            $"cluster {file.Membership.Id}, n = {file.Membership.Cluster.Replicas}; {file.Service}; access {file.Access}; {file.Options.Authentication}";
        return (
            [
                head,
                .. file.Membership.Replicas.Select(
                    (key, id) => $"  replica {id} at {file.Addresses[id]}, key {key.Fingerprint}"
                ),
                .. file.Clients.Select(static client => $"  client {client.Name}, key {client.Key.Fingerprint}"),
                .. RoleAuthorityLines(file),
            ],
            new()
            {
                ["cluster"] = file.Membership.Id.ToString(),
                ["roleAuthority"] = RoleAuthorityJson(file),
                ["fingerprints"] = new JsonArray([
                    .. file.Membership.Replicas.Select(static key => (JsonNode)key.Fingerprint),
                ]),
            }
        );
    }

    private static (string[] What, JsonObject Details) DescribeCertificate(
        string path,
        Membership? membership,
        DateTimeOffset now
    )
    {
        using var certificate = ReplicaCertificate.Load(path);
        if (!ReplicaCertificate.TryReadKey(certificate, out var key))
            throw new CryptographicException($"The certificate {path} has no P-256 key, so it is not from a replica.");
        var problem = ReplicaCertificate.FindProblem(certificate, key, now);
        var validity = problem switch
        {
            CertificateProblem.Expired => "EXPIRED",
            CertificateProblem.NotYetValid => "NOT YET VALID",
            _ => "valid",
        };
        return (
            [
                $"a certificate{HolderOf(key, membership)}, key {key.Fingerprint}; {validity}, "
                    + $"from {certificate.NotBefore.ToUniversalTime():yyyy-MM-dd} to {certificate.NotAfter.ToUniversalTime():yyyy-MM-dd}",
            ],
            new()
            {
                ["fingerprint"] = key.Fingerprint,
                ["publicKey"] = key.ToString(),
                ["validity"] = validity,
                ["validTo"] = certificate.NotAfter.ToUniversalTime(),
            }
        );
    }

    private static (string[] What, JsonObject Details) DescribePrivateKey(string path, Membership? membership)
    {
        using var keys = KeyFile.Load(path);
        var key = keys.PublicKey;
        return (
            [
                $"a private key{HolderOf(key, membership)}; only its owner can read it. Fingerprint {key.Fingerprint}, public key {key}",
            ],
            new() { ["fingerprint"] = key.Fingerprint, ["publicKey"] = key.ToString() }
        );
    }

    private static string HolderOf(PublicKey key, Membership? membership) =>
        membership is null ? ""
        : membership.TryFind(key, out var id) ? $" of replica {id.Index}"
        : " of a client, or of another cluster";
}
