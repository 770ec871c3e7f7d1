namespace OrleansPbft.Server;

/// <summary>
/// Carries envelopes away from a replica: by grain calls within one Orleans cluster, or over the links of a federation.
/// </summary>
/// <remarks>
/// Implementations must be thread-safe, and must neither block nor throw. They may drop an envelope that they cannot
/// send, because the protocol retransmits lost messages.
/// </remarks>
internal interface IPeers
{
    /// <summary>Sends an envelope to another replica.</summary>
    /// <param name="envelope">
    /// An envelope that <paramref name="from"/> authenticated, or one that it passes on unchanged.
    /// </param>
    void Send(ReplicaId from, ReplicaId to, in Envelope envelope);

    /// <summary>Sends a new proposal of the primary to its backups.</summary>
    void Broadcast(SignedProposal proposal);

    /// <summary>Adds what the transport knows about its connections to a replica's health. By default it knows nothing.</summary>
    ReplicaHealthDocument AddLinkProblems(ReplicaHealthDocument health) => health;

    /// <summary>Sends a reply to its client. If the client is not listening, the reply is lost.</summary>
    /// <param name="envelope">The authenticated reply.</param>
    void Reply(ReplicaId from, ClientId to, in Envelope envelope);

    /// <summary>
    /// Reports that a peer's envelope was refused. A transport can then disconnect a peer that sends garbage. Does
    /// nothing by default.
    /// </summary>
    /// <param name="self">The replica that refused the envelope.</param>
    /// <param name="from">The peer that delivered the envelope.</param>
    /// <param name="reason">Why the envelope was refused.</param>
    void OnRejected(ReplicaId self, ReplicaId from, RejectReason reason) { }
}
