namespace OrleansPbft.Node;

/// <summary>
/// The epoch that a <see cref="ReplicaHost"/> is built for. Silos use <see cref="EpochContext"/>. Most simulations have
/// their own implementation, because they are much faster without cryptography.
/// </summary>
internal interface IReplicaEpoch
{
    /// <summary>The id of the cluster, which is the same in all epochs.</summary>
    ClusterId Id { get; }

    /// <summary>The id by which an envelope is bound to this epoch.</summary>
    ClusterId EpochId => Id;

    ProtocolOptions Options { get; }

    /// <summary>True while the members of a new cluster have not agreed on a build of the application.</summary>
    bool AwaitsProgram => false;

    /// <summary>False in a local cluster, whose replicas keep their voting keys even if they lose their journals.</summary>
    bool IsMember => false;

    /// <summary>Creates what a replica needs to exchange authenticated messages over a network.</summary>
    ReplicaWire Connect(ReplicaId replica, IEnvelopeSink network, ReplicaResources resources);
}

/// <summary>Verifies the envelopes that a replica receives, and authenticates those that it sends.</summary>
/// <param name="Sessions">The keys for MACs; null if everything is signed.</param>
internal sealed record ReplicaWire(
    IEnvelopeVerifier Verifier,
    IOutgoingEnvelopes Outgoing,
    SessionKeys? Sessions = null
)
{
    /// <inheritdoc cref="LoopContext.Faults"/>
    public FaultSwitch? Faults { get; init; }

    /// <summary>
    /// The replica's signing key, for the Merkle roots of the ledger and for the messages of injected faults. Null in a
    /// simulation without keys.
    /// </summary>
    public KeyPair? VotingKey { get; init; }
}
