using Orleans.Runtime.Placement;

namespace OrleansPbft.Server;

/// <summary>Places the grains of a replica on the silo that has its key and its journal, and nowhere else.</summary>
[AttributeUsage(AttributeTargets.Class)]
internal sealed class MemberSiloPlacementAttribute() : PlacementAttribute(new MemberSiloPlacement());

[GenerateSerializer]
[Immutable]
[SuppressReferenceTracking]
internal sealed class MemberSiloPlacement : PlacementStrategy;

/// <summary>
/// Places a replica's grains on its member's silo. If that silo is not running, a call fails at once, instead of
/// activating the grain on a silo that lacks the replica's keys.
/// </summary>
internal sealed class ReplicaPlacement(CurrentEpoch epochs, ReplicaSilos silos) : IPlacementDirector
{
    /// <summary>
    /// The key of this silo's replica grain while the silo's organisation is not a member of the cluster. The grain
    /// then has no replica, but must run to notice a new epoch that adds the organisation.
    /// </summary>
    private const long NonMemberKey = -1;

    public static long OwnKeyIn(EpochContext cluster) =>
        cluster.Hosted is [var own] ? cluster.GrainKeyOf(own) : NonMemberKey;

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
                $"The grain key {key} does not belong to any replica in epoch {cluster.Info.Epoch}."
            );
        return Task.FromResult(cluster.Hosted.Contains(replica) ? context.LocalSilo : silos.Find(replica, cluster));
    }
}
