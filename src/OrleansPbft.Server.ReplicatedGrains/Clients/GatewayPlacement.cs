using Orleans.Runtime.Placement;

namespace OrleansPbft.Server;

/// <summary>
/// On a silo without a replica, sends the calls of <see cref="GatewayGrain"/> to the silos that have one. The grain is
/// a stateless worker, which Orleans would activate on the calling silo.
/// </summary>
[GenerateSerializer]
[Immutable]
[SuppressReferenceTracking]
internal sealed class GatewayPlacement : PlacementStrategy
{
    internal sealed class Resolver(GrainClassMap classes) : IPlacementStrategyResolver
    {
        public bool TryResolvePlacementStrategy(
            GrainType grainType,
            GrainProperties? properties,
            out PlacementStrategy result
        )
        {
            result = new GatewayPlacement();
            return classes.TryGetGrainClass(grainType, out var type) && type == typeof(GatewayGrain);
        }
    }

    /// <summary>Puts consecutive grain keys on different silos, so that a caller fails over by counting up.</summary>
    internal sealed class Director(ReplicaSilos silos, EpochFollower connection) : IPlacementDirector
    {
        public Task<SiloAddress> OnAddActivation(
            PlacementStrategy strategy,
            PlacementTarget target,
            IPlacementContext context
        )
        {
            var cluster = $"{connection.Cluster.Id}";
            var found = silos.Active.Where(silo => silo.Cluster == cluster).ToArray();
            return found.Length > 0
                ? Task.FromResult(found[Math.Abs(target.GrainIdentity.GetIntegerKey() % found.Length)].Address)
                : throw new SiloUnavailableException($"No active silo has a replica of the cluster {cluster}.");
        }
    }
}
