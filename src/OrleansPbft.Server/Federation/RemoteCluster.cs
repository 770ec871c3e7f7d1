using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>
/// Connects the clients of a federation's silo with all replicas. They share the connection and the silo's client key,
/// which the host owns, and each has a session of its own.
/// </summary>
internal sealed class RemoteCluster(ClusterConnection connection, KeyPair keys, IClientObserver observer)
{
    public PbftClient CreateClient(PbftClientOptions options) =>
        connection.CreateClient(keys, options with { Observer = observer });
}
