using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.Server;

/// <summary>
/// Asks the other members whether there is a later epoch, for a silo whose replica has not seen its own end.
/// </summary>
/// <remarks>
/// A peer with an open link is in this silo's epoch, and is not asked. Neither is one whose link has only just closed,
/// as all do during a handover. Each peer is asked by itself, so none delays another.
/// </remarks>
internal sealed class EpochWatcher(
    MemberHost host,
    CurrentEpoch epochs,
    ReplicaFolder folder,
    IServiceProvider services,
    TimeProvider time,
    ILogger<EpochWatcher> log
) : PeriodicService(Interval, time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly ReplicaLinks? _links = services.GetService<ReplicaLinks>();
    private readonly Dictionary<string, Task> _requests = [];
    private (PbftCluster? Cluster, ReplicaSet Unlinked) _lastTick;

    protected override ValueTask OnTickAsync(CancellationToken stop)
    {
        var cluster = epochs.Cluster;
        var unlinked = cluster.Options.Cluster.All.Except(_links?.Linked ?? default);
        foreach (var (index, member) in cluster.Configuration!.Members.Index())
        {
            var peer = new ReplicaId(index);
            var wasUnlinked =
                _links?.Identity is null || (_lastTick.Cluster == cluster && _lastTick.Unlinked.Contains(peer));
            var isPending = _requests.GetValueOrDefault(member.Name) is { IsCompleted: false };
            if (member.Name == folder.Member || !unlinked.Contains(peer) || !wasUnlinked || isPending)
                continue;
            var source = _links is null
                ? OfSilo(cluster, peer)
                : EpochSources.OfMember(member.Address, folder.Certificate);
            _requests[member.Name] = AskAsync(source, cluster.File!, stop);
        }

        _lastTick = (cluster, unlinked);
        return default;
    }

    private async Task AskAsync(EpochSource source, ClusterFile known, CancellationToken stop)
    {
        try
        {
            host.Learn(await EpochSources.FollowAsync(known, [source], stop));
        }
        catch (InvalidDataException forked)
        {
            log.HistoriesDiffer(forked.Message);
        }
    }

    private EpochSource OfSilo(PbftCluster cluster, ReplicaId replica) =>
        async (from, cancelled) =>
        {
            var silos = services.GetRequiredService<IClusterMembershipService>();
            if (ReplicaPlacement.TryFind(replica, cluster, silos) is null)
                return [];
            var page = await services
                .GetRequiredService<IGrainFactory>()
                .AskAsync<byte[]>(
                    cluster,
                    replica,
                    async grain => await grain.GetEpochs(from),
                    Interval,
                    Time,
                    cancelled
                );
            return page is null ? [] : EpochCertificate.DecodePage(page);
        };
}
