namespace OrleansPbft.Server;

/// <summary>A silo that was started with a member's folder.</summary>
/// <param name="Cluster">The id of the member's PBFT cluster.</param>
internal sealed record ReplicaSilo(SiloAddress Address, string Cluster, string Member);

/// <summary>Maps each member to the Orleans silo that hosts its replica. Works on any silo. Thread-safe.</summary>
/// <remarks>
/// Each silo names its member in its grain manifest, which Orleans copies to all other silos. The silo's name cannot
/// serve for this, because it belongs to the application: Orleans' Kubernetes hosting needs the pod's name there. Nor
/// can Orleans' silo metadata, which one failed fetch hides for minutes.
/// </remarks>
internal sealed class ReplicaSilos(IClusterManifestProvider manifests, GrainTypeResolver types)
{
    private const string ClusterProperty = "pbft-cluster";
    private const string MemberProperty = "pbft-member";

    private readonly GrainType _replicaGrain = types.GetGrainType(typeof(ReplicaGrain));
    private volatile SilosOfManifest? _latest;

    /// <summary>The active silos, oldest first. A new silo appears once Orleans has fetched its manifest.</summary>
    public ImmutableArray<ReplicaSilo> Active
    {
        get
        {
            var (manifest, latest) = (manifests.Current, _latest);
            if (latest is null || latest.Manifest != manifest)
                _latest = latest = new(manifest, [.. Read(manifest).OrderBy(static silo => silo.Address.Generation)]);
            return latest.Silos;
        }
    }

    /// <summary>Finds the silo of a replica.</summary>
    /// <exception cref="SiloUnavailableException">The replica's silo is not running.</exception>
    public SiloAddress Find(ReplicaId replica, EpochContext cluster) =>
        TryFind(replica, cluster)
        ?? throw new SiloUnavailableException(
            $"The silo of {replica} is not running. No active silo has the folder of {cluster.NameOf(replica)}."
        );

    /// <summary>Finds the silo of a replica; null if it is not running.</summary>
    public SiloAddress? TryFind(ReplicaId replica, EpochContext cluster)
    {
        // A restarted silo may be listed twice for a while, so choose the newest.
        var (id, member) = (cluster.Id.ToString(), cluster.NameOf(replica));
        return Active.LastOrDefault(silo => silo.Member == member && silo.Cluster == id)?.Address;
    }

    private IEnumerable<ReplicaSilo> Read(ClusterManifest manifest)
    {
        foreach (var (address, silo) in manifest.Silos)
        {
            if (
                silo.Grains.TryGetValue(_replicaGrain, out var grain)
                && grain.Properties.TryGetValue(ClusterProperty, out var cluster)
                && grain.Properties.TryGetValue(MemberProperty, out var member)
            )
                yield return new(address, cluster, member);
        }
    }

    /// <summary>Writes this silo's member into its manifest.</summary>
    public sealed class Announcement(ReplicaFolder folder) : IGrainPropertiesProvider
    {
        public void Populate(Type grainClass, GrainType grainType, Dictionary<string, string> properties)
        {
            if (grainClass != typeof(ReplicaGrain))
                return;
            properties[ClusterProperty] = folder.File.Id.ToString();
            properties[MemberProperty] = folder.Member;
        }
    }

    private sealed record SilosOfManifest(ClusterManifest Manifest, ImmutableArray<ReplicaSilo> Silos);
}
