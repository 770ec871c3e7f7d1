using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;
using OrleansPbft.Core;

namespace OrleansPbft.Cryptography;

/// <summary>
/// Describes a federation: the replicas' keys and addresses, the service, and the options that all must share. It is a
/// public JSON file that the organisations exchange.
/// </summary>
/// <remarks>
/// The cluster's id is computed from the keys, the services, the options, the first clients and the role authority. So
/// a file in which one of these was changed is refused, and replicas whose files differ in them belong to different
/// clusters. Addresses are not part of the id. They may change, and changing them lets nobody pass for a replica. The
/// file has no fingerprints of certificates: each replica makes its certificate with its own key, which is in the file
/// (ADR 0010).
/// </remarks>
internal sealed class ClusterFile
{
    private const int Version = 1;
    private const int MaxServiceLength = 256;
    private const int MaxFileBytes = 1 << 20;

    /// <summary>Describes a federation without a role authority.</summary>
    public ClusterFile(
        ImmutableArray<PublicKey> keys,
        ImmutableArray<ReplicaAddress> addresses,
        string service,
        ProtocolOptions options,
        params ImmutableArray<ListedClient> clients
    )
        : this(keys, addresses, service, options, clients, roleAuthority: []) { }

    /// <summary>Describes a federation.</summary>
    /// <param name="keys">The public key of each replica, in the order of their ids.</param>
    /// <param name="addresses">Where each replica listens, in the same order.</param>
    /// <param name="service">The name of the replicated service.</param>
    /// <param name="options">
    /// Only the cluster's parameters are used (<see cref="ClusterParameters"/>). The rest is ignored.
    /// </param>
    /// <param name="clients">
    /// The clients that may use the cluster from the start, and may allow others. None if all are served.
    /// </param>
    /// <param name="roleAuthority">The clients that alone may give clients names and roles.</param>
    /// <exception cref="ArgumentException">This does not describe a cluster. The message says why.</exception>
    public ClusterFile(
        ImmutableArray<PublicKey> keys,
        ImmutableArray<ReplicaAddress> addresses,
        string service,
        ProtocolOptions options,
        ImmutableArray<ListedClient> clients,
        ImmutableArray<ClientId> roleAuthority
    )
    {
        ArgumentNullException.ThrowIfNull(options);
        if (FindProblem(keys.AsSpan(), addresses.AsSpan(), service, options) is { } problem)
            throw new ArgumentException(problem, nameof(keys));
        Options = ClusterParameters.OptionsOf(
            new(keys.Length),
            ClusterParameters.ValuesOf(options).AsSpan(),
            options.Authentication
        );
        Membership = new(keys, ClusterParameters.DigestOf(service, Options, clients.AsSpan(), roleAuthority.AsSpan()));
        Addresses = addresses;
        Service = service;
        Clients = clients;
        RoleAuthority = roleAuthority;
    }

    /// <summary>The replicas' keys, and the cluster's id.</summary>
    public Membership Membership { get; }

    /// <summary>Where each replica listens, in the order of their ids.</summary>
    public ImmutableArray<ReplicaAddress> Addresses { get; }

    /// <summary>The names of the application's services, with commas.</summary>
    public string Service { get; }

    /// <summary>The names of all services, with the list of clients if there is one.</summary>
    public string AllServices => IClientList.AddTo(Service, isListed: !Clients.IsEmpty);

    /// <summary>
    /// n and the cluster's parameters. All other options have their defaults, which mean nothing here.
    /// </summary>
    public ProtocolOptions Options { get; }

    /// <summary>Which clients are served.</summary>
    public AccessMode Access => Clients.IsEmpty ? AccessMode.Open : AccessMode.Listed;

    /// <summary>
    /// The clients that may use the cluster from the start, and may allow others. None if all are served.
    /// </summary>
    public ImmutableArray<ListedClient> Clients { get; }

    /// <summary>The clients that alone may give clients names and roles. Empty if nobody can have roles.</summary>
    public ImmutableArray<ClientId> RoleAuthority { get; }

    /// <summary>Writes the text of the file.</summary>
    public string ToJson()
    {
        var values = ClusterParameters.ValuesOf(Options);
        var content = new ClusterFileContent
        {
            Version = Version,
            Id = Membership.Id.ToString(),
            Service = Service,
            Access = Access.ToString(),
            Clients = Clients.IsEmpty ? null : [.. Clients.Select(static client => client.ToString())],
            RoleAuthority = RoleAuthority.IsEmpty ? null : [.. RoleAuthority.Select(static id => id.ToString())],
            Authentication = Options.Authentication.ToString(),
            Options = ClusterParameters
                .Names.Select((name, i) => KeyValuePair.Create(name, values[i]))
                .ToDictionary(StringComparer.Ordinal),
            Replicas =
            [
                .. Membership.Replicas.Select(
                    (key, id) =>
                        new ClusterFileReplica
                        {
                            Id = id,
                            Address = Addresses[id].ToString(),
                            PublicKey = key.ToString(),
                        }
                ),
            ],
        };
        return JsonSerializer.Serialize(content, ClusterFileJson.Default.ClusterFileContent) + "\n";
    }

    /// <summary>Reads a file that <see cref="ToJson"/> wrote.</summary>
    /// <exception cref="InvalidDataException">The file is not valid. The message names it and says why.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static ClusterFile Load(string path)
    {
        using var stream = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read);
        if (stream.Length > MaxFileBytes)
            throw new InvalidDataException($"The file {path} is too long to be a cluster file.");
        using var reader = new StreamReader(stream);
        return TryParse(reader.ReadToEnd(), out var file, out var problem)
            ? file
            : throw new InvalidDataException($"{path}: {problem}");
    }

    /// <summary>
    /// Reads the text that <see cref="ToJson"/> writes. If it is not valid, returns false and a sentence that says why.
    /// </summary>
    public static bool TryParse(
        string json,
        [NotNullWhen(true)] out ClusterFile? file,
        [NotNullWhen(false)] out string? problem
    )
    {
        file = null;
        ClusterFileContent? content;
        try
        {
            content = JsonSerializer.Deserialize(json, ClusterFileJson.Default.ClusterFileContent);
        }
        catch (JsonException e)
        {
            problem = $"The cluster file is not valid: {e.Message}";
            return false;
        }

        if (content is null)
        {
            problem = "The cluster file is empty.";
            return false;
        }

        problem = Read(content, out file);
        return problem is null;
    }

    private static string? Read(ClusterFileContent content, out ClusterFile? file)
    {
        file = null;
        if (content.Version != Version)
            return $"The cluster file has version {content.Version}; this program reads version {Version}.";
        var n = content.Replicas.Length;
        var keys = new PublicKey[n];
        var addresses = new ReplicaAddress[n];
        for (var i = 0; i < n; i++)
        {
            var replica = content.Replicas[i];
            if (replica is null || replica.Id != i)
                return $"The replicas must be listed in the order of their ids: place {i} is not replica {i}.";
            if (!PublicKey.TryParse(replica.PublicKey, out keys[i]))
                return $"The key of replica {i} is not 128 hexadecimal digits.";
            if (!ReplicaAddress.TryParse(replica.Address, out addresses[i]))
                return $"The address of replica {i} ('{replica.Address}') must be host:port, e.g. example.org:7000.";
        }

        if (!Enum.TryParse<AccessMode>(content.Access, ignoreCase: true, out var access) || !Enum.IsDefined(access))
        {
            return $"The access mode ('{content.Access}') must be one of {string.Join(", ", Enum.GetNames<AccessMode>())}.";
        }

        var mode = content.Authentication ?? nameof(AuthenticationMode.Signatures);
        if (
            !Enum.TryParse<AuthenticationMode>(mode, ignoreCase: true, out var authentication)
            || !Enum.IsDefined(authentication)
        )
        {
            return $"The mode of authentication ('{content.Authentication}') must be one of {string.Join(", ", Enum.GetNames<AuthenticationMode>())}.";
        }

        if (!ClientList.TryParse(string.Join('\n', content.Clients ?? []), out var clients, out var wrongClient))
            return $"The clients in the cluster file: {wrongClient}";
        if (clients.IsEmpty != (access == AccessMode.Open))
        {
            return access == AccessMode.Open
                ? "The cluster file lists clients, but its access mode is Open."
                : "The cluster file lists no clients, but its access mode is Listed. It is from an older version, which had them in clients.txt. "
                    + "Make a new federation with 'keys init'.";
        }

        if (
            !RoleAuthorityList.TryParse(
                string.Join(',', content.RoleAuthority ?? []),
                out var authority,
                out var wrongId
            )
        )
            return $"The role authority in the cluster file: {wrongId}";

        var values = new int[ClusterParameters.Names.Length];
        foreach (var name in content.Options.Keys)
        {
            if (!ClusterParameters.Names.Contains(name))
                return $"'{name}' is not an option of a cluster file. The options are {string.Join(", ", ClusterParameters.Names)}.";
        }

        for (var i = 0; i < values.Length; i++)
        {
            if (!content.Options.TryGetValue(ClusterParameters.Names[i], out values[i]))
                return $"The option {ClusterParameters.Names[i]} is missing in the cluster file.";
        }

        if (Membership.FindProblem(keys) is { } wrongKeys)
            return wrongKeys;
        var options = ClusterParameters.OptionsOf(new(n), values, authentication);
        if (FindProblem(keys, addresses, content.Service, options) is { } problem)
            return problem;
        var read = new ClusterFile([.. keys], [.. addresses], content.Service, options, clients, authority);
        if (read.Membership.Id.ToString() != content.Id)
        {
            return $"The cluster file says it describes the cluster {content.Id}, but its keys, service, options, clients, role authority and mode of authentication are those of {read.Membership.Id}.";
        }

        file = read;
        return null;
    }

    private static string? FindProblem(
        ReadOnlySpan<PublicKey> keys,
        ReadOnlySpan<ReplicaAddress> addresses,
        string service,
        ProtocolOptions options
    )
    {
        if (Membership.FindProblem(keys) is { } problem)
            return problem;
        if (addresses.Length != keys.Length)
            return $"There are {keys.Length} keys, but {addresses.Length} addresses.";
        for (var i = 0; i < addresses.Length; i++)
        {
            if (addresses[..i].Contains(addresses[i]))
                return $"Replica {i} has the same address as another ({addresses[i]}).";
        }

        if (service.Length is 0 or > MaxServiceLength || service.Any(char.IsControl))
            return $"The service's name must have 1 to {MaxServiceLength} characters.";
        return options.Problems() is { Count: > 0 } problems ? string.Join(' ', problems) : null;
    }
}

/// <summary>The JSON object of a cluster file.</summary>
internal sealed class ClusterFileContent
{
    public required int Version { get; init; }

    public required string Id { get; init; }

    public required string Service { get; init; }

    public required string Access { get; init; }

    public string[]? Clients { get; init; }

    /// <summary>Left out if there is none, so that older programs can read the file.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string[]? RoleAuthority { get; init; }

    /// <summary>Null in old files, which means Signatures.</summary>
    public string? Authentication { get; init; }

    public required Dictionary<string, int> Options { get; init; }

    public required ClusterFileReplica[] Replicas { get; init; }
}

internal sealed class ClusterFileReplica
{
    public required int Id { get; init; }

    public required string Address { get; init; }

    public required string PublicKey { get; init; }
}

[JsonSourceGenerationOptions(
    WriteIndented = true,
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    AllowDuplicateProperties = false
)]
[JsonSerializable(typeof(ClusterFileContent))]
internal sealed partial class ClusterFileJson : JsonSerializerContext;
