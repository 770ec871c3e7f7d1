using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Links;
using OrleansPbft.Silo.Api;
using OrleansPbft.Silo.Silos;

namespace OrleansPbft.Silo.Epochs;

/// <summary>Asks the other members whether there is a later epoch, for a silo whose replica has not seen its own end.</summary>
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
) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly ReplicaLinks? _links = services.GetService<ReplicaLinks>();

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        Dictionary<string, Task> asking = [];
        (PbftCluster? Cluster, ReplicaSet Unlinked) before = default;
        using var timer = new PeriodicTimer(Interval, time);
        do
        {
            var cluster = epochs.Cluster;
            var unlinked = cluster.Options.Cluster.All.Except(_links?.Linked ?? default);
            var hasNoLinks = _links?.Identity is null;
            foreach (var (index, member) in cluster.Configuration!.Members.Index())
            {
                if (
                    member.Name != folder.Member
                    && unlinked.Contains(new(index))
                    && (hasNoLinks || (before.Cluster == cluster && before.Unlinked.Contains(new(index))))
                    && asking.GetValueOrDefault(member.Name)?.IsCompleted != false
                )
                    asking[member.Name] = AskAsync(
                        _links is null ? OfSilo(cluster, new(index)) : EpochSources.OfMember(member.Address),
                        cluster.File!,
                        stoppingToken
                    );
            }

            before = (cluster, unlinked);
        } while (await timer.WaitForNextTickAsync(stoppingToken));
    }

    private async Task AskAsync(EpochSource source, ClusterFile known, CancellationToken stop)
    {
        try
        {
            host.Learn(await source.FollowAsync(known, stop));
        }
        catch (InvalidDataException forked)
        {
            log.HistoriesDiffer(forked.Message);
        }
    }

    private EpochSource OfSilo(PbftCluster cluster, ReplicaId replica) =>
        async (from, cancelled) =>
        {
            if (
                ReplicaPlacement.TryFind(replica, cluster, services.GetRequiredService<IClusterMembershipService>())
                is null
            )
                return [];
            var page = await services
                .GetRequiredService<IGrainFactory>()
                .AskAsync<byte[]>(
                    cluster,
                    replica,
                    async grain => await grain.GetEpochs(from),
                    Interval,
                    time,
                    cancelled
                );
            return page is null ? [] : EpochCertificate.DecodePage(page);
        };
}
