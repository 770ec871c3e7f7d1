namespace OrleansPbft.Server;

/// <summary>The addresses that <c>AddPbftEndpoints</c> was given.</summary>
internal sealed record EndpointUrls(string Value);

/// <summary>
/// The web server for this library's endpoints, separate from any web server of the application
/// (docs/internals/hosts.md#endpoints-and-callers). It starts and stops with the application.
/// </summary>
internal sealed class EndpointServer : IHostedService, IAsyncDisposable
{
    private readonly WebApplication _server;

    /// <exception cref="OptionsValidationException">A setting is wrong.</exception>
    public EndpointServer(
        WebServerFactory servers,
        SiloServices silo,
        IClientGateway gateway,
        EndpointUrls? urls = null
    )
    {
        var builder = servers.CreateBuilder(urls?.Value ?? silo.Kind.Folder?.Urls ?? PbftEndpoints.DefaultUrls);
        var settings = new EndpointSettings(builder.Configuration, arguments: []);
        if (settings.Problems.Count > 0)
            throw PbftOptions.Invalid(settings.Problems);

        builder.Services.AddSingleton(gateway);
        if (silo.Links is { } links)
            builder
                .Services.AddSingleton(links)
                .AddSingleton(silo.Container.GetRequiredService<TlsListenerFactory>())
                .AddSingleton<IStartupFilter, HandshakeLog.Filter>();
        builder.AddEndpoints(settings, silo.Federation);
        _server = builder.Build();
        _server.MapEndpoints(silo);
    }

    /// <summary>The addresses at which the server listens, once it has started.</summary>
    public ICollection<string> Urls => _server.Urls;

    public IServiceProvider Services => _server.Services;

    public IEnumerable<Endpoint> Endpoints => Services.GetRequiredService<EndpointDataSource>().Endpoints;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        await _server.StartAsync(cancellationToken);
        if (Services.GetRequiredService<HttpAccess>().Own is not { } own)
            return;
        var link = Urls.First() + Services.GetRequiredService<SignInCodes>().CreatePath(own);
        StandardStreams.WriteIfTerminal($"Sign in to the dashboard of OrleansPbft: {link}\n");
    }

    public Task StopAsync(CancellationToken cancellationToken) => _server.StopAsync(cancellationToken);

    public ValueTask DisposeAsync() => _server.DisposeAsync();
}
