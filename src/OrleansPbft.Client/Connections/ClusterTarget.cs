using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>
/// Says how to reach a cluster: through silos that each give access to all replicas, or through a client folder that
/// lists the replicas of a federation. That folder has the client's key and the cluster file.
/// </summary>
internal sealed record ClusterTarget
{
    private ClusterTarget() { }

    /// <summary>The address of the first silo; null for a federation.</summary>
    public Uri? Endpoint => Silos is [var first, ..] ? first : null;

    /// <summary>
    /// The addresses of silos that are one Orleans cluster. If one does not answer, the next one is asked.
    /// </summary>
    private Uri[] Silos { get; init; } = [];

    /// <summary>The client folder of a federation. Null if the target is given by silo addresses.</summary>
    public string? Folder { get; private init; }

    /// <summary>The client's key file, which is created if it is missing; null for the default key.</summary>
    public string? KeyPath { get; init; }

    /// <summary>Called with the path after a missing key file was created, which may be due to a typing error.</summary>
    public Action<string>? OnKeyCreated { get; init; }

    public string ClusterPath => Path.Combine(Folder!, ConfigFolder.Cluster);

    /// <summary>A short display name: the silo's host and port, or the folder.</summary>
    public string Name => Endpoint?.Authority ?? Folder!;

    public static ClusterTarget Silo(params Uri[] silos) => new() { Silos = silos };

    public static ClusterTarget Federation(string folder) => new() { Folder = folder };

    /// <summary>Returns the target that the options name; null if they have neither an endpoint nor a folder.</summary>
    /// <exception cref="ArgumentException">The endpoint or the folder is invalid.</exception>
    public static ClusterTarget? Of(PbftClientOptions options)
    {
        if (options.Folder is not { } folder)
            return options.Endpoint is { } silos ? Silo([.. silos.Split(',').Select(ParseSilo)]) : null;
        var target = Federation(folder);
        return File.Exists(target.ClusterPath)
            ? target
            : throw new ArgumentException(DescribeMissing(target.ClusterPath), nameof(options));

        static Uri ParseSilo(string address) =>
            Uri.TryCreate(address.Trim(), UriKind.Absolute, out var uri) && uri.Scheme is "http" or "https"
                ? uri
                : throw new ArgumentException(
                    $"The Endpoint '{address}' is no address such as http://127.0.0.1:5080. For a client folder, set Folder instead.",
                    nameof(options)
                );
    }

    /// <summary>
    /// Compares the silos, the folder and the key file. The interactive console keeps its connection as long as
    /// consecutive commands have equal targets.
    /// </summary>
    public bool Equals(ClusterTarget? other) =>
        other is not null && Folder == other.Folder && KeyPath == other.KeyPath && Silos.SequenceEqual(other.Silos);

    public override int GetHashCode() => HashCode.Combine(Folder, Endpoint);

    /// <summary>Describes the cluster, from the silo's answer or from the file in the folder.</summary>
    public async Task<ClusterInfo> DescribeAsync(CancellationToken cancellationToken)
    {
        if (Endpoint is not null)
            return await AskAnyAsync(ClusterInfo.FetchAsync, cancellationToken);
        return new(LoadFile());
    }

    /// <summary>
    /// Updates a federation's cluster file with the newer epochs that any of its silos can prove. The certificates are
    /// verified, so one reachable silo is enough.
    /// </summary>
    public async Task<ClusterFile> FetchHistoryAsync(CancellationToken cancellationToken)
    {
        using var keys = CreateKeys();
        return await FollowAsync(LoadFile(), keys, cancellationToken);
    }

    /// <summary>
    /// Loads the client's key from <see cref="KeyPath"/>, or else from the folder. Without either, creates a new key.
    /// </summary>
    /// <exception cref="System.Security.Cryptography.CryptographicException">
    /// The key file can be read by others, or has no key.
    /// </exception>
    public KeyPair CreateKeys()
    {
        if (KeyPath is null)
            return Folder is null
                ? KeyPair.Create()
                : KeyFile.Load(Existing(Path.Combine(Folder, ConfigFolder.ClientKey)));
        var isNew = !File.Exists(KeyPath);
        var keys = KeyFile.LoadOrCreate(KeyPath);
        if (isNew)
            OnKeyCreated?.Invoke(KeyPath);
        return keys;
    }

    /// <summary>Makes a connection for clients with this key.</summary>
    /// <param name="keys">The result of <see cref="CreateKeys"/>. Only a federation needs it.</param>
    public ClusterConnection Connect(
        ClusterInfo cluster,
        KeyPair? keys,
        SignatureVerifier? verifier = null,
        WebSocketTransportOptions? transport = null
    ) =>
        Endpoint is not null
            ? new(Endpoint, cluster, (transport ?? new()) with { OtherSilos = Silos[1..] }, verifier)
            : new(cluster.History ?? LoadFile(), keys!, transport, verifier, path: ClusterPath);

    /// <summary>Asks one silo after another, until one answers.</summary>
    public async Task<T> AskAnyAsync<T>(Func<Uri, CancellationToken, Task<T>> ask, CancellationToken cancellationToken)
    {
        foreach (var silo in Silos[..^1])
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

        return await ask(Silos[^1], cancellationToken);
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

    private static string Existing(string path) =>
        File.Exists(path) ? path : throw new FileNotFoundException(DescribeMissing(path), path);

    private static string DescribeMissing(string path) =>
        $"The folder {Path.GetDirectoryName(Path.GetFullPath(path))} has no {Path.GetFileName(path)}. "
        + "Name the folder of a client or a member, such as cluster/client. "
        + $"'{LaunchCommands.Console} keys client' makes a client's folder.";
}
