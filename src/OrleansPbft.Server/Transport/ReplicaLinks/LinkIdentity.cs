namespace OrleansPbft.Server;

/// <summary>The ids, keys and addresses with which a silo and its peers connect to each other, in one epoch.</summary>
/// <param name="Replica">The one replica of this silo.</param>
/// <param name="Membership">The cluster, with the keys that certificates must match.</param>
/// <param name="Addresses">Where each replica listens, in the order of their ids.</param>
/// <param name="Certificate">This replica's certificate with its private key. The host disposes it.</param>
/// <param name="Limits">How large messages may be.</param>
internal sealed record LinkIdentity(
    ReplicaId Replica,
    Membership Membership,
    ImmutableArray<ReplicaAddress> Addresses,
    X509Certificate2 Certificate,
    WireLimits Limits
)
{
    /// <summary>Tells two processes with the same keys apart.</summary>
    public string Process { get; } = Guid.NewGuid().ToString("N");
}
