using Microsoft.Extensions.Options;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>
/// Activates this process's replicas and leaders as soon as the silo runs. The cluster is then ready when the host is,
/// and need not wait for a first request.
/// </summary>
/// <remarks>
/// It depends on the nodes, which open their journals. So a problem with a journal stops the start, and does not
/// appear later in a grain.
/// </remarks>
internal sealed class PbftStarter(
    CurrentEpoch epochs,
    SiloNodes nodes,
    FinalCheckpoint final,
    IOptions<PbftOptions> options,
    IHostEnvironment environment,
    ILogger<PbftStarter> log,
    HttpOptions? http = null
) : LifecycleService
{
    /// <summary>
    /// How long a primary goes on after it has resigned. It helps to begin the next view, and passes on the requests of
    /// clients that have yet to hear of it.
    /// </summary>
    private static readonly TimeSpan HandoverDelay = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// How long a silo stays in its Orleans cluster after it has disconnected its clients. They should reconnect
    /// before the other silos are busy with its departure.
    /// </summary>
    private static readonly TimeSpan DrainDelay = TimeSpan.FromMilliseconds(250);

    public override Task StartingAsync(CancellationToken cancellationToken)
    {
        if (!epochs.Cluster.IsLocal)
            ViewChangeRehearsal.Run();
        return Task.CompletedTask;
    }

    /// <summary>Has a primary resign, so that its peers need not find out that it is gone.</summary>
    public override async Task StoppingAsync(CancellationToken cancellationToken)
    {
        if (epochs.Cluster.IsLocal || nodes.Own is not { } own || own.Primary != own.Id)
            return;
        own.Resign();
        await Task.Delay(HandoverDelay, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        await nodes.StartAsync(cancellationToken);
        var cluster = epochs.Cluster;
        log.ClusterStarted(cluster.Id, cluster.Options.Cluster, cluster.Service, options.Value.HasJournals);
        if (!cluster.IsLocal)
        {
            epochs.Changed += CheckMemory;
            CheckMemory();
        }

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
        if (!epochs.Cluster.Elsewhere.IsEmpty)
            await Task.Delay(DrainDelay, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await final.SaveAsync(cancellationToken);
        await nodes.StopAsync().WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void CheckMemory()
    {
        var budget = new MemoryBudget(epochs.Cluster.Options, http ?? new(), (long)options.Value.StateCacheMiB << 20);
        budget.WarnIfAbove(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, log);
    }
}
