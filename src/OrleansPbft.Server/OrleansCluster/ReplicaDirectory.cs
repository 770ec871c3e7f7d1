using Orleans.GrainDirectory;
using Orleans.Runtime.GrainDirectory;

namespace OrleansPbft.Server;

/// <summary>
/// A grain directory that stores nothing, so that Orleans always asks <see cref="ReplicaPlacement"/> where a replica's
/// grains are.
/// </summary>
/// <remarks>
/// Orleans' default directory is spread over the silos. After a silo's crash, replicas on other silos could not be
/// found until Orleans noticed the crash, and would then be deactivated. The default directory also guards against
/// duplicate activations. A replica does not need that, because only the one activation that holds its
/// <see cref="NodeLease"/> can run it.
/// </remarks>
internal sealed class ReplicaDirectory : IGrainDirectory, IGrainDirectoryResolver
{
    /// <summary>Selects this directory for every grain class that is marked with <see cref="RequiresReplicaAttribute"/>.</summary>
    /// <remarks>
    /// That includes the stateless workers, such as <see cref="ClientGrain"/>. Orleans 10.4.2 looks them up before it
    /// places them, so one frozen silo would block their first call on other silos.
    /// </remarks>
    public bool TryResolveGrainDirectory(
        GrainType grainType,
        GrainProperties? properties,
        out IGrainDirectory grainDirectory
    )
    {
        grainDirectory = this;
        return properties?.Properties.ContainsKey(RequiresReplicaAttribute.Property) == true;
    }

    public Task<GrainAddress?> Register(GrainAddress address) => Task.FromResult<GrainAddress?>(address);

    public Task Unregister(GrainAddress address) => Task.CompletedTask;

    public Task<GrainAddress?> Lookup(GrainId grainId) => Task.FromResult<GrainAddress?>(null);

    public Task UnregisterSilos(List<SiloAddress> siloAddresses) => Task.CompletedTask;
}
