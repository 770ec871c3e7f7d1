using OrleansPbft.Client;
using OrleansPbft.Cryptography;

namespace OrleansPbft.Silo;

/// <summary>
/// Connects client grains with replicas in other processes (shape S3). The silo is then an ordinary client, with a key
/// that the replicas admit.
/// </summary>
/// <param name="connection">Reaches all replicas. All client grains share it, and the host owns it.</param>
/// <param name="keys">
/// The key of this silo's clients. Each client grain has a session of its own under it. The host owns it.
/// </param>
/// <param name="observer">Sees all replies to these clients.</param>
internal sealed class RemoteCluster(ClusterConnection connection, KeyPair keys, IClientObserver observer)
{
    /// <summary>Makes the client of one grain.</summary>
    internal PbftClient CreateClient(PbftClientOptions options) =>
        connection.CreateClient(keys, options with { Observer = observer });
}
