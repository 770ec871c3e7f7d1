using OrleansPbft.Admin;
using OrleansPbft.Client;
using OrleansPbft.Node;
using OrleansPbft.Services;

namespace OrleansPbft.Server;

/// <summary>Asks the other members: over HTTPS in a federation, and by grain calls in an Orleans cluster.</summary>
/// <remarks>Each call leaves the node's thread at once, because handshakes and signatures take milliseconds.</remarks>
internal sealed class MemberNetwork(
    CurrentEpoch epochs,
    ReplicaFolder folder,
    IServiceProvider services,
    IHostApplicationLifetime lifetime,
    TimeProvider time
) : IMemberNetwork
{
    private static readonly TimeSpan GrainTimeout = TimeSpan.FromSeconds(1);

    private readonly ReplicaLinks? _links = services.GetService<ReplicaLinks>();
    private readonly CancellationToken _stopping = lifetime.ApplicationStopping;
    private readonly Lazy<ConfigurationClient> _client = new(() =>
        new(services.GetRequiredService<SiloClient>(), () => epochs.Cluster.Configuration!)
    );

    public ReplicaSet? Linked => _links?.Identity is null ? null : _links.Linked;

    public Task<ClusterFile> FollowAsync(PbftCluster known, ReplicaId peer)
    {
        var source = _links is null
            ? OfSilo(known, peer)
            : EpochSources.OfMember(known.Configuration!.Members[peer.Index].Address, folder.Certificate);
        return Task.Run(() => EpochSources.FollowAsync(known.File!, [source], _stopping));
    }

    public Task<IReadOnlyList<ReplicaStatusDocument>> ReadStatusAsync(ClusterFile file) =>
        Task.Run<IReadOnlyList<ReplicaStatusDocument>>(async () =>
        {
            try
            {
                var status = _links is null
                    ? await ActivatorUtilities.CreateInstance<ClusterStatus>(services).ReadAsync(_stopping)
                    : await FederationStatus.FetchAsync(file.Current, folder.Identity, _stopping);
                return [.. status.Replicas];
            }
            catch (PbftConnectionException)
            {
                return []; // none answers
            }
        });

    public Task SubmitAsync(ConfigurationCommand command) =>
        Task.Run(() => _client.Value.SubmitAsync(command, _stopping));

    public Task<Proposal[]> ReadProposalsAsync() => Task.Run(() => _client.Value.ReadProposalsAsync(_stopping));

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
                    GrainTimeout,
                    time,
                    cancelled
                );
            return page is null ? [] : EpochCertificate.DecodePage(page);
        };
}
