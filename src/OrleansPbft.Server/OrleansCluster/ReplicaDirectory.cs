using Orleans.GrainDirectory;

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
internal sealed class ReplicaDirectory : IGrainDirectory
{
    /// <summary>The name by which grains select this directory.</summary>
    public const string Name = "OrleansPbft";

    public Task<GrainAddress?> Register(GrainAddress address) => Task.FromResult<GrainAddress?>(address);

    public Task Unregister(GrainAddress address) => Task.CompletedTask;

    public Task<GrainAddress?> Lookup(GrainId grainId) => Task.FromResult<GrainAddress?>(null);

    public Task UnregisterSilos(List<SiloAddress> siloAddresses) => Task.CompletedTask;
}
