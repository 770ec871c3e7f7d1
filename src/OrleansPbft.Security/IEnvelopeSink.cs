using OrleansPbft.Core;

namespace OrleansPbft.Security;

/// <summary>
/// Sends authenticated envelopes. Never waits and never throws. What is lost is repeated by the protocol.
/// </summary>
internal interface IEnvelopeSink
{
    /// <summary>Sends an envelope to a replica.</summary>
    /// <param name="traceParent">The W3C trace context it belongs to, or null.</param>
    void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent);

    /// <summary>
    /// Gives the sender its own proposal, which its replica need not verify: this process has made it.
    /// </summary>
    /// <param name="traceParent">The W3C trace context it belongs to, or null.</param>
    void ToSelf(PrePrepare proposal, string? traceParent) => ToReplica(proposal.Sender, proposal.Envelope, traceParent);

    /// <summary>Sends a new, signed PRE-PREPARE to the backups.</summary>
    /// <param name="traceParent">The W3C trace context it belongs to, or null.</param>
    void ToBackups(ReplicaSet backups, PrePrepare proposal, string? traceParent)
    {
        foreach (var backup in backups)
            ToReplica(backup, proposal.Envelope, traceParent);
    }

    /// <summary>Sends an envelope to a client.</summary>
    void ToClient(ClientId to, ReadOnlyMemory<byte> envelope);
}
