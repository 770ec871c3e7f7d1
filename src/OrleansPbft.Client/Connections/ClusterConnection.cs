using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft;

/// <summary>
/// A connection to one cluster, which any number of clients can share. It goes either to one silo that relays to all
/// replicas or, in a federation, to every replica. The connection follows membership changes automatically.
/// Thread-safe.
/// </summary>
internal sealed class ClusterConnection : IAsyncDisposable
{
    private readonly EpochFollower _follower;
    private readonly TimeProvider? _time;
    private readonly PublicKey? _provenKey; // the client key in the TLS certificate; null outside a federation

    /// <summary>
    /// Creates a connection to a cluster whose keys you already have. The socket opens with the first request.
    /// </summary>
    /// <param name="endpoint">The address of one of the cluster's silos, such as http://127.0.0.1:5080.</param>
    /// <param name="cluster">The expected cluster. Only replies from its replicas are accepted.</param>
    /// <param name="options">The connection's time-outs and limits, or null for the defaults.</param>
    /// <exception cref="ArgumentException">An address is not an absolute http or https URI.</exception>
    public ClusterConnection(Uri endpoint, ClusterInfo cluster, WebSocketTransportOptions? options = null)
        : this(endpoint, cluster, options, verifier: null) { }

    /// <summary>
    /// Creates a connection with a signature verifier that several connections of a process can share.
    /// </summary>
    internal ClusterConnection(
        Uri endpoint,
        ClusterInfo cluster,
        WebSocketTransportOptions? options,
        SignatureVerifier? verifier,
        TimeProvider? time = null
    )
    {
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
    /// The key of the client. The replicas send replies to this client only. Dispose of it after the connection.
    /// </param>
    /// <param name="path">
    /// The path at which to save <paramref name="file"/> in each new epoch, or null not to save it.
    /// </param>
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
            // If the file cannot be saved, the next run of the program fetches and verifies the new epochs again.
            OnFollowed = path is null ? null : epoch => epoch.History!.TryUpdate(path),
        };
    }

    /// <summary>The cluster, in the newest configuration that this connection knows.</summary>
    public ClusterInfo Cluster => _follower.Current.Cluster;

    internal EpochFollower Follower => _follower;

    /// <summary>The transport that the clients share.</summary>
    internal IClientTransport Transport => _follower.Current.Transport;

    /// <summary>Asks a silo which cluster it serves, and prepares a connection to that cluster.</summary>
    /// <returns>A connection that trusts the replica keys that the silo has named. The caller disposes of it.</returns>
    /// <exception cref="PbftConnectionException">
    /// The silo cannot be reached within 10 s, or its response is not the expected JSON document.
    /// </exception>
    public static async Task<ClusterConnection> ConnectAsync(
        Uri endpoint,
        WebSocketTransportOptions? options = null,
        CancellationToken cancellationToken = default
    ) => new(endpoint, await ClusterInfo.FetchAsync(endpoint, cancellationToken), options);

    /// <summary>Creates a client that sends its requests over this connection.</summary>
    /// <param name="keyPair">The client's signing key. The caller disposes of the key after the client.</param>
    /// <param name="options">Only the time-outs and limits are used.</param>
    /// <returns>The client. Disposing of the client leaves this connection open.</returns>
    /// <exception cref="ArgumentException">
    /// The options are invalid, or this is a connection to a federation that was made for another key.
    /// </exception>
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

    /// <summary>Closes the connection. Unanswered calls fail with a <see cref="PbftConnectionException"/>.</summary>
    /// <returns>A task that completes when the sockets are closed.</returns>
    public ValueTask DisposeAsync() => _follower.DisposeAsync();
}
