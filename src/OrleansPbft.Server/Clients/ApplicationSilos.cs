using System.Runtime.CompilerServices;
using Orleans.Metadata;

namespace OrleansPbft.Server;

/// <summary>Knows with which key each active silo signs its calls of replicated grains. Thread-safe.</summary>
internal sealed class ApplicationSilos(
    SiloApplication application,
    IClusterManifestProvider manifests,
    IClusterMembershipService membership,
    ILocalSiloDetails self
)
{
    private readonly ConditionalWeakTable<GrainManifest, string> _keys = [];

    private IEnumerable<SiloAddress> Active =>
        membership
            .CurrentSnapshot.Members.Values.Where(static silo => silo.Status == SiloStatus.Active)
            .Select(static silo => silo.SiloAddress);

    /// <summary>Finds a silo that was given another application key than this silo; null if none is known.</summary>
    public SiloAddress? FindWithOtherKey() =>
        Active.FirstOrDefault(silo => KeyOf(silo) is { Length: > 0 } key && key != application.KeyId);

    /// <summary>True if this silo is the oldest with its key. A silo that joins does not change the answer.</summary>
    /// <remarks>A silo whose key is not known yet counts, so that a new silo does not take itself for the oldest.</remarks>
    public bool IsOldest() =>
        self.SiloAddress.Equals(Active.Where(silo => KeyOf(silo) is not { } key || key == application.KeyId).Min());

    /// <returns>The key's id; empty if the silo has no such key, and null until its manifest has arrived.</returns>
    private string? KeyOf(SiloAddress silo) =>
        manifests.Current.Silos.TryGetValue(silo, out var manifest) ? _keys.GetValue(manifest, KeyIn) : null;

    private static string KeyIn(GrainManifest manifest)
    {
        foreach (var grain in manifest.Grains.Values)
        {
            if (grain.Properties.TryGetValue(SiloApplication.KeyProperty, out var key))
                return key;
        }

        return "";
    }
}
