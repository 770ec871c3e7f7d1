namespace OrleansPbft.Security;

/// <summary>Sends envelopes. No method blocks or throws. An envelope may be lost, because the protocol retransmits.</summary>
internal interface IEnvelopeSink
{
    /// <summary>Sends an envelope to a replica.</summary>
    /// <param name="trace">The W3C trace context it belongs to, or default.</param>
    void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace);

    /// <summary>
    /// Delivers the primary's signed PRE-PREPARE to the primary itself, whose voting code is separate from the code
    /// that makes proposals. An implementation may skip the verification, because this process has made the proposal.
    /// </summary>
    /// <param name="trace">The W3C trace context it belongs to, or default.</param>
    void ToSelf(PrePrepare proposal, ActivityContext trace) => ToReplica(proposal.Sender, proposal.Envelope, trace);

    /// <summary>Sends a new, signed PRE-PREPARE to the backups.</summary>
    /// <param name="trace">The W3C trace context it belongs to, or default.</param>
    void ToBackups(ReplicaSet backups, PrePrepare proposal, ActivityContext trace)
    {
        foreach (var backup in backups)
            ToReplica(backup, proposal.Envelope, trace);
    }

    /// <summary>Sends an envelope to a client.</summary>
    void ToClient(ClientId to, ReadOnlyMemory<byte> envelope);
}
