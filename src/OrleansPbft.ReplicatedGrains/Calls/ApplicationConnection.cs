using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The connection that the clients in one process of an application share. Thread-safe.</summary>
internal sealed class ApplicationConnection(ClientSetup setup, EpochFollower follower, ICallIdGuard? callIds)
    : IAsyncDisposable
{
    /// <summary>The cluster, in the newest configuration that this connection has verified.</summary>
    public ClusterInfo Cluster => follower.Current.Cluster;

    public PbftClient CreateClient(bool isInClientGrain = false) =>
        new(
            follower,
            setup.Key,
            setup.Options with
            {
                IsInClientGrain = isInClientGrain,
                CallIds = callIds,
            },
            time: null
        );

    public ValueTask DisposeAsync() => follower.DisposeAsync();
}
