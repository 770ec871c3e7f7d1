namespace OrleansPbft.Node;

/// <summary>
/// Asks the other members of the cluster whether a later epoch has begun, in case this member's replica has missed the
/// end of its epoch.
/// </summary>
/// <remarks>
/// A link works only within one epoch, so a peer with an open link need not be asked. A peer whose link has only just
/// closed is not asked either, because all links close during a normal change of epochs. The peers are asked
/// concurrently, so a slow peer delays no other.
/// </remarks>
internal sealed class EpochWatcher(INodeEnvironment host, EpochManager epochs, NodeScheduler scheduler)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly HashSet<string> _asked = []; // the members that have not answered yet
    private (EpochContext? Cluster, ReplicaSet Unlinked) _lastTick;

    public async Task RunAsync()
    {
        while (true)
        {
            await scheduler.Delay(Interval);
            AskUnlinkedPeers();
        }
    }

    private void AskUnlinkedPeers()
    {
        var (cluster, linked) = (epochs.Cluster, host.Network.Linked);
        var unlinked = cluster.Options.Cluster.All.Except(linked ?? default);
        foreach (var (index, member) in cluster.Configuration!.Members.Index())
        {
            var peer = new ReplicaId(index);
            var wasUnlinked = linked is null || (_lastTick.Cluster == cluster && _lastTick.Unlinked.Contains(peer));
            if (member.Name != host.Folder.Member && unlinked.Contains(peer) && wasUnlinked && _asked.Add(member.Name))
                scheduler.Start(() => AskAsync(cluster, peer, member.Name));
        }

        _lastTick = (cluster, unlinked);
    }

    private async Task AskAsync(EpochContext cluster, ReplicaId peer, string name)
    {
        try
        {
            epochs.Learn(await host.Network.FollowAsync(cluster, peer));
        }
        catch (InvalidDataException forked)
        {
            host.Log.HistoriesDiffer(forked.Message);
        }
        catch (Exception failure) // nothing that a peer answers may stop this member
        {
            host.Log.EpochsNotFetched(name, failure);
        }
        finally
        {
            _asked.Remove(name);
        }
    }
}
