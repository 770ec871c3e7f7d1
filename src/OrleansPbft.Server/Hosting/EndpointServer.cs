using Microsoft.Extensions.Options;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>The addresses that <c>AddPbftEndpoints</c> was given.</summary>
internal sealed record EndpointUrls(string Value);

/// <summary>
/// The web server for our endpoints, beside whatever an application serves itself (ADR 0035). It starts and stops with
/// the application.
/// </summary>
internal sealed class EndpointServer : IHostedService, IAsyncDisposable
{
    /// <summary>What the endpoints use of the application's services.</summary>
    private static readonly Type[] Shared =
    [
        typeof(CurrentEpoch),
        typeof(IOptions<PbftOptions>),
        typeof(IGrainFactory),
        typeof(ClusterJournals),
        typeof(GrainClasses),
        typeof(GrainMonitor),
        typeof(HealthMonitor),
        typeof(SiloNodes),
        typeof(TimeProvider),
        typeof(ILoggerFactory),
    ];

    private readonly WebApplication _server;

    /// <exception cref="OptionsValidationException">A setting is wrong.</exception>
    public EndpointServer(IServiceProvider application)
    {
        var folder = application.GetService<ReplicaFolder>();
        var links = application.GetService<ReplicaLinks>();
        var federation = links is null ? null : folder;
        var urls = application.GetService<EndpointUrls>()?.Value ?? folder?.Urls ?? PbftEndpoints.DefaultUrls;
        var builder = CreateBuilder(application, urls);
        var settings = new HostSettings(builder.Configuration, arguments: []);
        if (settings.Problems.Count > 0)
            throw PbftOptions.Invalid(settings.Problems);

        var services = builder.Services;
        if (application.GetService<MemberHost>() is { } member)
            services.AddSingleton(member).AddSingleton(application.GetRequiredService<BackupSource>());
        services.AddSingleton<IClientGateway>(ActivatorUtilities.CreateInstance<ClientGateway>(application));
        // Resolved on first use, because it needs a cluster with grains.
        services.AddSingleton(_ => application.GetRequiredService<GrainClient>());
        services.AddSingleton(_ => new OrderingClients(application));
        if (links is not null)
            services.AddSingleton(links).AddSingleton<IStartupFilter, HandshakeLog.Filter>();
        builder.AddEndpoints(settings, federation);
        _server = builder.Build();
        _server.MapEndpoints(federation);
    }

    /// <summary>Where it listens, once it has started.</summary>
    public ICollection<string> Urls => _server.Urls;

    public IServiceProvider Services => _server.Services;

    /// <summary>All that it serves.</summary>
    public IEnumerable<Endpoint> Endpoints => Services.GetRequiredService<EndpointDataSource>().Endpoints;

    /// <summary>Begins a web server that shares the replicas, the clock and the log with an application.</summary>
    public static WebApplicationBuilder CreateBuilder(IServiceProvider application, string urls)
    {
        var builder = WebApplication.CreateEmptyBuilder(
            new() { ContentRootPath = AppContext.BaseDirectory, EnvironmentName = Environments.Production }
        );
        // Only the section Pbft, because the application's addresses and Kestrel settings are for its own server.
        // AddConfiguration would turn an empty value into a missing one.
        builder.Configuration.AddInMemoryCollection([
            .. application.GetRequiredService<IConfiguration>().GetSection(PbftOptions.Section).AsEnumerable(),
            new(WebHostDefaults.ServerUrlsKey, urls),
        ]);
        builder.WebHost.UseKestrel();
        var services = builder.Services.AddRouting().AddSingleton<IHostLifetime, NoSignals>();
        // As instances, so that only the application disposes them.
        foreach (var type in Shared)
            services.AddSingleton(type, application.GetRequiredService(type));
        services.AddCurrentEpoch();
        return builder;
    }

    public Task StartAsync(CancellationToken cancellationToken) => _server.StartAsync(cancellationToken);

    public Task StopAsync(CancellationToken cancellationToken) => _server.StopAsync(cancellationToken);

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    /// <summary>Leaves Ctrl-C to the application.</summary>
    private sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
