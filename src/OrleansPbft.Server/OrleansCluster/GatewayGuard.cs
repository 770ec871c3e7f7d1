using Orleans.Connections.Security;

namespace OrleansPbft.Server;

/// <summary>
/// Closes the gateway that <c>PbftHost</c> opens for Orleans clients, except to connections with TLS. Every account of
/// the machine can reach that port, and Orleans' protocol has no place for a token.
/// </summary>
/// <remarks>
/// The port still listens, so that the log can tell the owner of a refused client what to do. The silo starts only if
/// its TLS, if it has any, authenticates the caller (<see cref="OrleansPortCheck"/>).
/// </remarks>
internal static class GatewayGuard
{
    // PostConfigure places this middleware inside any TLS middleware of the application.
    public static void AddTo(IServiceCollection services) =>
        services
            .AddSingleton(new OrleansPortCheck.GuardedGateway())
            .PostConfigure<SiloConnectionOptions>(static connections =>
                connections.ConfigureGatewayInboundConnection(Guard)
            );

    private static void Guard(IConnectionBuilder connections)
    {
        var log = connections
            .ApplicationServices.GetRequiredService<ILoggerFactory>()
            .CreateLogger(typeof(GatewayGuard));
        var gateway = connections.ApplicationServices.GetRequiredService<OrleansPortCheck.GuardedGateway>();
        var limiter = new LogLimiter(TimeProvider.System.TimestampFrequency);
        connections.Use(next =>
            connection =>
            {
                if (gateway.AdmitsTls && connection.Features.Get<ITlsHandshakeFeature>() is not null)
                    return next(connection);
                if (limiter.TryAdmit(TimeProvider.System.GetTimestamp(), out var suppressed))
                    log.OrleansClientRefused(LogLimiter.Describe(suppressed));
                connection.Abort();
                return Task.CompletedTask;
            }
        );
    }
}
