using System.Collections.Immutable;
using OrleansPbft.Node;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>
/// Brings all replicas of a local cluster to one checkpoint before it stops, and saves the state there. The next start
/// then executes nothing again, so it may have other code or another quota (ADR 0039).
/// </summary>
internal sealed class FinalCheckpoint(SiloNodes nodes, ILogger<FinalCheckpoint> log)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// How many polls without progress make the replicas suspect the primary. No request waits, so their own timers do
    /// not run.
    /// </summary>
    private const int MaxPollsWithoutProgress = 200;

    /// <summary>Saves the state of a local cluster with journals, or logs why not. Nothing is lost.</summary>
    /// <param name="cancellationToken">The host's shutdown time-out.</param>
    public async Task SaveAsync(CancellationToken cancellationToken)
    {
        if (nodes.All[0].Journal is not ReplicaJournal)
            return;
        try
        {
            if (await ReachAsync(cancellationToken) is { } obstacle)
            {
                log.StateNotSaved(obstacle);
                return;
            }

            await Task.WhenAll(
                nodes.All.Select(one =>
                    one.StableState is { } state
                        ? ((ReplicaJournal)one.Journal).SaveAsync(state, cancellationToken)
                        : Task.CompletedTask
                )
            );
            log.StateSaved(new(nodes.All[0].Gauges.StableCheckpoint));
        }
        catch (Exception failure) when (failure is JournalException or OperationCanceledException)
        {
            log.StateNotSaved(
                failure is JournalException ? failure.Message : "The host's shutdown time-out was over first."
            );
        }
    }

    /// <summary>
    /// Closes the leaders, and waits until all replicas have the same stable checkpoint and nothing beyond it.
    /// </summary>
    /// <returns>Why they do not get there; null if they did.</returns>
    private async Task<string?> ReachAsync(CancellationToken cancellationToken)
    {
        var replicas = nodes.All;
        if (!nodes.HaveStarted)
            return "The replicas were not running.";
        foreach (var faulty in replicas.Where(static replica => replica.GetFault().Mode is not null))
            faulty.SetFault(null);
        foreach (var replica in replicas)
            replica.Loop.CloseLeader();
        var executed = 0L;
        for (var polls = 0; ; polls++)
        {
            if (replicas.FirstOrDefault(static one => (one.Halted ?? one.DiskFullReason) is not null) is { } stopped)
                return $"{stopped.Id} does not work: {stopped.Halted ?? stopped.DiskFullReason}";
            if (replicas.All(static replica => replica.Loop.Leader.IsDrained) && IsAtOneCheckpoint(replicas))
                return null;
            var highest = replicas.Max(static replica => replica.Gauges.LastExecuted);
            if (highest > executed)
                (executed, polls) = (highest, 0);
            if (polls == MaxPollsWithoutProgress)
            {
                foreach (var replica in replicas)
                    replica.OnGone(replica.Monitor.Primary);
                polls = 0;
            }

            await Task.Delay(PollInterval, cancellationToken);
        }
    }

    private static bool IsAtOneCheckpoint(ImmutableArray<ReplicaHost> replicas)
    {
        var sequence = replicas[0].Gauges.LastExecuted;
        return replicas.All(replica =>
            // Before its first step, a replica shows 0 whatever its journal has.
            replica is { Monitor.HasStepped: true, Gauges: { InFlight: 0 } gauges }
            && gauges.LastExecuted == sequence
            && gauges.StableCheckpoint == sequence
            && (sequence == 0 || replica.StableState is not null)
        );
    }
}
