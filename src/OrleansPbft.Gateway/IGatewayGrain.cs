using System.Collections.Immutable;

namespace OrleansPbft.Gateway;

/// <summary>
/// Carries authenticated messages between replicas and the clients in a process without a replica. The grain is
/// activated on any silo with a replica, so any grain key will do.
/// </summary>
/// <remarks>
/// The alias contains the version of <see cref="Core.LinkFrame.Subprotocol"/>, so that a client which would misread the
/// replies cannot call this grain.
/// </remarks>
[Alias("OrleansPbft.IGatewayGrainV3")]
internal interface IGatewayGrain : IGrainWithIntegerKey
{
    /// <summary>How long <see cref="Receive"/> waits for a reply before it returns an empty result.</summary>
    static readonly TimeSpan MaxWait = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Describes the cluster, as <c>GET /v1/cluster</c> does. A caller that relies on the answer trusts this one silo.
    /// </summary>
    [Alias("Describe")]
    Task<string> Describe();

    /// <summary>Gets the epoch certificates from the given epoch on, as <c>GET /v1/epochs</c> does.</summary>
    [Alias("GetEpochs")]
    Task<byte[]> GetEpochs(long from);

    /// <summary>Sends an authenticated request or read.</summary>
    /// <param name="to">The receiving replicas, as <see cref="ReplicaSet.Bits"/>.</param>
    /// <param name="traceParent">The envelope's W3C trace context, if any.</param>
    /// <param name="listener">The mailbox for the replies, as in <see cref="Receive"/>.</param>
    [Alias("Send")]
    Task Send(ulong to, ReadOnlyMemory<byte> envelope, string? traceParent, Guid listener);

    /// <summary>Gets the replies to a client that have arrived at this silo, and waits a moment if there are none.</summary>
    /// <param name="listener">
    /// An id that the caller chooses for its mailbox. The mailbox gets replies after its first <see cref="Send"/>.
    /// </param>
    [Alias("Receive")]
    Task<ImmutableArray<ReadOnlyMemory<byte>>> Receive(UInt128 client, Guid listener);
}
