using OrleansPbft.Core;

namespace OrleansPbft.Cryptography;

/// <summary>
/// Sends authenticated envelopes. Never waits and never throws. What is lost is repeated by the protocol.
/// </summary>
internal interface IEnvelopeSink
{
    /// <summary>Sends an envelope to a replica.</summary>
    /// <param name="to">The replica.</param>
    /// <param name="envelope">The envelope. It does not change any more.</param>
    /// <param name="traceParent">The W3C trace context it belongs to, or null.</param>
    void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent);

    /// <summary>
    /// Gives the sender its own proposal, which its replica need not verify: this process has made it.
    /// </summary>
    /// <param name="proposal">The proposal, with its envelope.</param>
    /// <param name="traceParent">The W3C trace context it belongs to, or null.</param>
    void ToSelf(PrePrepare proposal, string? traceParent) => ToReplica(proposal.Sender, proposal.Envelope, traceParent);

    /// <summary>Sends an envelope to a client.</summary>
    /// <param name="to">The client.</param>
    /// <param name="envelope">The envelope. It does not change any more.</param>
    void ToClient(ClientId to, ReadOnlyMemory<byte> envelope);
}
