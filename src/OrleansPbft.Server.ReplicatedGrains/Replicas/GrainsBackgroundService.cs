namespace OrleansPbft.Server;

/// <summary>
/// Asks the cluster to run reminders when they are due. Also warns of grains that are not woven, so that nothing stops
/// their endless loops.
/// </summary>
internal sealed class GrainsBackgroundService(
    GrainClasses classes,
    SiloClients clients,
    SiloNodes nodes,
    CurrentEpoch epochs,
    WorkClock clock,
    TimeProvider time,
    ILogger<GrainsBackgroundService> log
) : BackgroundService
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    /// <summary>
    /// After how many changes of the primary this silo has the primary. A silo whose replica does not run comes last.
    /// </summary>
    public int Rank
    {
        get
        {
            var cluster = epochs.Cluster;
            var replicas = cluster.Options.Cluster.Replicas;
            if (nodes.All is not [var running, ..])
                return replicas;
            var primary = running.Monitor.Primary;
            return cluster.Hosted.Select(id => PollSchedule.RankOf(id, primary, replicas)).Append(replicas).Min();
        }
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (!epochs.Cluster.Replicates(GrainCall.Service))
            return;
        if (classes.Uncounted.Length > 0)
            log.GrainsNotCounted(string.Join(", ", classes.Uncounted));
        await RemindAsync(clients.Grains, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task RemindAsync(GrainClient client, CancellationToken stop)
    {
        var schedule = new PollSchedule(clock);
        while (true)
        {
            var throttled = nodes.All.Max(static replica => (TimeSpan?)replica.Loop.Shares.Clients.ScheduledWorkDelay);
            var (wait, changed) = schedule.Next(time.GetUtcNow(), Rank, throttled ?? TimeSpan.Zero);
            if (wait > TimeSpan.Zero)
            {
                await changed.WaitAsync(wait, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                stop.ThrowIfCancellationRequested();
                continue;
            }

            try
            {
                var items = schedule.CountItems(epochs.Cluster.Options);
                var outcome = await client.PollAsync(items, stop); // the replicas log work that fails
                schedule.OnPolled(outcome.Results);
                // Pause before the next poll. The reminder may still appear due, because this silo's replica may not
                // have executed the poll yet, or the batches' timestamps may lag behind this silo's clock.
                await Task.WhenAny(changed, Task.Delay(TimeLimits.PollStagger, time, stop));
            }
            catch (PbftException failure)
            {
                log.PollFailed(failure.Message);
                await Task.Delay(Pause, time, stop);
            }
        }
    }
}
