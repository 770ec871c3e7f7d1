using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>
/// A backup of the state at a stable checkpoint. The state stays readable until the lease is disposed of.
/// </summary>
/// <param name="Pieces">The bytes of the backup file.</param>
/// <param name="Missing">
/// How many batches the backup lags behind what the cluster had executed when the backup was requested; null if the
/// cluster did not answer.
/// </param>
internal sealed record BackupDownload(
    IEnumerable<ReadOnlyMemory<byte>> Pieces,
    ReplicaHost Replica,
    StateLease Lease,
    long? Missing
);

/// <summary>
/// Makes backups of the state of this silo's replica, and determines how far each backup lags behind the cluster (ADR
/// 0050).
/// </summary>
internal sealed class BackupSource(
    CurrentEpoch epochs,
    SiloNodes nodes,
    ReplicaFolder folder,
    SiloClients clients,
    TimeProvider time,
    ILogger<BackupSource> log
)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// How long a backup waits for a replica that makes no progress. This is long enough for a view change, or for the
    /// minimum interval that the primary keeps between checkpoints that clients request.
    /// </summary>
    private TimeSpan StallTimeout => 2.5 * epochs.Cluster.Options.CheckpointRequestPause;

    private (long Executed, long Stable) Position =>
        nodes.Own?.Gauges is { } gauges ? (gauges.LastExecuted, gauges.StableCheckpoint) : default;

    /// <summary>
    /// Asks the cluster to take a checkpoint now, and then leases the state of this replica's newest stable checkpoint,
    /// even if that request has failed.
    /// </summary>
    /// <returns>The backup; null if this silo has no replica with a stable state.</returns>
    public async Task<BackupDownload?> TakeAsync(CancellationToken cancellationToken)
    {
        var wanted = await RequestCheckpointAsync(cancellationToken);
        if (wanted is { } sequence)
            await ReachCheckpointAsync(sequence, cancellationToken);
        if (
            epochs.Value is not { Cluster: var cluster, Replica: { IsDisposed: false } replica }
            || replica.LeaseStableState() is not { State: var state } lease
        )
            return null;
        var certified = CertifiedState.Of(
            cluster.Configuration!,
            lease.Certificate,
            state.Header,
            cluster.KeyOf(replica.Id)
        );
        return new(
            BackupFile.Encode(cluster.File!, certified, state.ReadAll()),
            replica,
            lease,
            wanted is null ? null : Math.Max(0, wanted.Value.Value - state.Sequence.Value)
        );
    }

    /// <summary>
    /// Writes the bytes of a backup. If the state turns out to be damaged, asks the replica to repair it.
    /// </summary>
    /// <returns>False if the state is damaged. What was written is then incomplete.</returns>
    public async Task<bool> TryWriteAsync(
        BackupDownload backup,
        Stream destination,
        CancellationToken cancellationToken
    )
    {
        try
        {
            foreach (var piece in backup.Pieces)
                await destination.WriteAsync(piece, cancellationToken);
            return true;
        }
        catch (DamagedStateException damaged)
        {
            if (nodes.Own == backup.Replica) // otherwise the read may have failed because the replica was replaced
                backup.Lease.ReportDamage();
            log.BackupAborted(damaged.Message);
            return false;
        }
    }

    /// <returns>The sequence number that f + 1 replicas report for the request; null if they do not answer.</returns>
    private async Task<SequenceNumber?> RequestCheckpointAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await clients.Configuration.RequestCheckpointAsync(folder.Member, cancellationToken);
        }
        catch (PbftException failure)
        {
            log.CheckpointNotRequested(failure.Message);
            return null;
        }
    }

    private async Task ReachCheckpointAsync(SequenceNumber wanted, CancellationToken cancellationToken)
    {
        if (await WaitUntilStableAsync(wanted, cancellationToken) || Position.Executed < wanted.Value)
            return;

        // A faulty primary may order the request without advancing to a checkpoint. But it must keep ordering requests,
        // or be replaced. Each repeated request takes a sequence number, so repeat the request until the next regular
        // checkpoint is reached.
        var checkpoint = wanted.RoundUp(epochs.Cluster.Options.CheckpointInterval);
        if (Position.Executed >= checkpoint.Value)
            return;
        for (SequenceNumber? last = wanted; last < checkpoint; )
            last = await RequestCheckpointAsync(cancellationToken);
        await WaitUntilStableAsync(wanted, cancellationToken);
    }

    /// <summary>
    /// Waits until a stable checkpoint covers the sequence number, and returns false if the replica stalls. There is no
    /// fixed time-out, because replicas that are far apart need longer to agree on the same number of batches.
    /// </summary>
    private async Task<bool> WaitUntilStableAsync(SequenceNumber wanted, CancellationToken cancellationToken)
    {
        var (seen, seenAt) = (Position, time.GetTimestamp());
        while (seen.Stable < wanted.Value)
        {
            await Task.Delay(PollInterval, time, cancellationToken);
            var now = Position;
            if (now != seen)
                (seen, seenAt) = (now, time.GetTimestamp());
            else if (time.GetElapsedTime(seenAt) > StallTimeout)
                return false;
        }

        return true;
    }
}
