using OrleansPbft.Client;
using OrleansPbft.Node;
using OrleansPbft.Server;

namespace OrleansPbft;

/// <summary>
/// Serves an application's replicas with the dashboard, the HTTP API and the client port, which the console uses.
/// </summary>
/// <remarks>
/// They get a web server and addresses of their own. So they change nothing about the application's endpoints, and its
/// middleware cannot weaken their checks.
/// </remarks>
public static class PbftEndpoints
{
    internal const string DefaultUrls = "http://127.0.0.1:5080";

    private static readonly TimeSpan WarmUpDuration = TimeSpan.FromSeconds(3);

    /// <summary>Serves the replicas of this silo. The settings in <c>Pbft:Http</c> say who may use them.</summary>
    /// <param name="builder">The silo.</param>
    /// <param name="urls">
    /// Where to listen; several with ';'. By default the address in the replica's folder, or else
    /// http://127.0.0.1:5080.
    /// </param>
    public static ISiloBuilder AddPbftEndpoints(this ISiloBuilder builder, string? urls = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        if (urls is not null)
            builder.Services.AddSingleton(new EndpointUrls(urls));
        builder.Services.AddHostedService<EndpointServer>();
        return builder;
    }

    /// <summary>Sets up a web server that serves nothing else.</summary>
    /// <param name="federation">The member's folder in a federation; else null.</param>
    internal static void AddEndpoints(
        this WebApplicationBuilder builder,
        EndpointSettings settings,
        ReplicaFolder? federation
    )
    {
        if (federation is not null)
            builder.ListenForFederation(federation, settings);
        builder
            .Services.AddSingleton(settings)
            .AddSingleton(settings.Http)
            .AddSingleton(new OperatorAccess { Token = settings.Http.Token, Hosts = settings.Http.HostNames });
        builder.Services.AddPbftClientPort();
        if (settings.Problems.Count == 0) // otherwise the silo is about to list them, and must not open its keys
            builder.Services.AddOptions<ClientPortOptions>().Configure<SiloServices>(FitLongestRequest);
        builder.AddHttpApi(settings.Http, federation is not null);
    }

    internal static void MapEndpoints(this WebApplication app, SiloServices silo)
    {
        app.UseBrowserHeaders();
        if (silo.Federation is not null)
            app.UseFederation(silo.Epochs);
        app.Use(RequestGuard.InvokeAsync);
        app.MapPbftClientPort().AllowAnonymous(); // clients sign their own requests
        app.MapHttpApi(silo);
        app.MapDashboard();
        if (!silo.Epochs.Value.OnOtherSilos.IsEmpty)
            app.Lifetime.ApplicationStarted.Register(() => WarmUpAsync(app, silo.Cluster).Ignore());
    }

    /// <summary>The memory that all connections may hold follows the size.</summary>
    private static void FitLongestRequest(ClientPortOptions port, SiloServices silo)
    {
        port.MaxMessageBytes = Math.Max(port.MaxMessageBytes, silo.Cluster.Options.MaxRequestBytes);
        port.AllowFor(silo.Cluster.Options.RequestTimeout);
    }

    /// <summary>
    /// Connects to its own client port and exchanges session keys, so that routes and port are compiled. Otherwise the
    /// first client that fails over to this silo would wait half a second for that. Nothing else depends on it.
    /// </summary>
    private static async Task WarmUpAsync(WebApplication app, EpochContext cluster)
    {
        var address = new UriBuilder(app.Urls.First());
        if (address.Host is "0.0.0.0" or "[::]")
            address.Host = "localhost";
        using var keys = KeyPair.Create();
        await using var connection = await ClusterConnection.ConnectAsync(address.Uri);
        await using var client = cluster.Verifier.Allows(keys.PublicKey.ClientId)
            ? connection.CreateClient(keys)
            : null;
        ((WebSocketClientTransport)connection.Transport).Connect();
        await Task.Delay(WarmUpDuration, app.Lifetime.ApplicationStopping);
    }
}
