namespace OrleansPbft.Server;

/// <summary>Adds the <see cref="ClientPort"/> to a host.</summary>
internal static class ClientPortExtensions
{
    /// <summary>
    /// Adds the client port. The host must also supply an <see cref="IClientGateway"/> and call
    /// <see cref="MapPbftClientPort"/>.
    /// </summary>
    public static IServiceCollection AddPbftClientPort(this IServiceCollection services)
    {
        services.AddMetrics();
        services.TryAddSingleton(TimeProvider.System);
        services.TryAddSingleton<CoalescingTimeProvider>();
        services.TryAddSingleton<ClientPort>();

        // Services stop in reverse order, so the first service stops last. The port thus stays open while a stopping
        // primary hands over to the next primary, and clients need not reconnect during that view change.
        services.Insert(
            0,
            ServiceDescriptor.Singleton<IHostedService>(static provider => provider.GetRequiredService<ClientPort>())
        );
        return services;
    }

    /// <summary>Serves the client port at <paramref name="pattern"/>.</summary>
    public static IEndpointConventionBuilder MapPbftClientPort(
        this IEndpointRouteBuilder endpoints,
        string pattern = LinkFrame.ClientPath
    )
    {
        var port = endpoints.ServiceProvider.GetRequiredService<ClientPort>();
        var pipeline = endpoints.CreateApplicationBuilder();
        pipeline.Use(TlsConnection.BypassPipesAsync);
        pipeline.UseWebSockets();
        pipeline.Run(port.HandleAsync);
        return endpoints.Map(pattern, pipeline.Build());
    }
}
