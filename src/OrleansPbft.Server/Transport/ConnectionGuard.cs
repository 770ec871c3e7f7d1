namespace OrleansPbft.Server;

/// <summary>
/// Limits the connections of an endpoint, and records for <see cref="Caller"/> which identity each connection has
/// proven.
/// </summary>
/// <remarks>
/// Each connection holds a slot in a <see cref="ConnectionLimiter"/>. TLS handshakes have a separate limiter, because
/// nothing is proven until a handshake is over. Each peer also has its own limiter, so that other callers cannot lock a
/// peer out.
/// </remarks>
internal sealed class ConnectionGuard
{
    /// <summary>How many handshakes may be in progress, unless even fewer connections are allowed.</summary>
    public const int MaxHandshakes = 512;

    /// <summary>
    /// How many connections one peer may have. A peer uses one connection, but broken connections may not have been
    /// detected yet.
    /// </summary>
    public const int MaxPerPeer = 8;

    /// <summary>How much the connections of an endpoint may hold in unfinished messages and unread replies.</summary>
    public const long MaxHeldBytes = 128 << 20;

    private const int MessagesMaxLeast = 16;

    private readonly IServiceProvider _services;
    private readonly TimeProvider _time;
    private readonly ConnectionLimiter _handshakes;
    private readonly ConnectionLimiter _others;
    private readonly ConnectionLimiter[] _ofPeers;

    // The last address of each peer.
    private readonly IPAddress?[] _peerAddresses = new IPAddress[ClusterSize.MaxReplicas];

    /// <summary>Makes a guard for one endpoint.</summary>
    /// <param name="maxConnections">How many connections there may be, not counting those of peers.</param>
    /// <param name="maxBytes">
    /// How much memory these connections may hold together, for unfinished messages and unread replies. The default is
    /// enough for several of the longest messages.
    /// </param>
    public ConnectionGuard(IServiceProvider services, int maxConnections, long? maxBytes = null)
    {
        maxBytes ??= Math.Max(
            MaxHeldBytes,
            MessagesMaxLeast * (long)services.GetRequiredService<IOptions<ClientPortOptions>>().Value.MaxMessageBytes
        );
        _services = services;
        _time = services.GetService<TimeProvider>() ?? TimeProvider.System;
        _handshakes = new(Math.Min(MaxHandshakes, maxConnections), long.MaxValue, _time);
        _others = new(maxConnections, maxBytes.Value, _time);
        _ofPeers =
        [
            .. Enumerable
                .Range(0, ClusterSize.MaxReplicas)
                .Select(_ => new ConnectionLimiter(MaxPerPeer, long.MaxValue, _time)),
        ];
    }

    /// <summary>
    /// Middleware that limits concurrent TLS handshakes. At the limit, a new handshake evicts another. Handshakes from
    /// a peer's last known address count as authenticated, so a flood evicts them last.
    /// </summary>
    public ConnectionDelegate AroundHandshake(ConnectionDelegate next) =>
        connection =>
        {
            var connected = ConnectionIdentity.Of(connection);
            return ServeAsync(
                _handshakes,
                connected,
                isProven: Array.IndexOf(_peerAddresses, connected.Address) >= 0,
                connection,
                next
            );
        };

    /// <summary>
    /// Middleware that runs after the TLS handshake. It identifies the caller by the certificate, and moves the
    /// connection from the handshakes' limiter to its peer's limiter, or to the limiter for all other callers.
    /// </summary>
    public ConnectionDelegate AfterHandshake(ConnectionDelegate next) =>
        connection =>
        {
            connection.Features.Get<ConnectionIdentity>()?.Place?.Dispose();
            // A silo that runs no replica has no peer connections, but other silos still ask it for epoch certificates.
            // So fall back to the gateway's membership to recognize their keys.
            var gateway = _services.GetService<IClientGateway>()?.Current;
            var connected = ConnectionIdentity.OfTls(
                connection,
                _services.GetService<ReplicaLinks>() is { } links
                    ? links.Identity?.Membership ?? gateway?.Membership
                    : null,
                gateway?.Verifier
            );
            if (connected.Replica is not { } peer)
                return ServeAsync(_others, connected, connected.Kind == CallerKind.Client, connection, next);
            _peerAddresses[peer.Index] = connected.Address;
            return ServeAsync(_ofPeers[peer.Index], connected, isProven: true, connection, next);
        };

    /// <summary>Middleware that limits the connections of an endpoint without TLS.</summary>
    public ConnectionDelegate AroundPlain(ConnectionDelegate next) =>
        connection =>
        {
            var connected = ConnectionIdentity.Of(connection);
            return ServeAsync(_others, connected, isProven: false, connection, next);
        };

    private static async Task ServeAsync(
        ConnectionLimiter places,
        ConnectionIdentity connected,
        bool isProven,
        ConnectionContext connection,
        ConnectionDelegate next
    )
    {
        if (
            !places.TryTake(
                connected.Owner,
                isProven,
                reason => connection.Abort(new ConnectionAbortedException(reason)),
                out var place
            )
        )
        {
            connection.Abort(
                new ConnectionAbortedException("All connection slots are held by connections that are in use.")
            );
            return;
        }

        using (place)
        {
            connected.Place = place;
            connection.Features.Set(connected);
            await next(connection);
        }
    }
}
