using System.Collections.Immutable;
using System.Globalization;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;

namespace OrleansPbft.ClientConsole.Keys;

/// <summary>The options of 'keys init', which are checked before anything is written.</summary>
internal sealed record FederationPlan
{
    /// <summary>The default port of the first silo's HTTP API.</summary>
    public const int DefaultHttpPort = 5080;

    /// <summary>The folder for all others.</summary>
    public required DirectoryInfo Folder { get; init; }

    /// <summary>The address of each replica.</summary>
    public required ImmutableArray<ReplicaAddress> Addresses { get; init; }

    /// <summary>The port of the first silo's HTTP API, on loopback. The other silos get the next ports.</summary>
    public required int HttpPort { get; init; }

    public required string Service { get; init; }

    public required AccessMode Access { get; init; }

    /// <summary>The cluster's parameters.</summary>
    public required ProtocolOptions Options { get; init; }

    /// <summary>How long the certificates are valid.</summary>
    public required TimeSpan ValidFor { get; init; }

    /// <summary>The name of the first client.</summary>
    public required string Client { get; init; }

    /// <summary>The clients that alone may give clients names and roles.</summary>
    public required ImmutableArray<ClientId> RoleAuthority { get; init; }

    /// <summary>Reads the values of --role-authority.</summary>
    /// <exception cref="UsageException">A value is empty, or is not a list of client ids.</exception>
    public static ImmutableArray<ClientId> RoleAuthorityOf(string[] values)
    {
        // An unset shell variable must not found a cluster in which nobody can ever have a role.
        if (values.Any(string.IsNullOrWhiteSpace))
            throw new UsageException("--role-authority is empty. Give a client id, or leave the option out.");
        return RoleAuthorityList.TryParse(string.Join(',', values), out var ids, out var problem)
            ? ids
            : throw new UsageException($"--role-authority: {problem}");
    }

    /// <summary>
    /// Reads the addresses of the replicas. If none are given, all replicas are on one host, from a port upwards.
    /// </summary>
    /// <exception cref="UsageException">The number of replicas or an address is not possible.</exception>
    public static ImmutableArray<ReplicaAddress> AddressesOf(int replicas, string[] addresses, string host, int port)
    {
        if (replicas is not (1 or (>= 4 and <= ClusterSize.MaxReplicas)))
        {
            throw new UsageException(
                $"A cluster has 4 to {ClusterSize.MaxReplicas} replicas, or 1 for development, but not {replicas}."
            );
        }

        if (addresses.Length > 0 && addresses.Length != replicas)
        {
            throw new UsageException(
                $"Give --address once for each of the {replicas} replicas, in the order of their ids, or not at all. It was given {addresses.Length} times."
            );
        }

        if (addresses.Length == 0)
            addresses =
            [
                .. Enumerable
                    .Range(port, replicas)
                    .Select(p => $"{(host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host)}:{p}"),
            ];
        return
        [
            .. addresses.Select(static address =>
                ReplicaAddress.TryParse(address, out var read)
                    ? read
                    : throw new UsageException(
                        $"'{address}' is not the address of a replica. Write it as example.org:7000."
                    )
            ),
        ];
    }

    /// <summary>Makes the cluster's parameters from the defaults and the given settings.</summary>
    /// <param name="replicas">n.</param>
    /// <param name="settings">Settings such as <c>LogWindow=512</c>.</param>
    /// <param name="authentication">The mode of authentication.</param>
    /// <exception cref="UsageException">There is no such parameter, or they contradict each other.</exception>
    public static ProtocolOptions OptionsOf(int replicas, string[] settings, AuthenticationMode authentication)
    {
        var cluster = new ClusterSize(replicas);
        int[] values = [.. ClusterParameters.ValuesOf(new() { Cluster = cluster })];
        foreach (var setting in settings)
        {
            var words = setting.Split('=');
            var place = ClusterParameters.Names.IndexOf(words[0]);
            if (
                words.Length != 2
                || place < 0
                || !int.TryParse(words[1], NumberStyles.None, CultureInfo.InvariantCulture, out values[place])
            )
            {
                throw new UsageException(
                    $"'{setting}' is not an option of a cluster. Write --option LogWindow=512. The options are {string.Join(", ", ClusterParameters.Names)}."
                );
            }
        }

        var options = ClusterParameters.OptionsOf(cluster, values, authentication);
        return options.Problems() is { Count: > 0 } problems
            ? throw new UsageException(string.Join(' ', problems))
            : options;
    }
}
