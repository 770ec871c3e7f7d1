using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>
/// Asks the cluster to run reminders when they are due, and resumes notifying grain observers after a restart. Also
/// warns of grains that were built without the step counting that stops endless loops.
/// </summary>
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

    /// <summary>
    /// Reminders run when some silo sends the cluster a request for that purpose (a poll). Each silo delays its poll by
    /// this time multiplied by its replica's id, so that usually only one silo polls.
    /// </summary>
    private static readonly TimeSpan Stagger = TimeSpan.FromMilliseconds(500);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (!epochs.Cluster.Replicates(GrainCall.Service))
            return;
        if (classes.Uncounted.Length > 0)
            log.GrainsNotCounted(string.Join(", ", classes.Uncounted));
        var hasObservers = classes.All.Any(static grain =>
            grain.Methods.Any(static entry => entry.Method.TakesObservers)
        );
        await Task.WhenAll(
                RemindAsync(clients.Grains, stoppingToken),
                hasObservers ? ListenAsync(stoppingToken) : Task.CompletedTask
            )
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>
    /// Resumes notifying the grain observers that subscribed before this silo restarted, as soon as the cluster
    /// answers.
    /// </summary>
    private async Task ListenAsync(CancellationToken stop)
    {
        while (true)
        {
            try
            {
                await observers.Value.ListenAsync().WaitAsync(stop);
                return;
            }
            catch (PbftException) // the health checks report an unavailable cluster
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

            // Reminders may use only a share of the replicas' time, so wait if they have exceeded it. If a silo polls
            // sooner, the replicas charge the work to that silo's client key, which would throttle the silo's other
            // calls.
            var delay = nodes.All.Max(static replica => (TimeSpan?)replica.Loop.Shares.Clients.ScheduledWorkDelay);
            if (delay > MinDelay)
            {
                await Task.Delay(delay.Value + offset, time, stop);
                continue;
            }

            try
            {
                await client.RemindAsync(stop); // the replicas log a reminder that fails
                // Pause before the next poll. The reminder may still appear due, because this silo's replica may not
                // have executed the poll yet, or the batches' timestamps may lag behind this silo's clock.
                await Task.WhenAny(changed, Task.Delay(Stagger, time, stop));
            }
            catch (PbftOperationException)
            {
                // The replicas have logged the cause, and the next polls isolate and postpone the work to blame.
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
