namespace OrleansPbft.Server;

/// <summary>
/// Activates this process's replica grains as soon as the silo runs. The cluster is then ready when the host is,
/// and need not wait for a first request.
/// </summary>
/// <remarks>
/// The replicas' journals are already open by then. So a problem with a journal stops the host's start, and does not
/// appear later in a grain.
/// </remarks>
internal sealed class PbftStarter(
    CurrentEpoch epochs,
    SiloNodes nodes,
    INodeProvider host,
    ReplicaMetrics metrics,
    IOptions<PbftOptions> options,
    IHostEnvironment environment,
    ILogger<PbftStarter> log
) : LifecycleService
{
    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        metrics.Observe(() => nodes.All.Select(static replica => replica.Gauges));
        metrics.ObserveHealth(() => nodes.All.Select(static replica => (replica.Id.Index, replica.Health)));
        ClientMetrics.Publish(); // the silo creates its clients only for their first calls
        await nodes.StartAsync(cancellationToken);
        var cluster = epochs.Cluster;
        log.ClusterStarted(cluster.Id, cluster.Options.Cluster, cluster.Service, options.Value.HasJournals);

        var faults = options.Value.FaultInjection;
        if (faults.Enabled && !environment.IsDevelopment())
            log.FaultsEnabled();
        if (faults.ClockOffset != TimeSpan.Zero)
            log.ClockIsOff(faults.ClockOffset);
    }

    /// <summary>
    /// Stops the replicas before Orleans stops. Otherwise they would call grains that are gone, and Orleans would log
    /// an error for each call.
    /// </summary>
    /// <remarks>
    /// A replica whose disk hangs does not stop until its flush ends. The host then gives up after its shutdown
    /// time-out, which is not an error.
    /// </remarks>
    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await host.DrainAsync(cancellationToken);
        await nodes.StopAsync().WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
