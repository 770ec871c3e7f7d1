using System.Text;

namespace OrleansPbft.Gateway;

/// <summary>The hooks that a silo provides to its own client's transport. Not used by an Orleans client.</summary>
/// <param name="Started">Completes when the silo can make grain calls.</param>
/// <param name="HasGateway">False while no silo has a replica.</param>
/// <param name="OnConnected">Lets the silo's own replica announce new epochs to the connection.</param>
internal sealed record GatewaySilo(Task Started, Func<bool> HasGateway, Action<EpochFollower> OnConnected);

/// <summary>Connects a client to the <see cref="IGatewayGrain"/>s, through an Orleans client or a silo.</summary>
/// <param name="given">Null to use the Orleans of the client's host.</param>
internal sealed class OrleansGateway(IClusterClient? given) : IClusterGateway
{
    // Orleans may route a call to a silo that has just died, and takes half a minute to notice. So a failed call is
    // retried this often with other grain keys, which probably reach other silos.
    private const int GatewaysAsked = 16;

    private static readonly TimeSpan DescribeTimeout = TimeSpan.FromSeconds(2);

    /// <summary>True if the replicas are in the Orleans cluster of the client's own host.</summary>
    public bool IsOfHost => given is null;

    public async Task<ClusterInfo> DescribeAsync(ClusterTarget target, CancellationToken cancellationToken)
    {
        var json = await AskAnyAsync(OrleansOf(target.Host), static gateway => gateway.Describe())
            .WaitAsync(cancellationToken);
        return ClusterInfo.TryParse(Encoding.UTF8.GetBytes(json), out var cluster, out var problem)
            ? cluster
            : throw new PbftConnectionException(
                $"The silo's answer does not describe a cluster: {problem}",
                mayHaveExecuted: false
            );
    }

    public EpochFollower Connect(ClusterInfo cluster, ClusterTarget target)
    {
        if (cluster.Configuration?.Access == AccessMode.Listed)
            throw new ArgumentException($"The cluster {cluster.Id} is a federation, so leave UseOrleans out.");
        var orleans = OrleansOf(target.Host);
        var silo = IsOfHost ? target.Host!.GetService<GatewaySilo>() : null;
        var connection = new EpochFollower(
            cluster,
            (follower, epoch) =>
                new GatewayTransport(orleans, epoch.Size.All, TimeProvider.System, follower)
                {
                    Started = silo?.Started ?? Task.CompletedTask,
                    HasGateway = () => silo?.HasGateway() != false,
                },
            new(new()),
            time: null
        )
        {
            OnFollowed = target.SaveEpoch,
        };
        silo?.OnConnected(connection);
        return connection;
    }

    private IGrainFactory OrleansOf(IServiceProvider? host) =>
        given
        ?? host?.GetService<IGrainFactory>()
        ?? throw new ArgumentException("This client has no host with Orleans. Pass an IClusterClient to UseOrleans.");

    private static async Task<T> AskAnyAsync<T>(IGrainFactory orleans, Func<IGatewayGrain, Task<T>> ask)
    {
        for (var gateway = 0; ; gateway++)
        {
            try
            {
                return await ask(orleans.GetGrain<IGatewayGrain>(gateway)).WaitAsync(DescribeTimeout);
            }
            catch (Exception failure) when (failure is OrleansException or TimeoutException)
            {
                if (gateway == GatewaysAsked)
                    throw new PbftConnectionException(
                        $"No silo says which cluster it serves: {failure.Message}",
                        mayHaveExecuted: false,
                        failure
                    );
            }
        }
    }
}
