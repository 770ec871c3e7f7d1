using Microsoft.AspNetCore.Connections.Features;

namespace OrleansPbft.Server;

/// <summary>Logs connections that end before their first request. If a peer refuses this silo's
/// certificate, this is the only sign of it on this side.</summary>
/// <remarks>
/// The handshake may succeed here before the other side has checked the certificate, so failed handshakes
/// alone are not enough. Anybody can make such connections, so at most one line a minute is logged.
/// </remarks>
internal sealed class HandshakeLog(TimeProvider time, ILogger log)
{
    private static readonly object Asked = new();

    private readonly LogLimiter _limiter = new(time.TimestampFrequency, burst: 1, perSecond: 1.0 / 60);

    /// <summary>
    /// Middleware that runs a connection from its TLS handshake to its end, and then logs the connection if it has made
    /// no HTTP request.
    /// </summary>
    public ConnectionDelegate Around(ConnectionDelegate next) =>
        async connection =>
        {
            await next(connection);
            if (!connection.Items.ContainsKey(Asked))
                OnUnasked(connection);
        };

    private void OnUnasked(ConnectionContext connection)
    {
        if (!_limiter.TryAdmit(time.GetTimestamp(), out var unsaid))
            return;
        var cause = connection.Features.Get<TlsConnection>() switch
        {
            { IsAuthenticated: true } =>
                "Its TLS handshake was complete. The caller may have given up waiting, or may expect another key: its own error says which.",
            { HandshakeFailure: AuthenticationException or CryptographicException } failed =>
                $"Its TLS handshake failed: {failed.HandshakeFailure.GetBaseException().Message.TrimEnd('.')}. "
                    + "The caller may expect another key: its own error says so. A load balancer must forward TCP unchanged, without the PROXY protocol: see 'pbft docs hosting networks'.",
            _ => "It was closed, or timed out, before the end of the TLS handshake. A load balancer's checks do that.",
        };
        log.NothingAsked(connection.RemoteEndPoint, cause, unsaid);
    }

    /// <summary>Marks each connection that has made a request.</summary>
    internal sealed class Filter : IStartupFilter
    {
        public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) =>
            app =>
            {
                app.Use(
                    static (context, next) =>
                    {
                        if (context.Features.Get<IConnectionItemsFeature>() is { } connection)
                            connection.Items[Asked] = null;
                        return next(context);
                    }
                );
                next(app);
            };
    }
}
