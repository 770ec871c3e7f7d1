namespace OrleansPbft.Client;

/// <summary>Reaches the replicas through the gateway grains of an Orleans cluster.</summary>
internal interface IClusterGateway
{
    /// <summary>Asks a silo which cluster it serves.</summary>
    Task<ClusterInfo> DescribeAsync(ClusterTarget target, CancellationToken cancellationToken);

    EpochFollower Connect(ClusterInfo cluster, ClusterTarget target);
}

/// <summary>
/// Resolves a client's options to a cluster and a signing key. Every connection of an application or the console begins
/// here. A client connects to silos that forward to all replicas, or through Orleans, or directly to each replica of a
/// federation.
/// </summary>
/// <remarks>
/// Addresses and folders are separate options, or a mistyped folder would be reported as an invalid address. A host
/// does not bind <c>Pbft:Client</c> by default, because the console reads that section too, and an endpoint there would
/// conflict with a folder that is set in code.
/// </remarks>
internal sealed class ClusterTarget(PbftClientOptions options) : IDisposable
{
    private readonly Uri[] _silos = [.. options.Endpoints.Select(RequireHttp)];
    private KeyPair? _ownKey;

    public PbftClientOptions Options => options;

    /// <summary>The services of the client's host; null if it has none.</summary>
    public IServiceProvider? Host { get; private init; }

    /// <summary>The address of the first silo; null if the options name none.</summary>
    public Uri? Endpoint => _silos.FirstOrDefault();

    public string? Folder => options.Folder;

    public KeyPair Key => options.Key ?? _ownKey ?? throw new InvalidOperationException("No key was loaded.");

    /// <summary>The file that has the key; null if the key is only in memory.</summary>
    public string? KeyPath =>
        options is { Key: null, KeyFile: null, Folder: { } folder }
            ? Path.Combine(folder, ConfigFolder.ClientKey)
            : options.KeyFile;

    /// <summary>The cluster that the options or the folder describe; null if a silo must be asked.</summary>
    public ClusterInfo? Cluster => field ??= Folder is null ? options.Cluster : new(LoadFile());

    /// <summary>A short display name: the silo's host and port, or the folder.</summary>
    public string Name => Endpoint?.Authority ?? Folder ?? "The silo";

    private string ClusterPath => Path.Combine(Folder!, ConfigFolder.Cluster);

    public static ClusterTarget Silo(Uri silo) => new(new() { Endpoints = [silo], Token = SiloHttp.Token });

    /// <summary>Checks and copies an application's options, and loads its key. Only such a target needs disposal.</summary>
    /// <exception cref="ArgumentException">The options are invalid.</exception>
    public static ClusterTarget Load(PbftClientOptions options, IServiceProvider? host = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        if (options.Problems() is { Count: > 0 } problems)
            throw new ArgumentException(string.Join(' ', problems), nameof(options));
        if (options is { Endpoints: [], Folder: null, Gateway: null })
            throw new ArgumentException(
                "Say where the cluster is: set PbftClientOptions.Endpoints or Folder, or call UseOrleans.",
                nameof(options)
            );
        if (options is { Key: null, KeyFile: null, Folder: null })
            options = options with { CallIds = InventedKeyGuard.Instance };
        var target = new ClusterTarget(options with { Transport = options.Transport with { } }) { Host = host };
        if (target.Folder is not null && !File.Exists(target.ClusterPath))
            throw new ArgumentException(DescribeMissing(target.ClusterPath), nameof(options));
        target._ownKey = options.Key is null ? target.CreateKeys() : null;
        return target;
    }

    /// <summary>Compares the options, and their lists of endpoints by content.</summary>
    public bool HasSameOptions(ClusterTarget other) =>
        _silos.SequenceEqual(other._silos) && options with { Endpoints = other.Options.Endpoints } == other.Options;

    /// <summary>Gets <see cref="Cluster"/>, or else asks a silo.</summary>
    public async Task<ClusterInfo> DescribeAsync(CancellationToken cancellationToken) =>
        Cluster ?? await AskSiloAsync(cancellationToken);

    /// <summary>Asks a silo which cluster it serves. That silo is trusted to name the replicas' keys.</summary>
    /// <exception cref="PbftConnectionException">No silo answers, or the answer describes no cluster.</exception>
    public Task<ClusterInfo> AskSiloAsync(CancellationToken cancellationToken) =>
        options.Gateway?.DescribeAsync(this, cancellationToken)
        ?? AskAnyAsync(ClusterInfo.FetchAsync, cancellationToken);

    /// <summary>
    /// Updates a federation's cluster file with the newer epochs that any of its silos can prove. The certificates are
    /// verified, so one reachable silo is enough.
    /// </summary>
    public async Task<ClusterFile> FetchHistoryAsync(CancellationToken cancellationToken)
    {
        using var keys = CreateKeys();
        return await FollowAsync(LoadFile(), keys, cancellationToken);
    }

    /// <summary>Loads the key at <see cref="KeyPath"/>, or makes one in memory if no file is named. The caller disposes of it.</summary>
    /// <exception cref="System.Security.Cryptography.CryptographicException">
    /// The key file can be read by others, or has no key.
    /// </exception>
    /// <exception cref="FileNotFoundException">The key file is missing.</exception>
    public KeyPair CreateKeys() =>
        options.KeyFile is { } path ? KeyFile.LoadClient(path)
        : KeyPath is null ? KeyPair.Create()
        : KeyFile.Load(Existing(KeyPath));

    /// <summary>Prepares a connection to the cluster that <see cref="DescribeAsync"/> finds.</summary>
    public async Task<EpochFollower> ConnectAsync(CancellationToken cancellationToken = default) =>
        Connect(await DescribeAsync(cancellationToken));

    /// <summary>Prepares a connection, which opens with its first request.</summary>
    /// <param name="keys">The key that a federation's replicas answer; null for <see cref="Key"/>.</param>
    /// <param name="verifier">Several connections of a process can share it.</param>
    public EpochFollower Connect(
        ClusterInfo cluster,
        KeyPair? keys = null,
        SignatureVerifier? verifier = null,
        TimeProvider? time = null
    )
    {
        if (options.Gateway is { } gateway)
            return gateway.Connect(cluster, this);
        if (Endpoint is not { } first)
            return FederationTransport.Connect(
                cluster.History ?? LoadFile(),
                keys ?? Key,
                options.Transport,
                verifier,
                time,
                SaveEpoch
            );
        var transport = options.Transport with { OtherSilos = _silos[1..], Token = options.Token };
        return new(
            cluster,
            (follower, epoch) => new WebSocketClientTransport(first, epoch, transport, time) { Follower = follower },
            verifier ?? new(new()),
            time
        );
    }

    /// <summary>Saves a new epoch in the folder. If that fails, the next run fetches and verifies it again.</summary>
    public void SaveEpoch(ClusterInfo epoch)
    {
        if (Folder is not null)
            epoch.History?.TryUpdate(ClusterPath);
    }

    /// <summary>Asks one silo after another, until one answers.</summary>
    public async Task<T> AskAnyAsync<T>(Func<Uri, CancellationToken, Task<T>> ask, CancellationToken cancellationToken)
    {
        foreach (var silo in _silos[..^1])
        {
            try
            {
                return await ask(silo, cancellationToken);
            }
            catch (PbftConnectionException)
            {
                // Try the next silo. If all silos fail, the caller gets the exception of the last silo.
            }
        }

        return await ask(_silos[^1], cancellationToken);
    }

    /// <summary>
    /// Adds the newer epochs that any silo of the federation can prove to the cluster file, and saves the file in the
    /// folder.
    /// </summary>
    public async Task<ClusterFile> FollowAsync(ClusterFile file, KeyPair? keys, CancellationToken cancellationToken)
    {
        var newest = await EpochSources.FollowMembersAsync(file, keys, cancellationToken);
        if (newest != file)
            newest.TryUpdate(ClusterPath); // if saving fails, the next run fetches these epochs again
        return newest;
    }

    public ClusterFile LoadFile() => ClusterFile.LoadOwn(Existing(ClusterPath));

    public void Dispose() => _ownKey?.Dispose();

    private static Uri RequireHttp(Uri address) =>
        address is { IsAbsoluteUri: true, Scheme: "http" or "https" }
            ? address
            : throw new ArgumentException(
                $"The endpoint '{address}' is not an HTTP address such as http://127.0.0.1:5080. For a client folder, set Folder instead."
            );

    private static string Existing(string path) =>
        File.Exists(path) ? path : throw new FileNotFoundException(DescribeMissing(path), path);

    private static string DescribeMissing(string path) =>
        $"The folder {Path.GetDirectoryName(Path.GetFullPath(path))} has no {Path.GetFileName(path)}. "
        + "Name the folder of a client or a member, such as cluster/client. "
        + $"'{LaunchCommands.Console} keys client' creates a client's folder.";
}
