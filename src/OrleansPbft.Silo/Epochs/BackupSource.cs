using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Silo.Clients;
using OrleansPbft.Silo.Hosts;

namespace OrleansPbft.Silo.Epochs;

/// <summary>Makes backups of the state of a member's replica.</summary>
internal sealed class BackupSource(
    CurrentEpoch epochs,
    MachineHosts machines,
    ReplicaFolder folder,
    IServiceProvider services,
    ILogger<BackupSource> log
)
{
    private readonly Lazy<ConfigurationClient> _client = new(() => new(services.GetRequiredService<SiloClient>()));

    /// <summary>Makes a backup of the newest certified state. First it has the cluster reach a checkpoint, if that works.</summary>
    /// <returns>Its bytes, how many executed batches it lacks, and what to dispose of afterwards. Null if the replica has no certified state.</returns>
    public async Task<(IEnumerable<ReadOnlyMemory<byte>> Bytes, long Missing, IDisposable Lease)?> BackUpAsync(
        CancellationToken cancellationToken
    )
    {
        var wanted = machines.Own?.Gauges.LastExecuted ?? 0;
        try
        {
            // Each of these is a batch that changes nothing. A lagging replica is not waited for longer than a window.
            for (
                var left = epochs.Cluster.Options.LogWindow;
                left > 0 && machines.Own?.Gauges.StableCheckpoint < wanted;
                left--
            )
                await _client.Value.SubmitAsync(new ReadMember(folder.Member), cancellationToken);
        }
        catch (PbftException failure)
        {
            log.BackupIsOlder(failure.Message);
        }

        if (machines.Own is not { } replica || replica.LeaseStableState() is not { State: var state } lease)
            return null;
        var cluster = machines.Cluster;
        var certified = CertifiedState.Of(
            cluster.Configuration!,
            lease.Certificate,
            state.Header,
            cluster.KeyOf(replica.Id)
        );
        return (
            BackupFile.Encode(cluster.File!, certified, state.ReadAll()),
            Math.Max(0, wanted - state.Sequence.Value),
            lease
        );
    }
}
