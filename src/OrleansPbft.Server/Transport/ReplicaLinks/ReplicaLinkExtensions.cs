using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace OrleansPbft.Server;

/// <summary>Adds a replica's links to a host.</summary>
internal static class ReplicaLinkExtensions
{
    /// <summary>The path at which a silo serves its peers.</summary>
    public const string Path = ReplicaProtocol.Path;

    /// <summary>
    /// Adds the links. The host must also call <see cref="ReplicaLinks.Connect"/>,
    /// <see cref="UsePbftTls"/> and <see cref="MapPbftReplicaLinks"/>.
    /// </summary>
    public static IServiceCollection AddPbftReplicaLinks(this IServiceCollection services)
    {
        services.AddMetrics();
        services.TryAddSingleton(TimeProvider.System);
        services.TryAddSingleton<CoalescingTimeProvider>();
        services.TryAddSingleton<ReplicaLinks>();
        services.TryAddSingleton<ReverseConnections>();
        services.TryAddSingleton<TlsListenerFactory>();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IStartupFilter, HandshakeLog.Filter>());
        services.AddHostedService(static provider => provider.GetRequiredService<ReplicaLinks>());
        return services;
    }

    /// <summary>Adds the transport that <see cref="UsePbftTls"/> needs to a web server. Call it after UseKestrel.</summary>
    /// <remarks>
    /// The server must have the <see cref="TlsListenerFactory"/> of <see cref="AddPbftReplicaLinks"/>. A second one would
    /// not serve the connections that the silo opens itself.
    /// </remarks>
    public static IServiceCollection AddPbftTlsTransport(this IServiceCollection services) =>
        services.AddSingleton<IConnectionListenerFactory>(static provider =>
            provider.GetRequiredService<TlsListenerFactory>()
        );

    /// <summary>Serves the links from peers.</summary>
    public static IEndpointConventionBuilder MapPbftReplicaLinks(this IEndpointRouteBuilder endpoints)
    {
        var links = endpoints.ServiceProvider.GetRequiredService<ReplicaLinks>();
        return endpoints.Map(ReplicaProtocol.Path, new RequestDelegate(links.HandleAsync)).ExcludeFromDescription();
    }

    /// <summary>
    /// Configures an endpoint for peers and clients: TLS with this replica's certificate. The handshake accepts any
    /// client certificate, and proves only that the caller holds the certificate's key. The endpoints for peers
    /// and clients then check whose key it is. Failed handshakes are logged at a limited rate.
    /// </summary>
    /// <param name="certificate">Gets this replica's current certificate with its private key. The host disposes it.</param>
    /// <param name="maxConnections">
    /// The maximum number of connections, not counting those of peers. Each peer has a few reserved connections.
    /// </param>
    public static ListenOptions UsePbftTls(
        this ListenOptions listen,
        Func<X509Certificate2> certificate,
        int maxConnections = 2048
    )
    {
        var services = listen.ApplicationServices;
        var handshakes = new HandshakeLog(
            services.GetService<TimeProvider>() ?? TimeProvider.System,
            services.GetRequiredService<ILogger<ReplicaLinks>>()
        );
        var guard = new ConnectionGuard(services, maxConnections);
        var options = TlsOptionsOf(certificate);
        services.GetRequiredService<TlsListenerFactory>().Add(listen);
        listen.Protocols = HttpProtocols.Http1;
        listen.Use(handshakes.Around);
        listen.Use(guard.AroundHandshake);
        listen.Use(next => TlsConnection.Handshake(next, options));
        listen.Use(guard.AfterHandshake);
        return listen;
    }

    /// <summary>Limits the connections of an endpoint without TLS, and shares that limit fairly among the callers.</summary>
    /// <remarks>
    /// Every endpoint needs this or <see cref="UsePbftTls"/>, because they also record where each connection comes
    /// from. Without that record, a <see cref="Caller"/> is untrusted unless the request has the operator's bearer
    /// token.
    /// </remarks>
    /// <param name="maxConnections">How many connections there may be.</param>
    public static ListenOptions UsePbftPlaces(this ListenOptions listen, int maxConnections = 2048)
    {
        listen.Use(new ConnectionGuard(listen.ApplicationServices, maxConnections).AroundPlain);
        return listen;
    }

    private static Func<SslServerAuthenticationOptions> TlsOptionsOf(Func<X509Certificate2> certificate)
    {
        SslStreamCertificateContext? shown = null; // cached, because creating a context takes a millisecond
        return () =>
        {
            var (current, context) = (certificate(), shown);
            if (!ReferenceEquals(context?.TargetCertificate, current))
                context = shown = TlsPolicy.CreateContext(current);
            return TlsPolicy.CreateServerOptions(context!);
        };
    }
}
