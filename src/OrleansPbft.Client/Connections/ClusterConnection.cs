using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft;

/// <summary>
/// A connection to one cluster. Any number of clients can share it. It follows changes of the members by itself.
/// Thread-safe.
/// </summary>
public sealed class ClusterConnection : IAsyncDisposable
{
    private readonly EpochFollower _follower;
    private readonly TimeProvider? _time;
    private readonly PublicKey? _provenKey; // the key that the TLS certificates prove to the replicas of a federation

    /// <summary>
    /// Prepares a connection to a cluster that is known already. It connects when the first request is sent.
    /// </summary>
    /// <param name="endpoint">The address of one of its silos, such as http://127.0.0.1:5080.</param>
    /// <param name="cluster">The cluster that must answer there.</param>
    /// <param name="options">How the connection behaves.</param>
    public ClusterConnection(Uri endpoint, ClusterInfo cluster, WebSocketTransportOptions? options = null)
        : this(endpoint, cluster, options, verifier: null) { }

    /// <summary>The same with a verifier of signatures, which several connections of a process can share.</summary>
    internal ClusterConnection(
        Uri endpoint,
        ClusterInfo cluster,
        WebSocketTransportOptions? options,
        SignatureVerifier? verifier,
        TimeProvider? time = null
    )
    {
        Endpoint = endpoint;
        _time = time;
        _follower = new(
            cluster,
            (follower, epoch) => new WebSocketClientTransport(endpoint, epoch, options, time) { Follower = follower },
            verifier ?? new(new()),
            time
        )
        {
            Sources = [.. (options?.OtherSilos ?? []).Prepend(endpoint).Select(EpochSources.OfSilo)],
        };
    }

    /// <summary>
    /// Prepares connections to every replica of a federation, none of which is trusted alone. It connects when the
    /// first request is sent.
    /// </summary>
    /// <param name="file">The keys and addresses of the replicas. It must come from a source that you trust.</param>
    /// <param name="keyPair">
    /// The key of the client. The replicas send replies to this client only. Not disposed with the connection.
    /// </param>
    /// <param name="path">Where the file is kept up to date; null for nowhere.</param>
    internal ClusterConnection(
        ClusterFile file,
        KeyPair keyPair,
        WebSocketTransportOptions? options = null,
        SignatureVerifier? verifier = null,
        TimeProvider? time = null,
        string? path = null
    )
    {
        ArgumentNullException.ThrowIfNull(file);
        ArgumentNullException.ThrowIfNull(keyPair);
        _provenKey = keyPair.PublicKey;
        _time = time;
        _follower = new(
            new(file),
            (follower, epoch) =>
                new FederationTransport(follower, epoch, keyPair, options ?? new(), time ?? TimeProvider.System),
            verifier ?? new(new()),
            time
        )
        {
            // If the folder is read-only, each start follows again.
            OnFollowed = path is null ? null : epoch => epoch.History!.TryUpdate(path),
        };
    }

    /// <summary>The silo's address; null for a federation.</summary>
    public Uri? Endpoint { get; }

    /// <summary>The cluster, in the newest epoch that this connection knows.</summary>
    public ClusterInfo Cluster => _follower.Current.Cluster;

    internal EpochFollower Follower => _follower;

    /// <summary>The transport that the clients share.</summary>
    internal IClientTransport Transport => _follower.Current.Transport;

    /// <summary>Asks a silo which cluster it serves, and prepares a connection to that cluster.</summary>
    /// <exception cref="PbftConnectionException">
    /// Nobody answers there, or the answer does not describe a cluster.
    /// </exception>
    public static async Task<ClusterConnection> ConnectAsync(
        Uri endpoint,
        WebSocketTransportOptions? options = null,
        CancellationToken cancellationToken = default
    ) => new(endpoint, await ClusterInfo.FetchAsync(endpoint, cancellationToken), options);

    /// <summary>Makes a client. The caller disposes the client and its key.</summary>
    /// <exception cref="ArgumentException">The connection is to a federation and was made with another key.</exception>
    public PbftClient CreateClient(KeyPair keyPair, PbftClientOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(keyPair);
        if (_provenKey is { } proven && keyPair.PublicKey != proven)
        {
            throw new ArgumentException(
                "This connection was made with another key, and gets the replies to that client only. Make a connection for each key.",
                nameof(keyPair)
            );
        }

        return new(_follower, keyPair, options, _time);
    }

    /// <summary>Closes the connection. Requests that are not answered yet fail.</summary>
    public ValueTask DisposeAsync() => _follower.DisposeAsync();
}
