using System.Collections.Immutable;
using OrleansPbft.Node;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>
/// Brings all replicas of a local cluster (all in this process) to the same checkpoint before the cluster stops, and
/// saves the state at that checkpoint. The next start then replays no requests, so it may use different code or another
/// limit on the state's size without changing past results (ADR 0039).
/// </summary>
internal sealed class FinalCheckpoint(SiloNodes nodes, ILogger<FinalCheckpoint> log)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// After this many polls without progress, the replicas are told that the primary is gone, so that they change the
    /// view. Their own view-change timers do not run, because no request is waiting.
    /// </summary>
    private const int MaxPollsWithoutProgress = 200;

    /// <summary>
    /// Saves the state of a local cluster with journals, or logs why that failed. A failure loses no data, because the
    /// journals remain.
    /// </summary>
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
                nodes.All.Select(replica =>
                    replica.StableState is { } state
                        ? ((ReplicaJournal)replica.Journal).SaveAsync(state, cancellationToken)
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
    /// Makes the primary propose batches up to the next checkpoint and then stop. Waits until all replicas have the
    /// same stable checkpoint and nothing beyond it.
    /// </summary>
    /// <returns>Why the replicas cannot reach such a checkpoint; null once they have reached it.</returns>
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
            if (
                replicas.FirstOrDefault(static replica => (replica.Halted ?? replica.DiskFullReason) is not null) is
                { } stopped
            )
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
            // Until a replica has begun to run, its gauges show 0, whatever its journal contains.
            replica is { Monitor.HasStepped: true, Gauges: { InFlight: 0 } gauges }
            && gauges.LastExecuted == sequence
            && gauges.StableCheckpoint == sequence
            && (sequence == 0 || replica.StableState is not null)
        );
    }
}
