using Orleans.GrainDirectory;

namespace OrleansPbft.Server;

/// <summary>Stores nothing, so <see cref="ReplicaPlacement"/> always locates a replica.</summary>
/// <remarks>
/// Orleans' own directory is spread over the silos. When one of them dies, replicas on other silos could not be found
/// until Orleans has noticed, and would then be deactivated. It also keeps a grain from having two activations, which a
/// replica does not need: only the holder of the <see cref="NodeLease"/> can step it.
/// </remarks>
internal sealed class ReplicaDirectory : IGrainDirectory
{
    /// <summary>The name by which grains choose it.</summary>
    public const string Name = "OrleansPbft";

    public Task<GrainAddress?> Register(GrainAddress address) => Task.FromResult<GrainAddress?>(address);

    public Task Unregister(GrainAddress address) => Task.CompletedTask;

    public Task<GrainAddress?> Lookup(GrainId grainId) => Task.FromResult<GrainAddress?>(null);

    public Task UnregisterSilos(List<SiloAddress> siloAddresses) => Task.CompletedTask;
}
