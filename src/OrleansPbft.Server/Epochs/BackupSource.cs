namespace OrleansPbft.Server;

/// <summary>A backup of the state at a stable checkpoint. The state stays readable until the lease is disposed of.</summary>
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

/// <summary>Makes backups of the state of this silo's replica, and determines how far each backup lags behind the cluster.</summary>
/// <param name="folder">The member's folder; null in a local cluster.</param>
internal sealed class BackupSource(
    CurrentEpoch epochs,
    SiloNodes nodes,
    SiloClients clients,
    CallerKey callerKey,
    TimeProvider time,
    ILogger<BackupSource> log,
    ReplicaFolder? folder = null
)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// How long a backup waits for a replica that makes no progress. This is long enough for a view change, or for the
    /// minimum interval that the primary keeps between checkpoints that clients request.
    /// </summary>
    private TimeSpan StallTimeout => 2.5 * epochs.Cluster.Options.CheckpointRequestPause;

    /// <summary>The silo's replica. Of the replicas of a local cluster, the one with the newest stable checkpoint.</summary>
    private ReplicaHost? Newest =>
        nodes.All.MaxBy(static replica =>
            (replica.Halted is null, replica.Gauges.StableCheckpoint, replica.Gauges.LastExecuted)
        );

    private (long Executed, long Stable) Position =>
        Newest?.Gauges is { } gauges ? (gauges.LastExecuted, gauges.StableCheckpoint) : default;

    /// <summary>
    /// Asks the cluster to take a checkpoint now, and then leases the state of this replica's newest stable checkpoint,
    /// even if that request has failed.
    /// </summary>
    /// <returns>The backup; null if this silo has no replica with a stable state.</returns>
    public async Task<BackupDownload?> TakeAsync(CancellationToken cancellationToken)
    {
        var wanted = folder is null
            ? await ReachLocalCheckpointAsync(cancellationToken)
            : await ReachCheckpointAsync(folder.Member, cancellationToken);
        var epoch = epochs.Value;
        if (
            (folder is null ? Newest : epoch.Replica) is not { IsDisposed: false } replica
            || replica.LeaseStableState() is not { State: var state } lease
        )
            return null;
        var (cluster, key) = (epoch.Cluster, epoch.Cluster.KeyOf(replica.Id));
        var head = cluster.File is { } file
            ? new(file.ToContent(), CertifiedState.Of(file.Current, lease.Certificate, state.Header, key))
            : BackupHead.OfLocalCluster(
                cluster.Membership,
                cluster.Options,
                replica.State.Configuration,
                lease.Certificate,
                state.Header,
                key,
                LocalSilo.Of(
                    LocalSetup.Of(cluster.Service, cluster.RoleAuthority, cluster.Options),
                    [.. cluster.SiloKeys.Prepend(callerKey.Keys.ClientId).Distinct().Select(static id => $"{id}")]
                )
            );
        return new(
            BackupFile.Encode(head, state.ReadAll()),
            replica,
            lease,
            wanted is null ? null : Math.Max(0, wanted.Value.Value - state.Sequence.Value)
        );
    }

    /// <summary>Writes the bytes of a backup. If the state turns out to be damaged, asks the replica to repair it.</summary>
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
            if (nodes.All.Contains(backup.Replica)) // otherwise the read may have failed because the replica was replaced
                backup.Lease.ReportDamage();
            log.BackupAborted(damaged.Message);
            return false;
        }
    }

    /// <returns>The sequence number that f + 1 replicas report for the request; null if they do not answer.</returns>
    private async Task<SequenceNumber?> RequestCheckpointAsync(string member, CancellationToken cancellationToken)
    {
        try
        {
            return await clients.Configuration.RequestCheckpointAsync(member, cancellationToken);
        }
        catch (PbftException failure)
        {
            log.CheckpointNotRequested(failure.Message);
            return null;
        }
    }

    /// <summary>Asks the replicas of a local cluster directly, because it has no service that orders such a request.</summary>
    /// <returns>The highest sequence number that any replica has seen, which includes every acknowledged call.</returns>
    private async Task<SequenceNumber?> ReachLocalCheckpointAsync(CancellationToken cancellationToken)
    {
        // After a restart, an acknowledged batch may be in flight again. An empty state has no checkpoint before 1.
        var wanted = nodes
            .All.Select(static host => host.Inspect(static replica => replica.LastExecuted.Plus(replica.InFlight)))
            .Aggregate(SequenceNumber.Zero.Next, SequenceNumber.Max);
        foreach (var replica in nodes.All)
            replica.Loop.Post(Input.CheckpointRequested(wanted));
        await WaitUntilStableAsync(wanted, cancellationToken);
        return wanted;
    }

    /// <inheritdoc cref="RequestCheckpointAsync"/>
    private async Task<SequenceNumber?> ReachCheckpointAsync(string member, CancellationToken cancellationToken)
    {
        if (await RequestCheckpointAsync(member, cancellationToken) is not { } wanted)
            return null;
        if (await WaitUntilStableAsync(wanted, cancellationToken) || Position.Executed < wanted.Value)
            return wanted;

        // A faulty primary may order the request without advancing to a checkpoint. But it must keep ordering requests,
        // or be replaced. Each repeated request takes a sequence number, so repeat the request until the next regular
        // checkpoint is reached.
        var checkpoint = wanted.RoundUp(epochs.Cluster.Options.CheckpointInterval);
        if (Position.Executed >= checkpoint.Value)
            return wanted;
        for (SequenceNumber? last = wanted; last < checkpoint; )
            last = await RequestCheckpointAsync(member, cancellationToken);
        await WaitUntilStableAsync(wanted, cancellationToken);
        return wanted;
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
