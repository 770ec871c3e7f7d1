using Orleans.Statistics;

namespace OrleansPbft.Server;

/// <summary>
/// Stops the measurements that Orleans makes for other silos, in a silo that is alone in its Orleans cluster. They would
/// wake an idle process more than ten times a second.
/// </summary>
/// <remarks>
/// Orleans has no options for two of its monitors, but disposing of them stops their timers. If a later version renames
/// these internal classes, they just keep running.
/// </remarks>
internal static class OrleansMonitors
{
    /// <summary>Detects stalls of the thread pool, in order to extend the time-outs for probing other silos.</summary>
    internal const string LocalHealth = "Orleans.Runtime.MembershipService.LocalSiloHealthMonitor";

    /// <summary>Samples the processor's load. After its disposal, it still reports the memory on demand.</summary>
    internal const string Statistics = "Orleans.Statistics.EnvironmentStatisticsProvider";

    public static ISiloBuilder StopMonitorsForOtherSilos(this ISiloBuilder builder)
    {
        builder
            .Services.AddOptions<DeploymentLoadPublisherOptions>()
            .Configure<IServiceProvider>(
                static (publisher, services) =>
                {
                    if (!ShedsLoad(services))
                        publisher.DeploymentLoadPublisherRefreshTime = TimeSpan.FromMinutes(1);
                }
            );

        // Orleans must still look for calls that have timed out, but that needs no wake-up of its own.
        builder.Services.TryAddSingleton<CoalescingTimeProvider>();
        builder.Services.TryAddKeyedSingleton<TimeProvider>(TimeProviderNames.Messaging, static (services, _) =>
            services.GetRequiredService<CoalescingTimeProvider>()
        );
        return builder.AddStartupTask(StopAsync, ServiceLifecycleStage.RuntimeInitialize);
    }

    private static Task StopAsync(IServiceProvider services, CancellationToken cancellationToken)
    {
        if (typeof(Orleans.Runtime.Silo).Assembly.GetType(LocalHealth) is { } monitor)
            (services.GetService(monitor) as IDisposable)?.Dispose();
        var statistics = services.GetRequiredService<IEnvironmentStatisticsProvider>();
        if (statistics.GetType().FullName == Statistics && !ShedsLoad(services))
            (statistics as IDisposable)?.Dispose();
        return Task.CompletedTask;
    }

    private static bool ShedsLoad(IServiceProvider services) =>
        services.GetRequiredService<IOptions<LoadSheddingOptions>>().Value.LoadSheddingEnabled;
}
