namespace OrleansPbft.Node;

/// <summary>The identity and settings of a replica with an injected fault.</summary>
/// <param name="Random">
/// The source of the fault's random choices. The same seed and the same messages give the same behaviour.
/// </param>
internal sealed record BehaviourContext(ReplicaId Self, ClusterSize Cluster, IFaultSigner Signer, Prng Random)
{
    /// <summary>The time-out that <see cref="FaultMode.Slow"/> stays just below.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Called each time the replica does something that a correct one does not do; may be null.</summary>
    public Action? OnActed { get; init; }
}
