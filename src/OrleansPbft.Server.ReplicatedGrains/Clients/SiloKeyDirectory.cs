using System.Runtime.CompilerServices;

namespace OrleansPbft.Server;

/// <summary>Tracks the key with which each active silo signs its calls to replicated grains. Thread-safe.</summary>
/// <param name="epochs">Null on a silo without a replica.</param>
/// <param name="application">Null if this silo signs with a key of its own.</param>
internal sealed class SiloKeyDirectory(
    IClusterManifestProvider manifests,
    IClusterMembershipService membership,
    ILocalSiloDetails self,
    CurrentEpoch? epochs = null,
    SiloApplication? application = null
) : ICallIdGuard
{
    private readonly ConditionalWeakTable<GrainManifest, string> _keys = [];

    private IEnumerable<SiloAddress> Active =>
        membership
            .CurrentSnapshot.Members.Values.Where(static silo => silo.Status == SiloStatus.Active)
            .Select(static silo => silo.SiloAddress);

    /// <summary>Finds a silo that was given another application key than this silo; null if none is known.</summary>
    public SiloAddress? FindWithOtherKey() =>
        Active.FirstOrDefault(silo => KeyOf(silo) is { Length: > 0 } key && key != application?.KeyId);

    public void RequireOneKey()
    {
        if (application is null && epochs is { Value.OnOtherSilos.IsEmpty: false })
            throw RefuseCallId();
        if (FindWithOtherKey() is { } other)
            throw RefuseCallId(
                application is null ? null : $"Give this silo and the silo {other.Endpoint} the same client key."
            );
    }

    /// <summary>True if this silo is the oldest with its key. A silo that joins does not change the answer.</summary>
    /// <remarks>A silo whose key is not known yet counts, so that a new silo does not take itself for the oldest.</remarks>
    public bool IsOldest() =>
        application is null
        || self.SiloAddress.Equals(Active.Where(silo => KeyOf(silo) is not { } key || key == application.KeyId).Min());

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

    /// <summary>Makes the exception for a call whose id would not hold at every silo.</summary>
    /// <param name="advice">Null if this silo lacks the line that gives it the application's key.</param>
    private static PbftOperationException RefuseCallId(string? advice = null) =>
        new(
            ExecutionStatus.Rejected,
            "A call id belongs to the key that signs the call. A repeated call may reach another silo, which has another key and would execute it again. "
                + (
                    advice
                    ?? "Add silo.AddPbftClient(...) with UseOrleans() and the same client folder to every silo, also to those with a replica."
                )
        );
}
