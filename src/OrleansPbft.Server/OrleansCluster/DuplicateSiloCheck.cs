using System.Net.Sockets;

namespace OrleansPbft.Server;

/// <summary>
/// Checks that this silo's replica does not already run in another process, before the silo joins its Orleans cluster.
/// Two processes with the same signing key could cast conflicting votes, and Orleans would declare the first process
/// dead.
/// </summary>
internal sealed class DuplicateSiloCheck(ReplicaFolder folder, TimeProvider time, IMembershipTable? table = null)
    : LifecycleService
{
    // For this long after its last heartbeat, a silo that is marked dead may only be paused, and may still resume.
    private static readonly TimeSpan MaxPaused = TimeSpan.FromMinutes(1);

    public override async Task StartingAsync(CancellationToken cancellationToken)
    {
        if (table is null)
            return;
        var name = ReplicaPlacement.NameOf(folder.Member, folder.File.Id);
        var silos = await ReadAsync(table, cancellationToken);

        // Several silos may have used an address in turn. Only the latest silo can still answer there.
        var latest = silos
            .GroupBy(static silo => silo.SiloAddress.Endpoint)
            .Select(static silos => silos.MaxBy(static silo => silo.SiloAddress.Generation)!);
        foreach (var silo in latest)
        {
            var isOfReplica = silo.SiloName.StartsWith(ReplicaPlacement.NameStart, StringComparison.Ordinal);
            var isOfOtherCluster =
                isOfReplica
                && silo.Status == SiloStatus.Active
                && !silo.SiloName.EndsWith(name[^9..], StringComparison.Ordinal);
            var isGone = silo.Status == SiloStatus.Dead && time.GetUtcNow().UtcDateTime - silo.IAmAliveTime > MaxPaused;
            if (
                isGone
                || (!isOfOtherCluster && silo.SiloName != name)
                || await PrimaryMonitor.DialAsync(silo.SiloAddress.Endpoint, cancellationToken) != SocketError.Success
            )
                continue;
            throw new CannotJoinException(
                isOfOtherCluster
                    ? $"The silo at {silo.SiloAddress.Endpoint} has another cluster file than this one. Start all silos from folders that were made together."
                    : $"The silo of {folder.Member} seems to run already: something answers at {silo.SiloAddress.Endpoint}, where it ran last. Two processes with one key could "
                        + "contradict each other. Stop that one first, or give this one the folder of another member. If it is another program, stop it, or wait for a minute."
            );
        }
    }

    private static async Task<MembershipEntry[]> ReadAsync(IMembershipTable table, CancellationToken cancellationToken)
    {
        try
        {
            await table.InitializeMembershipTableAsync(tryInitTableVersion: true, cancellationToken);
            return [.. (await table.ReadAllAsync(cancellationToken)).Members.Select(static member => member.Item1)];
        }
        catch (Exception failure) // the application's membership provider can throw anything
        {
            throw new CannotJoinException(
                $"The list of this cluster's silos cannot be read: {failure.Message}",
                failure
            );
        }
    }
}
