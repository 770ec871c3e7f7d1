namespace OrleansPbft.Server;

/// <summary>
/// Starts notifying the grain observers that subscribed before this silo started or at another silo, as soon as the
/// cluster answers.
/// </summary>
internal sealed class ObserverStarter(
    GrainClasses classes,
    IServiceProvider services,
    TimeProvider time,
    ILogger<ObserverDispatcher> log
) : BackgroundService
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var cluster = services.GetService<CurrentEpoch>()?.Cluster.Info
            ?? services.GetRequiredService<EpochFollower>().Cluster;
        if (
            cluster.Services.Contains(GrainCall.Service)
            && classes.All.Any(static grain => grain.Methods.Any(static entry => entry.Method.TakesObservers))
        )
            await ListenAsync(stoppingToken);
    }

    private async Task ListenAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await services.GetRequiredService<ObserverDispatcher>().ListenAsync().WaitAsync(stop);
                return;
            }
            catch (Exception failure) // an exception that escapes would stop the silo, with its replica
            {
                // The health checks report an unavailable cluster.
                if (failure is not PbftException && !stop.IsCancellationRequested)
                    ObserverDispatcher.LogGap(log, failure);
                await Task.Delay(Pause, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }
}
