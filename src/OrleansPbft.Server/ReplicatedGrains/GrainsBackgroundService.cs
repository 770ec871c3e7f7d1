using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>Has the cluster run due reminders, and warns of grains whose steps are not counted.</summary>
internal sealed class GrainsBackgroundService(
    GrainClasses classes,
    SiloClients clients,
    SiloNodes nodes,
    Lazy<ObserverDispatcher> observers,
    CurrentEpoch epochs,
    ReminderClock clock,
    TimeProvider time,
    ILogger<GrainsBackgroundService> log
) : BackgroundService
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MinDelay = TimeSpan.FromMilliseconds(1); // timers have no finer resolution
    private static readonly TimeSpan MaxWait = TimeSpan.FromDays(1); // timers have a limit

    /// <summary>How much longer the silo of each further replica waits, so that usually only one asks.</summary>
    private static readonly TimeSpan Stagger = TimeSpan.FromMilliseconds(500);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (!epochs.Cluster.Replicates(GrainCall.Service))
            return;
        if (classes.Uncounted.Length > 0)
            log.GrainsNotCounted(string.Join(", ", classes.Uncounted));
        var hasObservers = classes.All.Any(static grain => grain.Methods.Any(static one => one.Method.TakesObservers));
        await Task.WhenAll(
                RemindAsync(clients.Grains, stoppingToken),
                hasObservers ? ListenAsync(stoppingToken) : Task.CompletedTask
            )
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Serves the observers from before a restart, as soon as the cluster answers.</summary>
    private async Task ListenAsync(CancellationToken stop)
    {
        while (true)
        {
            try
            {
                await observers.Value.ListenAsync().WaitAsync(stop);
                return;
            }
            catch (PbftException) // the health checks report that
            {
                await Task.Delay(Pause, time, stop);
            }
        }
    }

    private async Task RemindAsync(GrainClient client, CancellationToken stop)
    {
        while (true)
        {
            var offset = Stagger * epochs.Cluster.Hosted.FirstOrDefault().Index;
            var (due, changed) = clock.Next;
            var wait = due == Instant.Never ? MaxWait : due.ToDateTimeOffset() + offset - time.GetUtcNow();
            if (wait > TimeSpan.Zero)
            {
                await changed
                    .WaitAsync(wait < MaxWait ? wait : MaxWait, time, stop)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                stop.ThrowIfCancellationRequested();
                continue;
            }

            // A silo that polls sooner is charged for the work, and its own callers would have to wait.
            var delay = nodes.All.Max(static replica => (TimeSpan?)replica.Loop.Shares.Clients.ScheduledWorkDelay);
            if (delay > MinDelay)
            {
                await Task.Delay(delay.Value + offset, time, stop);
                continue;
            }

            try
            {
                await client.RemindAsync(stop); // the replicas log a reminder that fails
                // This silo's replica may be behind, or the agreed time.
                await Task.WhenAny(changed, Task.Delay(Stagger, time, stop));
            }
            catch (PbftException failure)
            {
                log.RemindersLate(failure.Message);
                await Task.Delay(Pause, time, stop);
            }
        }
    }
}
