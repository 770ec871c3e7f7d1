using System.Net.Sockets;

namespace OrleansPbft.Server;

/// <summary>
/// Marks the silos that ran earlier at this silo's address as dead in Orleans' membership table, before this silo joins.
/// </summary>
/// <remarks>
/// Orleans tries the same, but only once. If another silo changes the table at that moment, which is likely when all
/// silos restart together, the old row stays active until the table is next refreshed, by default after a minute
/// (findings/a-restarted-silo-leaves-its-old-row-active.sh). No other silo can join meanwhile, because a joining silo
/// must reach every active silo.
/// </remarks>
internal sealed class PredecessorCleanup(ILocalSiloDetails local, IMembershipTable? table = null) : LifecycleService
{
    public override async Task StartingAsync(CancellationToken cancellationToken)
    {
        if (table is null)
            return;
        while (true)
        {
            var read = await table.ReadAllAsync(cancellationToken);
            if (read.Members.FirstOrDefault(row => IsLivePredecessor(row.Item1)) is not var (entry, etag))
                return;

            // This silo does not listen yet. If the address answers, the row is of a running silo, and this silo will
            // fail to get its port.
            if (await PrimaryMonitor.DialAsync(entry.SiloAddress.Endpoint, cancellationToken) == SocketError.Success)
                return;

            // The write fails only if another silo's write has succeeded, so there is no need to wait before the next try.
            entry.Status = SiloStatus.Dead;
            await table.UpdateRowAsync(entry, etag, read.Version.Next(), cancellationToken);
        }
    }

    private bool IsLivePredecessor(MembershipEntry entry) =>
        entry.Status != SiloStatus.Dead && entry.SiloAddress.IsPredecessorOf(local.SiloAddress);
}
