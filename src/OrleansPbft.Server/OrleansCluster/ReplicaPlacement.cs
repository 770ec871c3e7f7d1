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
/// Finds a replica's silo by the silo's name (<see cref="NameOf"/>). If that silo is not running, a call fails at once,
/// instead of activating the grain on a silo that lacks the replica's keys.
/// </summary>
internal sealed class ReplicaPlacement(CurrentEpoch epochs, IClusterMembershipService members) : IPlacementDirector
{
    /// <summary>How the names of all silos with a replica begin.</summary>
    public const string NameStart = "pbft-";

    /// <summary>
    /// The key of this silo's replica grain while the silo's organisation is not a member of the cluster. The grain
    /// then has no replica, but must run to notice a new configuration (epoch) that adds the organisation.
    /// </summary>
    private const long NonMemberKey = -1;

    /// <summary>Returns the key of this silo's own replica grain in the given epoch.</summary>
    public static long OwnKeyIn(EpochContext cluster) =>
        cluster.Hosted is [var own] ? cluster.GrainKeyOf(own) : NonMemberKey;

    /// <summary>
    /// Returns the <c>SiloName</c> of a member's silo. The name includes part of the cluster's id, so silos of
    /// different PBFT clusters do not find each other.
    /// </summary>
    public static string NameOf(string member, ClusterId cluster) => $"{NameStart}{member}-{cluster.ToString()[..8]}";

    /// <summary>Finds the silo of a replica.</summary>
    /// <exception cref="SiloUnavailableException">The replica's silo is not running.</exception>
    public static SiloAddress Find(ReplicaId replica, EpochContext cluster, IClusterMembershipService members) =>
        TryFind(replica, cluster, members)
        ?? throw new SiloUnavailableException(
            $"The silo of {replica} is not running. No active silo has the name {NameOf(cluster.NameOf(replica)!, cluster.Id)}."
        );

    /// <summary>Finds the silo of a replica; null if it is not running.</summary>
    public static SiloAddress? TryFind(ReplicaId replica, EpochContext cluster, IClusterMembershipService members)
    {
        // A restarted silo is listed twice for a while, so choose the entry with the highest generation.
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
