namespace OrleansPbft.Server;

/// <summary>Creates builders for web servers that share only the replicas, the clock and the log with the application.</summary>
internal sealed class WebServerFactory(
    SiloServices silo,
    HealthMonitor health,
    IConfiguration configuration,
    TimeProvider time,
    CoalescingTimeProvider timers,
    ILoggerFactory logs
)
{
    public WebApplicationBuilder CreateBuilder(string urls)
    {
        var builder = WebApplication.CreateEmptyBuilder(
            new() { ContentRootPath = AppContext.BaseDirectory, EnvironmentName = Environments.Production }
        );
        // Copy only the section Pbft, because the application's addresses and Kestrel settings are for its own server.
        // AddConfiguration is not used, because in .NET 10 it treats an empty value as missing.
        builder.Configuration.AddInMemoryCollection([
            .. configuration.GetSection(PbftOptions.Section).AsEnumerable(),
            new(WebHostDefaults.ServerUrlsKey, urls),
        ]);
        builder.WebHost.UseKestrel();
        EscapingLogger.AddTo(builder.Services);
        builder.Services.AddRouting().AddSingleton<IHostLifetime, NoSignals>();

        // Register existing instances, so that only the application's container disposes of them.
        builder
            .Services.AddSingleton(silo)
            .AddSingleton(health)
            .AddSingleton(time)
            .AddSingleton(timers)
            .AddSingleton(logs);
        return builder;
    }

    /// <summary>Leaves Ctrl-C to the application.</summary>
    private sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
