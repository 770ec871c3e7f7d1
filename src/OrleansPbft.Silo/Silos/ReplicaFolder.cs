using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Configuration.CommandLine;
using Microsoft.Extensions.Configuration.EnvironmentVariables;
using Microsoft.Extensions.Configuration.Json;
using Microsoft.Extensions.Configuration.Memory;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;

namespace OrleansPbft.Silo.Silos;

/// <summary>
/// The folder of one replica, after a check: its keys, its certificate, and the cluster file. <c>client keys init</c>
/// makes one for each replica.
/// </summary>
internal sealed class ReplicaFolder
{
    private ReplicaFolder(
        string path,
        ClusterFile file,
        ReplicaId replica,
        KeyPair keys,
        KeyPair clientKeys,
        X509Certificate2 certificate
    )
    {
        Path = path;
        File = file;
        Replica = replica;
        Keys = keys;
        ClientKeys = clientKeys;
        Certificate = certificate;
    }

    /// <summary>Where it is.</summary>
    public string Path { get; }

    /// <summary>The members of the cluster, and what they have agreed on.</summary>
    public ClusterFile File { get; }

    /// <summary>The replica whose key the folder has.</summary>
    public ReplicaId Replica { get; }

    /// <summary>The replica's key.</summary>
    public KeyPair Keys { get; }

    /// <summary>The key that signs operations of the HTTP API.</summary>
    public KeyPair ClientKeys { get; }

    /// <summary>The certificate, with its private key.</summary>
    public X509Certificate2 Certificate { get; }

    /// <summary>
    /// Where the folder's settings put the HTTP API; null if they do not say. <see cref="Configure"/> reads it.
    /// </summary>
    public string? Urls { get; private set; }

    /// <summary>Reads a folder. If something is wrong with it, returns null and adds every problem.</summary>
    /// <param name="path">The folder.</param>
    /// <param name="expected">The replica whose key it should have; null for any.</param>
    /// <param name="now">The time, to find a certificate that is out of date.</param>
    /// <param name="problems">Receives a sentence for each problem.</param>
    public static ReplicaFolder? Load(string path, int? expected, DateTimeOffset now, List<string> problems)
    {
        var before = problems.Count;
        if (!Directory.Exists(path))
        {
            problems.Add(
                $"There is no folder '{path}'. '{Commands.Console} keys init' makes one for each organisation."
            );
            return null;
        }

        var file = Try(ConfigFolder.Cluster, ClusterFile.Load);
        var keys = Try(ConfigFolder.ReplicaKey, KeyFile.Load);
        var clientKeys = Try(ConfigFolder.ClientKey, KeyFile.Load);
        var certificate = Try(ConfigFolder.Certificate, ReplicaCertificate.Load);
        if (problems.Count > before)
            return null;

        if (!file!.Membership.TryFind(keys!.PublicKey, out var replica))
        {
            problems.Add(
                $"The key in {path} belongs to no replica in its {ConfigFolder.Cluster}. One of the two files is from another cluster."
            );
            return null;
        }

        if (expected is { } id && id != replica.Index)
        {
            problems.Add(
                $"--replica {id}: the key in {path} belongs to replica {replica.Index}. Leave --replica out, or give the folder of replica {id}."
            );
        }

        var problem = ReplicaCertificate.FindProblem(certificate, keys.PublicKey, now);
        if (problem != CertificateProblem.None)
        {
            problems.Add(
                $"{System.IO.Path.Combine(path, ConfigFolder.Certificate)}: {ReplicaCertificate.Describe(problem, certificate, "this silo", keys.PublicKey)} "
                    + $"A new one: {Commands.Console} keys renew {path}"
            );
        }

        if (problems.Count > before)
            return null;
        using (certificate)
            return new(path, file, replica, keys, clientKeys!, ReplicaCertificate.WithKey(certificate!, keys));

        T? Try<T>(string name, Func<string, T> load)
        {
            try
            {
                return load(System.IO.Path.Combine(path, name));
            }
            catch (Exception e)
                when (e is IOException or InvalidDataException or CryptographicException or UnauthorizedAccessException)
            {
                problems.Add(e.Message);
                return default;
            }
        }
    }

    private const string UrlsKey = "Urls";

    /// <summary>Resolves a path relative to the folder, because a silo can be started from anywhere.</summary>
    public string PathOf(string path) => System.IO.Path.GetFullPath(path, System.IO.Path.GetFullPath(Path));

    /// <summary>
    /// Adds the defaults of a federation and the folder's settings above those of the program's file, and the settings
    /// in the cluster file above everything.
    /// </summary>
    /// <param name="configuration">The program's file, the environment and the command line.</param>
    /// <param name="problems">Receives a sentence for each setting that contradicts the cluster file.</param>
    /// <param name="withUrls">False for an application, whose own endpoints must stay at their addresses.</param>
    public void Configure(ConfigurationManager configuration, List<string> problems, bool withUrls = true)
    {
        var sources = ((IConfigurationBuilder)configuration).Sources;
        var own = new ConfigurationBuilder().AddJsonFile(PathOf(ConfigFolder.Settings), optional: true).Build();
        Urls = own[UrlsKey];
        var settings = new MemoryConfigurationSource
        {
            InitialData =
            [
                .. own.AsEnumerable()
                    .Where(one => withUrls || !one.Key.Equals(UrlsKey, StringComparison.OrdinalIgnoreCase)),
            ],
        };
        var defaults = new MemoryConfigurationSource
        {
            InitialData =
            [
                new(KeyOf(nameof(PbftOptions.Durability)), nameof(Durability.Sync)),
                new(KeyOf(nameof(PbftOptions.JournalDirectory)), ConfigFolder.Journals),
            ],
        };
        var place = 1 + sources.ToList().FindLastIndex(static source => source is JsonConfigurationSource);
        sources.Insert(place, defaults);
        sources.Insert(place + 1, settings);

        var values = ClusterParameters.ValuesOf(File.Options);
        var authorityKey = KeyOf(nameof(PbftOptions.RoleAuthority));
        Dictionary<string, string?> shared = new(StringComparer.OrdinalIgnoreCase)
        {
            [KeyOf(nameof(PbftOptions.Replicas))] = Text(File.Membership.Cluster.Replicas),
            [KeyOf(nameof(PbftOptions.Service))] = File.Service,
            [authorityKey] = RoleAuthorityList.Format(File.RoleAuthority.AsSpan()),
            [KeyOf(nameof(ProtocolOptions.Authentication))] = File.Options.Authentication.ToString(),
        };
        for (var i = 0; i < values.Length; i++)
            shared.Add(KeyOf(ClusterParameters.Names[i]), Text(values[i]));
        var providers = ((IConfigurationRoot)configuration).Providers.ToArray();
        foreach (var provider in providers)
        {
            var isOfOperator =
                provider is CommandLineConfigurationProvider or EnvironmentVariablesConfigurationProvider
                || provider == providers[place + 1];
            if (!isOfOperator)
                continue;
            foreach (var (key, value) in shared)
            {
                if (!provider.TryGet(key, out var other) || other == value)
                    continue;
                if (key == authorityKey && RoleAuthorityList.Matches(other, File.RoleAuthority))
                    continue;
                problems.Add(
                    $"{key} ('{other}') must be the same for all replicas, and the cluster file has '{value}'. Remove this setting."
                );
            }
        }

        configuration.AddInMemoryCollection(shared);

        static string KeyOf(string name) => $"{PbftOptions.Section}:{name}";
        static string Text(int value) => value.ToString(CultureInfo.InvariantCulture);
    }
}
