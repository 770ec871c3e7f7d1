using Microsoft.Extensions.Options;
using OrleansPbft.Client;
using OrleansPbft.Cryptography;
using OrleansPbft.Links;
using OrleansPbft.Silo.Api;
using OrleansPbft.Silo.Dashboard;
using OrleansPbft.Silo.Federation;
using OrleansPbft.Silo.Silos;

namespace OrleansPbft.Silo;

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

    private static readonly TimeSpan VisitFor = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Serves the replicas that <c>AddPbft</c> added. The settings in <c>Pbft:Http</c> say who may use them.
    /// </summary>
    /// <param name="builder">The silo.</param>
    /// <param name="urls">
    /// Where to listen; several with ';'. By default the address in the replica's folder, or else
    /// http://127.0.0.1:5080.
    /// </param>
    public static ISiloBuilder AddPbftEndpoints(this ISiloBuilder builder, string? urls = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddHostedService(services => new SideServer(services, urls));
        return builder;
    }

    /// <summary>
    /// Hosts one organisation's replica of a federation, with the links to its peers and with the endpoints. Call it
    /// instead of <c>AddPbft</c>.
    /// </summary>
    /// <param name="builder">
    /// The silo. It must be the only one of its Orleans cluster, as with <c>UseOneProcess</c>.
    /// </param>
    /// <param name="folder">The folder of the replica. <c>pbft keys init</c> makes one for each organisation.</param>
    /// <param name="urls">
    /// Where to listen for the operator; several with ';'. By default the address in the folder.
    /// </param>
    /// <exception cref="OptionsValidationException">
    /// Something is wrong with the folder. The message lists all problems.
    /// </exception>
    public static ISiloBuilder AddPbftFederation(this ISiloBuilder builder, string folder, string? urls = null)
    {
        var loaded = builder.LoadFolder(folder);
        // The server reports the problems.
        builder.Services.AddFederation(
            loaded,
            new(SideServer.Configuration(builder.Configuration, DefaultUrls), [], [])
        );
        return builder.AddPbft(loaded, isFederation: true).AddPbftEndpoints(urls);
    }

    /// <summary>
    /// Sets up a web server that serves nothing else. <paramref name="federation"/> is the replica's folder in a
    /// federation, and else null.
    /// </summary>
    internal static void AddEndpoints(this WebApplicationBuilder builder, Settings settings, ReplicaFolder? federation)
    {
        if (federation is not null)
            builder.ListenForFederation(federation, settings);
        builder
            .Services.AddSingleton(settings)
            .AddSingleton(settings.Http)
            .AddSingleton(new OperatorAccess { Token = settings.Http.Token, Hosts = settings.Http.HostNames });
        builder.Services.AddPbftClientPort().Configure<ClientPortOptions>(settings.BindClientPort);
        builder.AddHttpApi(settings.Http, federation is not null);
    }

    internal static void MapEndpoints(this WebApplication app, ReplicaFolder? federation)
    {
        app.UseBrowserHeaders();
        if (federation is not null)
            app.UseFederation();
        app.Use(RequestGuard.InvokeAsync);
        app.MapPbftClientPort().AllowAnonymous(); // clients sign their own requests
        app.MapHttpApi();
        app.MapDashboard();
        var cluster = app.Services.GetRequiredService<PbftCluster>();
        if (!cluster.Elsewhere.IsEmpty)
            app.Lifetime.ApplicationStarted.Register(() => VisitItselfAsync(app, cluster).Ignore());
    }

    /// <summary>
    /// Is the server's first client for a moment, so that routes and port are compiled. That takes half a second, which
    /// a client would wait otherwise whose own silo has just stopped. It exchanges session keys and asks nothing.
    /// Nothing else depends on it.
    /// </summary>
    private static async Task VisitItselfAsync(WebApplication app, PbftCluster cluster)
    {
        var address = new UriBuilder(app.Urls.First());
        if (address.Host is "0.0.0.0" or "[::]")
            address.Host = "localhost";
        using var keys = KeyPair.Create();
        await using var connection = await ClusterConnection.ConnectAsync(address.Uri);
        await using var client = cluster.Verifier.Allows(keys.PublicKey.ClientId)
            ? connection.CreateClient(keys)
            : null;
        ((WebSocketClusterTransport)connection.Transport).Connect();
        await Task.Delay(VisitFor, app.Lifetime.ApplicationStopping);
    }
}
