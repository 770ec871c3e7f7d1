using OrleansPbft.Core;

namespace OrleansPbft.Faults;

/// <summary>What a faulty replica knows about itself.</summary>
/// <param name="Self">Its id.</param>
/// <param name="Cluster">The size of the cluster.</param>
/// <param name="Signer">Authenticates what it sends.</param>
/// <param name="Random">Makes its choices. The same seed and the same messages give the same lies.</param>
internal sealed record BehaviourContext(ReplicaId Self, ClusterSize Cluster, IFaultSigner Signer, Prng Random)
{
    /// <summary>The time-out that <see cref="FaultMode.Slow"/> stays just below.</summary>
    /// <value>2 s by default, as <see cref="ProtocolOptions.RequestTimeout"/>.</value>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Called each time the replica does something that a correct one does not do; may be null.</summary>
    public Action? OnActed { get; init; }
}
