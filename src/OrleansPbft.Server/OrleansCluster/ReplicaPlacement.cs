using Orleans.Placement;
using Orleans.Runtime.Placement;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>Places the grains of a replica on the silo that has its key and its journal, and nowhere else.</summary>
[AttributeUsage(AttributeTargets.Class)]
internal sealed class MemberSiloPlacementAttribute() : PlacementAttribute(new MemberSiloPlacement());

[GenerateSerializer]
[Immutable]
[SuppressReferenceTracking]
internal sealed class MemberSiloPlacement : PlacementStrategy;

/// <summary>
/// Finds the silo of a replica by its name (<see cref="NameOf"/>). Without it, a call fails at once instead of making a
/// replica without keys.
/// </summary>
internal sealed class ReplicaPlacement(CurrentEpoch epochs, IClusterMembershipService members) : IPlacementDirector
{
    /// <summary>How the names of all silos with a replica begin.</summary>
    public const string NameStart = "pbft-";

    /// <summary>
    /// The grain key of a silo's own node while its organisation is no member. Such a node has no replica, but must run
    /// to follow the epochs.
    /// </summary>
    private const long NonMemberKey = -1;

    /// <summary>Returns the key of the grain that runs a member's node in an epoch.</summary>
    public static long OwnKeyIn(EpochContext cluster) =>
        cluster.Hosted is [var own] ? cluster.GrainKeyOf(own) : NonMemberKey;

    /// <summary>
    /// The <c>SiloName</c> of a member's silo, in an Orleans cluster of several. Silos with different
    /// cluster files do not find each other.
    /// </summary>
    public static string NameOf(string member, ClusterId cluster) => $"{NameStart}{member}-{cluster.ToString()[..8]}";

    /// <summary>Finds the silo of a replica.</summary>
    /// <exception cref="SiloUnavailableException">It is not running.</exception>
    public static SiloAddress Find(ReplicaId replica, EpochContext cluster, IClusterMembershipService members) =>
        TryFind(replica, cluster, members)
        ?? throw new SiloUnavailableException(
            $"The silo of {replica} is not running. No active silo has the name {NameOf(cluster.NameOf(replica)!, cluster.Id)}."
        );

    /// <summary>Finds the silo of a replica; null if it is not running.</summary>
    public static SiloAddress? TryFind(ReplicaId replica, EpochContext cluster, IClusterMembershipService members)
    {
        // A silo that has just started again is listed twice for a while. The newer one is right.
        var name = NameOf(cluster.NameOf(replica)!, cluster.Id);
        var silo = members
            .CurrentSnapshot.Members.Values.Where(member => member.Status == SiloStatus.Active && member.Name == name)
            .MaxBy(static member => member.SiloAddress.Generation);
        return silo?.SiloAddress;
    }

    public Task<SiloAddress> OnAddActivation(
        PlacementStrategy strategy,
        PlacementTarget target,
        IPlacementContext context
    )
    {
        var (cluster, key) = (epochs.Cluster, target.GrainIdentity.GetIntegerKey());
        if (key == NonMemberKey)
            return Task.FromResult(context.LocalSilo);
        var replica = cluster.ReplicaOf(key)
            ?? throw new SiloUnavailableException(
                $"The grain key {key} is that of no replica in epoch {cluster.Info.Epoch}."
            );
        return Task.FromResult(cluster.Hosted.Contains(replica) ? context.LocalSilo : Find(replica, cluster, members));
    }
}
