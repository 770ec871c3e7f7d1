using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Silo.Replicated;

/// <summary>
/// Does what replicated grains need besides calls: compares this silo's grains with those of the others, and asks the
/// cluster to run reminders.
/// </summary>
internal sealed class GrainsBackgroundService(
    IServiceProvider services,
    PbftCluster cluster,
    ReminderClock clock,
    TimeProvider time,
    ILogger<GrainsBackgroundService> log
) : BackgroundService
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxWait = TimeSpan.FromDays(1); // timers have a limit

    /// <summary>How much longer the silo of each further replica waits, so that usually only one asks.</summary>
    private static readonly TimeSpan Stagger = TimeSpan.FromMilliseconds(500);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (!cluster.Replicates(GrainCall.Service))
            return;
        var classes = services.GetRequiredService<GrainClasses>();
        var client = services.GetRequiredService<GrainClient>();
        if (classes.Uncounted.Length > 0)
            log.GrainsNotCounted(string.Join(", ", classes.Uncounted));
        await Task.WhenAll(CompareAsync(classes, client, stoppingToken), RemindAsync(client, stoppingToken))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>
    /// Says so if most replicas have other grains than this silo. Its replica would answer differently.
    /// </summary>
    private async Task CompareAsync(GrainClasses classes, GrainClient client, CancellationToken stop)
    {
        if (cluster.IsLocal)
            return;
        while (true)
        {
            try
            {
                if (FindDifference(classes.Contracts, await client.DescribeAsync(stop)) is var (mine, theirs))
                    log.GrainsDiffer(mine, theirs);
                return;
            }
            // They are there, but no f + 1 of them gave the same list.
            catch (PbftException failure) when (failure is PbftOperationException or PbftFaultyClusterException)
            {
                log.GrainsDisagree();
                return;
            }
            catch (PbftException) // not enough replicas are there yet
            {
                await Task.Delay(Pause, time, stop);
            }
        }
    }

    /// <summary>Lists the methods and types that only one side has; null if both have the same.</summary>
    internal static (string Mine, string Theirs)? FindDifference(GrainContract[] mine, GrainContract[] theirs)
    {
        var (here, there) = (Lines(mine), Lines(theirs));
        return here.SetEquals(there)
            ? null
            : (string.Join("; ", here.Except(there)), string.Join("; ", there.Except(here)));

        static HashSet<string> Lines(GrainContract[] grains) =>
            [
                .. grains.SelectMany(static grain =>
                    grain.Methods.Select(method => $"{grain.Name}.{method}{(method.IsReadOnly ? ", read-only" : "")}")
                ),
                .. grains.SelectMany(static grain => grain.Types.Select(type => $"{grain.Name}: {type}")),
            ];
    }

    private async Task RemindAsync(GrainClient client, CancellationToken stop)
    {
        var turn = Stagger * cluster.Hosted[0].Index;
        while (true)
        {
            var (due, changed) = clock.Next;
            var wait = due == Instant.Never ? MaxWait : due.ToDateTimeOffset() + turn - time.GetUtcNow();
            if (wait > TimeSpan.Zero)
            {
                await changed
                    .WaitAsync(wait < MaxWait ? wait : MaxWait, time, stop)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                stop.ThrowIfCancellationRequested();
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
