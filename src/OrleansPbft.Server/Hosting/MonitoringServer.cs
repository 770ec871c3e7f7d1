using OpenTelemetry.Metrics;

namespace OrleansPbft.Server;

/// <summary>Serves health and metrics to anybody at <c>Pbft:Monitoring:Urls</c>, if that is set.</summary>
/// <remarks>
/// This is a separate web server, so that its callers cannot reach any other endpoint. It also collects metrics by
/// itself, independently of any OTLP export and of the application's OpenTelemetry setup.
/// </remarks>
internal sealed class MonitoringServer : IHostedService, IAsyncDisposable, IDisposable
{
    public const string ExampleUrl = "http://0.0.0.0:9464";
    public const string MetricsPath = "/metrics";

    private const int MaxConnections = 256;
    private const string Paths = $"This port serves only {MetricsPath}, {HttpApi.LivePath} and {HttpApi.ReadyPath}.";

    private readonly WebApplication? _server;

    public MonitoringServer(
        WebServerFactory servers,
        ClusterKind kind,
        IOptions<PbftOptions> options,
        CurrentEpoch epochs,
        IHostApplicationLifetime lifetime
    )
    {
        var urls = options.Value.Monitoring.Urls;
        if (urls.Split(';').All(string.IsNullOrWhiteSpace))
            return; // without an address, Kestrel would listen at its default address
        var resource = TelemetryResource.OfSilo($"{epochs.Cluster.Id}", kind.Folder?.Member);
        // Kestrel falls back to IPv4 on a machine without IPv6, but only for "*".
        var builder = servers.CreateBuilder(urls.Replace("[::]", "*", StringComparison.Ordinal));
        builder.LimitConnections(new() { MaxConnections = MaxConnections }, onAllEndpoints: true);
        builder
            .Services.AddHealthChecks()
            .AddPbft()
            .AddCheck("host", () => CheckHost(lifetime), [PbftHealthChecksBuilderExtensions.ReadyTag]);
        builder
            .Services.AddOpenTelemetry()
            .ConfigureResource(resource.Describe)
            .WithMetrics(static metrics => Export(metrics.AddMeter(PbftTelemetry.Name).AddRuntimeInstrumentation()));
        HttpSampling.AddTo(builder.Services, isStranger: static _ => true);
        _server = builder.Build();
        _server.UseStatusCodePages(static page =>
            RelayApi.Problem(page.HttpContext.Response.StatusCode, "not-found", Paths).ExecuteAsync(page.HttpContext)
        );
        _server.MapHealthApi();
        _server.MapPrometheusScrapingEndpoint(MetricsPath);
    }

    /// <summary>The addresses at which the server listens, once it has started.</summary>
    public IEnumerable<string> Urls => _server?.Urls ?? [];

    /// <summary>
    /// Adds the Prometheus exporter. Every time series is labelled with the cluster's id and the name of the silo's
    /// organisation, so that alert rules need no joins.
    /// </summary>
    public static void Export(MeterProviderBuilder metrics) =>
        metrics.AddPrometheusExporter(static prometheus =>
        {
            prometheus.ScopeInfoEnabled = false;
            prometheus.ResourceConstantLabels = static name =>
                name is TelemetryResource.ClusterAttribute or TelemetryResource.MemberAttribute;
        });

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        try
        {
            await (_server?.StartAsync(cancellationToken) ?? Task.CompletedTask);
        }
        catch (IOException taken) when (taken.InnerException is AddressInUseException)
        {
            throw new CannotJoinException(
                $"{taken.Message} Another program uses that port. Stop it, or give Pbft:Monitoring:Urls another port.",
                taken
            );
        }
    }

    // Does not wait for running requests, because any anonymous caller could then use up the host's shutdown time-out.
    public Task StopAsync(CancellationToken cancellationToken) =>
        _server?.StopAsync(new CancellationToken(canceled: true)) ?? Task.CompletedTask;

    public ValueTask DisposeAsync() => _server?.DisposeAsync() ?? default;

    public void Dispose() => ((IDisposable?)_server)?.Dispose();

    // This server starts before the ports that clients use, so readiness must also wait until the whole host has
    // started.
    private static HealthCheckResult CheckHost(IHostApplicationLifetime lifetime) =>
        lifetime.ApplicationStopping.IsCancellationRequested ? HealthCheckResult.Unhealthy("The silo is stopping.")
        : lifetime.ApplicationStarted.IsCancellationRequested ? HealthCheckResult.Healthy("The silo has started.")
        : HealthCheckResult.Unhealthy("The silo is starting.");
}
