using Microsoft.Extensions.Configuration.CommandLine;
using Microsoft.Extensions.Configuration.EnvironmentVariables;
using Microsoft.Extensions.Configuration.Json;
using Microsoft.Extensions.Configuration.Memory;

namespace OrleansPbft.Server;

/// <summary>
/// The validated configuration folder of a member. It holds the member's keys and the cluster file.
/// <c>pbft keys member</c> creates such a folder.
/// </summary>
/// <remarks>
/// The folder may be read-only, such as a mounted secret. Its cluster file then misses later configuration changes. The
/// silo keeps an up-to-date copy in the directory of its journal.
/// </remarks>
internal sealed class ReplicaFolder : IMemberFolder
{
    private const string UrlsKey = "Urls";
    private const string HttpSection = $"{PbftOptions.Section}:{HttpOptions.Section}";
    private const string TokenKey = $"{HttpSection}:{nameof(HttpOptions.Token)}";

    private readonly Dictionary<string, string?> _tokens; // by the keys of their settings
    private volatile Credentials _credentials;

    private ReplicaFolder(
        string path,
        ClusterFile file,
        Member first,
        Credentials identity,
        KeyPair clientKeys,
        Dictionary<string, string?> tokens
    )
    {
        Path = path;
        File = file;
        Member = first.Name;
        ClientKeys = clientKeys;
        _tokens = tokens;
        Address = (file.Current.Find(Member) ?? first).Address;
        _credentials = identity;
    }

    public string Path { get; }

    public ClusterFile File { get; }

    public string Member { get; }

    /// <summary>The member's address as it was when the process started.</summary>
    public ReplicaAddress Address { get; }

    public KeyPair Identity => _credentials.Key;

    public string? RetiredIdentityProblem => _credentials.NotErased;

    /// <summary>The member's client key, with which the silo signs its own requests.</summary>
    public KeyPair ClientKeys { get; }

    /// <summary>The TLS certificate of the member's identity key. It includes the private key.</summary>
    public X509Certificate2 Certificate => _credentials.Certificate;

    /// <summary>The URLs of the HTTP API from the folder's settings; null if they have none. Set by <see cref="Configure"/>.</summary>
    public string? Urls { get; private set; }

    /// <summary>The text of the file with the operators' tokens when the process started; null if there was none.</summary>
    public string? FirstTokens => _tokens[TokenKey];

    /// <summary>Reads a folder. If something is wrong with it, returns null and adds every problem.</summary>
    public static ReplicaFolder? Load(string path, List<string> problems)
    {
        var before = problems.Count;
        if (!Directory.Exists(path))
        {
            problems.Add(
                TypedPath.FindProblem("The member's folder", path)
                    ?? $"There is no folder '{path}'. '{LaunchCommands.Console} keys init' makes one for each organisation."
            );
            return null;
        }

        if (!System.IO.File.Exists(System.IO.Path.Combine(path, ConfigFolder.Cluster)))
        {
            problems.Add(
                $"{path} has no {ConfigFolder.Cluster}. A founder saves the founding document there once all have signed. A newcomer copies it from a member."
            );
            return null;
        }

        var file = Try(ConfigFolder.Cluster, ClusterFile.LoadOwn);
        var member = Try(ConfigFolder.Member, static path => MemberFile.Load(path))?.ToMember();
        var wanted = member is null ? null : file?.Current.Find(member.Name)?.IdentityKey;
        var identity = Try(ConfigFolder.IdentityKey, key => Credentials.Load(key, wanted));
        var clientKeys = Try(ConfigFolder.ClientKey, KeyFile.Load);
        Dictionary<string, string?> tokens = new()
        {
            [TokenKey] = Try(ConfigFolder.Token, LoadToken),
            [$"{HttpSection}:{nameof(HttpOptions.ApplicationToken)}"] = Try(ConfigFolder.ApplicationToken, LoadToken),
            [$"{HttpSection}:{nameof(HttpOptions.ClientToken)}"] = Try(ConfigFolder.ClientToken, LoadToken),
        };
        if (problems.Count > before)
            return null;
        if (
            wanted is null
            || wanted == identity!.Key.PublicKey
            || file!.ValuesOf(Setting.IdentityKeyOf(member!.Name)).Contains($"{member.IdentityKey}")
        )
            return new(path, file!, member!, identity!, clientKeys!, tokens);
        problems.Add(
            $"The keys in {path} are not those of {member!.Name} in its {ConfigFolder.Cluster}. That file is from another cluster."
        );
        return null;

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

    public void UseIdentityOf(ClusterConfiguration configuration)
    {
        if (configuration.Find(Member)?.IdentityKey is not { } wanted || wanted == Identity.PublicKey)
            return;
        // The old key and certificate are not disposed of, because open connections may still use them.
        _credentials = Credentials.Load(PathOf(ConfigFolder.IdentityKey), wanted);
    }

    public KeyPair? LoadIdentityOf(ClusterConfiguration configuration)
    {
        var (path, wanted) = (PathOf(ConfigFolder.IdentityKey), configuration.Find(Member)?.IdentityKey);
        return
            Array.Find([ConfigFolder.NextOf(path), path], candidate => KeyFile.PublicKeyIn(candidate) == wanted)
                is { } found
            ? KeyFile.Load(found)
            : null;
    }

    public IReadOnlyDictionary<string, string>? LoadNextProgram() => NextProgram.Load(Path);

    public string? TryUpdate(ClusterFile file) => file.TryUpdate(PathOf(ConfigFolder.Cluster));

    /// <summary>Resolves a path relative to the folder, because a silo can be started from anywhere.</summary>
    public string PathOf(string path) => System.IO.Path.GetFullPath(path, System.IO.Path.GetFullPath(Path));

    /// <summary>
    /// Adds the member's settings to the configuration. The member's defaults and the folder's settings override the
    /// program's JSON files, and the cluster file's agreed settings override all other sources.
    /// </summary>
    /// <param name="configuration">
    /// The configuration from the program's JSON files, the environment and the command line.
    /// </param>
    /// <param name="problems">Receives a sentence for each setting that contradicts the cluster file.</param>
    /// <param name="withUrls">
    /// False to ignore the folder's <c>Urls</c> setting, so that an application's own endpoints keep their addresses.
    /// </param>
    public void Configure(ConfigurationManager configuration, List<string> problems, bool withUrls = true)
    {
        var sources = ((IConfigurationBuilder)configuration).Sources;
        var own = StrictConfiguration.Load(PathOf(ConfigFolder.Settings));
        Urls = own[UrlsKey];
        var settings = new MemoryConfigurationSource
        {
            InitialData =
            [
                .. own.AsEnumerable()
                    .Where(setting => withUrls || !setting.Key.Equals(UrlsKey, StringComparison.OrdinalIgnoreCase)),
            ],
        };
        var defaults = new MemoryConfigurationSource
        {
            InitialData =
            [
                new(KeyOf(nameof(PbftOptions.JournalDirectory)), ConfigFolder.Journals),
                .. _tokens.Where(static token => token.Value is not null),
            ],
        };
        var place = 1 + sources.ToList().FindLastIndex(static source => source is JsonConfigurationSource);
        sources.Insert(place, defaults);
        sources.Insert(place + 1, settings);

        var values = AgreedParameters.ValuesOf(File.Current.Options);
        var authorityKey = KeyOf(nameof(PbftOptions.RoleAuthority));
        Dictionary<string, string?> shared = new(StringComparer.OrdinalIgnoreCase)
        {
            [KeyOf(nameof(PbftOptions.Replicas))] = Text(File.Current.Membership.Cluster.Replicas),
            [KeyOf(nameof(PbftOptions.Service))] = File.Current.Service,
            [authorityKey] = File.Current.RoleAuthority.ToString(),
        };
        for (var i = 0; i < values.Length; i++)
            shared.Add(KeyOf(AgreedParameters.Names[i]), Text(values[i]));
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
                if (!provider.TryGet(key, out var other) || other is "" || other == value)
                    continue;
                if (key == authorityKey && File.Current.RoleAuthority.Matches(other))
                    continue;
                problems.Add(
                    $"{key} ('{other}') must be the same for all replicas, and the cluster file has '{value}'. Remove this setting."
                );
            }
        }

        // A deployment's template leaves an unset variable empty. That is no choice, and must not hide a file's tokens.
        foreach (
            var (key, token) in _tokens.Where(token =>
                token.Value is not null && configuration[token.Key] is null or ""
            )
        )
            shared.Add(key, token);
        configuration.AddInMemoryCollection(shared);

        static string KeyOf(string name) => $"{PbftOptions.Section}:{name}";
        static string Text(int value) => value.ToString(CultureInfo.InvariantCulture);
    }

    /// <summary>Reads tokens of the HTTP API; null if the file does not exist.</summary>
    /// <remarks>An empty list of tokens becomes a comment, which admits nobody.</remarks>
    private static string? LoadToken(string path) =>
        !System.IO.File.Exists(path) ? null
        : SecretFile.ReadText(path).Trim() is { Length: > 0 } token ? token
        : System.IO.Path.GetFileName(path) != ConfigFolder.ApplicationToken ? "#"
        : throw new InvalidDataException($"{path} is empty. Delete it, or put a token there: openssl rand -hex 24");

    private sealed record Credentials(KeyPair Key, string? NotErased)
    {
        public X509Certificate2 Certificate { get; } = Key.Certificate; // made now, so that a failure is reported early

        /// <summary>
        /// Loads the identity key. A replacement key (the next key) waits in a second file, which is renamed once the
        /// cluster has adopted that key. If a read-only folder prevents the renaming, the key is loaded from the second
        /// file.
        /// </summary>
        public static Credentials Load(string path, PublicKey? wanted)
        {
            var next = ConfigFolder.NextOf(path);
            // If the current key is lost, the silo runs with the next key, so that it can confirm the configuration
            // change that installs that key.
            if (!System.IO.File.Exists(path) && KeyFile.PublicKeyIn(next) is { } waiting && waiting != wanted)
                return new(KeyFile.Load(next), NotErased: null);
            try
            {
                return new(KeyFile.LoadCurrent(path, wanted), NotErased: null);
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                if (wanted is null || KeyFile.PublicKeyIn(next) != wanted)
                    throw;
                return new(KeyFile.Load(next), failure.Message);
            }
        }
    }
}
