using OrleansPbft.Security;

namespace OrleansPbft.Client;

/// <summary>Reaches the replicas through the gateway grains of an Orleans cluster.</summary>
internal interface IClusterGateway
{
    /// <summary>Asks a silo which cluster it serves.</summary>
    /// <param name="host">The services of the client's host; null if it has none.</param>
    Task<ClusterInfo> DescribeAsync(IServiceProvider? host, CancellationToken cancellationToken);

    EpochFollower Connect(ClusterInfo cluster, ClientSetup setup, IServiceProvider? host);
}

/// <summary>A checked copy of a client's options, with the loaded key. Every client of an application begins here.</summary>
internal sealed class ClientSetup : IDisposable
{
    /// <exception cref="ArgumentException">The options are invalid. No file has been created.</exception>
    public ClientSetup(PbftClientOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        if (options.Problems() is { Count: > 0 } problems)
            throw new ArgumentException(string.Join(' ', problems), nameof(options));
        Options = options with { Transport = options.Transport with { } };
        Target = ClusterTarget.Of(Options);
        if (Target is null && Options.Gateway is null)
            throw new ArgumentException(
                "Say where the cluster is: set PbftClientOptions.Endpoint or Folder, or call UseOrleans.",
                nameof(options)
            );
        Key = Options.Key
            ?? (Options.KeyFile is { } path ? KeyFile.LoadOrCreate(path) : Target?.CreateKeys() ?? KeyPair.Create());
    }

    public PbftClientOptions Options { get; }

    /// <summary>Null for a client that has only a <see cref="PbftClientOptions.Gateway"/>.</summary>
    public ClusterTarget? Target { get; }

    public KeyPair Key { get; }

    /// <summary>The file that has the key; null if the key is only in memory.</summary>
    public string? KeyPath =>
        Options is { Key: null, KeyFile: null, Folder: { } folder }
            ? Path.Combine(folder, ConfigFolder.ClientKey)
            : Options.KeyFile;

    /// <summary>The cluster that the options or the folder describe; null if a silo must be asked.</summary>
    public ClusterInfo? Cluster => field ??= Target is { Folder: not null } ? new(Target.LoadFile()) : Options.Cluster;

    /// <summary>Saves a new epoch in the folder. If that fails, the next run fetches and verifies it again.</summary>
    public void OnFollowed(ClusterInfo epoch)
    {
        if (Target is { Folder: not null })
            epoch.History?.TryUpdate(Target.ClusterPath);
    }

    /// <inheritdoc cref="IClusterGateway.DescribeAsync"/>
    public Task<ClusterInfo> AskSiloAsync(IServiceProvider? host, CancellationToken cancellationToken) =>
        Options.Gateway?.DescribeAsync(host, cancellationToken) ?? Target!.DescribeAsync(cancellationToken);

    /// <summary>Prepares a connection, which opens with its first request.</summary>
    public EpochFollower Connect(ClusterInfo cluster, IServiceProvider? host) =>
        Options.Gateway?.Connect(cluster, this, host)
        ?? Target!.Connect(cluster, Key, transport: Options.Transport).Follower;

    public void Dispose()
    {
        if (Options.Key is null)
            Key.Dispose();
    }
}
