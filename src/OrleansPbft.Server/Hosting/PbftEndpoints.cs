namespace OrleansPbft;

/// <summary>
/// Adds the dashboard, the HTTP API and the client port to an application's silo. The client port is the WebSocket
/// endpoint to which a <see cref="PbftClient"/> or the console <c>pbft</c> connects.
/// </summary>
/// <remarks>
/// These endpoints run on their own web server and addresses. They do not affect the application's endpoints, and the
/// application's middleware cannot weaken their access checks.
/// </remarks>
public static class PbftEndpoints
{
    internal const string DefaultUrls = "http://127.0.0.1:5080";

    private static readonly TimeSpan WarmUpDuration = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Serves the dashboard, the HTTP API and the client port for this silo's replicas. Only the programs of this
    /// account may use them, and those with a token from the settings in <c>Pbft:Http</c>. A terminal shows a link that
    /// signs in to the dashboard.
    /// </summary>
    /// <remarks>
    /// An invalid address or setting makes the host's start fail with an <c>OptionsValidationException</c> that lists
    /// all problems.
    /// </remarks>
    /// <param name="builder">The builder of a silo that has replicas.</param>
    /// <param name="urls">
    /// The HTTP addresses to listen at, separated by ';'. The default is the address in the folder that was passed to
    /// <c>AddPbftOrleansClusterMember</c> or <c>AddPbftFederationMember</c>, if any, and otherwise http://127.0.0.1:5080.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="builder"/> is null.</exception>
    /// <example>
    /// <code>
    /// builder.UseOrleans(silo => silo.UseSingleSiloClustering().AddPbftLocalCluster().AddPbftEndpoints());
    /// </code>
    /// </example>
    public static ISiloBuilder AddPbftEndpoints(this ISiloBuilder builder, string? urls = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        if (urls is not null)
            builder.Services.AddSingleton(new EndpointUrls(urls));
        builder.Services.AddHostedService<EndpointServer>();
        return builder;
    }

    /// <summary>Gets the operator's token that this silo has made at its start, to call its own HTTP API.</summary>
    /// <param name="silo">The services of the silo's host.</param>
    /// <returns>Null if the silo has made none: its operators have tokens, or its HTTP API is open or not served.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="silo"/> is null.</exception>
    public static string? GetOperatorToken(IServiceProvider silo)
    {
        var server = silo.GetServices<IHostedService>().OfType<EndpointServer>().SingleOrDefault()?.Services ?? silo;
        return server.GetService<HttpAccess>()?.Own?.Secret;
    }

    /// <summary>Configures a web server that is dedicated to this library's endpoints.</summary>
    /// <param name="federation">The member's folder in a federation, whose peers connect to this server; otherwise null.</param>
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
            .AddSingleton(
                new HttpAccess(settings.Http.Token, settings.Open, hasClientPort: federation is null)
                {
                    ApplicationToken = settings.Http.ApplicationToken,
                    ClientTokens = settings.Http.ClientTokens,
                    Hosts = settings.Http.HostNames,
                    HasProvider = settings.Http.OpenId.IsSet,
                }
            );
        if (settings.Http.OpenId.IsSet)
            OpenIdProvider.AddTo(builder.Services, settings.Http.OpenId);
        HttpSampling.AddTo(builder.Services, static context =>
            Caller.Of(context) is { IsOperator: false, IsApplication: false }
        );
        builder.Services.AddPbftClientPort();
        if (settings.Problems.Count == 0) // otherwise the start is about to fail, and must not load any keys
            builder.Services.AddOptions<ClientPortOptions>().Configure<SiloServices>(FitLongestRequest);
        builder.AddHttpApi(settings.Http, federation is not null);
    }

    internal static void MapEndpoints(this WebApplication app, SiloServices silo)
    {
        app.UseBrowserHeaders();
        if (silo.Federation is not null)
            app.UseFederation(silo.Epochs);
        app.Use(RequestGuard.InvokeAsync);
        app.MapPbftClientPort().AllowClients();
        app.MapHttpApi(silo);
        app.MapDashboard();
        if (!silo.Epochs.Value.OnOtherSilos.IsEmpty)
            app.Lifetime.ApplicationStarted.Register(() => WarmUpAsync(app, silo.Cluster).Ignore());
    }

    /// <summary>
    /// Raises the client port's limits to fit the cluster's largest request and its request time-out. The memory limit
    /// of all connections is derived from the message size.
    /// </summary>
    private static void FitLongestRequest(ClientPortOptions port, SiloServices silo)
    {
        port.MaxMessageBytes = Math.Max(port.MaxMessageBytes, silo.Cluster.Options.MaxRequestBytes);
        port.AllowFor(silo.Cluster.Options.RequestTimeout);
    }

    /// <summary>
    /// Connects to this silo's own client port and performs the key exchange for MACs, so that this code is
    /// JIT-compiled. Otherwise the first client that fails over to this silo would wait half a second for the
    /// compilation. A failed warm-up does no harm.
    /// </summary>
    private static async Task WarmUpAsync(WebApplication app, EpochContext cluster)
    {
        var address = new UriBuilder(app.Urls.First());
        if (address.Host is "0.0.0.0" or "[::]")
            address.Host = "127.0.0.1"; // not localhost, because somebody else may listen at [::1]
        var token = app.Services.GetRequiredService<HttpAccess>().OwnClientToken;
        using var keys = KeyPair.Create();
        await using var connection = await new ClusterTarget(
            new() { Endpoints = [address.Uri], Token = token }
        ).ConnectAsync();
        await using var client = cluster.Verifier.Allows(keys.PublicKey.ClientId)
            ? connection.CreateClient(keys)
            : null;
        ((WebSocketClientTransport)connection.Transport).Connect();
        await Task.Delay(WarmUpDuration, app.Lifetime.ApplicationStopping);
    }
}
