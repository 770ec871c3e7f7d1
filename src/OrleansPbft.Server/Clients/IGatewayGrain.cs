using System.Collections.Immutable;

namespace OrleansPbft.Server;

/// <summary>
/// Carries authenticated messages between replicas and the clients of a program outside the silos. It is on whichever
/// silo the program reaches, so any grain key will do.
/// </summary>
[Alias("OrleansPbft.IGatewayGrain")]
internal interface IGatewayGrain : IGrainWithIntegerKey
{
    /// <summary>
    /// Describes the cluster, as <c>GET /v1/cluster</c> does. Who trusts this answer trusts this silo.
    /// </summary>
    [Alias("Describe")]
    Task<string> Describe();

    /// <summary>Gets the certificates from an epoch on, as <c>GET /v1/epochs</c> does.</summary>
    [Alias("GetEpochs")]
    Task<byte[]> GetEpochs(long from);

    /// <summary>Sends an authenticated request or read.</summary>
    /// <param name="to">The replicas that get it, as <see cref="ReplicaSet.Bits"/>.</param>
    /// <param name="traceParent">The W3C trace context that it belongs to; null for none.</param>
    [Alias("Send")]
    Task Send(ulong to, ReadOnlyMemory<byte> envelope, string? traceParent);

    /// <summary>
    /// Gets the replies to a client that have arrived at this silo, and waits a moment if there are none.
    /// </summary>
    /// <param name="listener">Chosen by who asks. Each listener gets all replies.</param>
    [Alias("Receive")]
    Task<ImmutableArray<ReadOnlyMemory<byte>>> Receive(UInt128 client, Guid listener);
}
