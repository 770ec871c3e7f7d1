using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Writes the <see cref="ReplicatedGrain.Owners"/> of each saved grain to the <see cref="OwnerStore"/>.</summary>
internal sealed class OwnerFeature : CallFeature
{
    private const int MaxOwners = 32;

    private static readonly string Limits = $"at most {MaxOwners} strings of at most {UserName.MaxChars} characters";

    public override RowKind[] Rows =>
        [new(OwnerStore.Prefix, OnImport.Copy) { IsByType = true }, new(OwnerStore.PeriodsKey, OnImport.Copy)];

    public override void Reconcile(RunningCall call) => new OwnerStore(call.State, call.Classes).FollowClasses();

    public override void OnSaved(GrainActivation grain, Invocation call)
    {
        if (!grain.Class.NamesOwners || grain.Migration is not null)
            return;
        var store = grain.Transaction.Owners;
        GrainMeter.Charge(GrainPrices.StepsPerLookup + grain.Path.Key.Length);
        var stored = store.Find(grain.Class, grain.Path.Key);
        var owners =
            grain.Record.Members is not [] ? new(Read(grain), EarlierOwners(grain, stored))
            : !grain.Class.HasPast || grain.HasErasedHistory ? null
            // Events of a grain that was never saved have no owners, and do not belong to those of an earlier grain.
            : !grain.Exists && grain.HasPublished && (grain.IsDeleted || stored is not null) ? new([], [])
            : stored; // they can still read what outlasts the grain
        if (AreEqual(stored?.Current, owners?.Current) && AreEqual(stored?.Earlier, owners?.Earlier))
            return;
        GrainMeter.Charge(GrainPrices.StepsPerChange);
        store.Set(grain.Class, grain.Path.Key, owners);
    }

    public override string? CheckImported(StoredStateCheck check, RowKind kind, string key) =>
        kind.Prefix == OwnerStore.Prefix
        && check.State.Contains(key)
        && !(check.State.Get<StoredOwners>(key) is ({ } current, var earlier) && Fit(current) && Fit(earlier ?? []))
            ? $"it must be [owners, null] or [owners, earlier owners], each with {Limits}."
            : null;

    public override void EndChecking(GrainImport import) =>
        new OwnerStore(import.State, import.Classes).FollowClasses();

    private static bool Fit(string?[] owners) =>
        owners.Length <= MaxOwners
        && Array.TrueForAll(owners, static owner => owner?.Length is not > UserName.MaxChars);

    private static bool AreEqual(string[]? left, string[]? right) =>
        left is null || right is null ? left == right : left.SequenceEqual(right);

    /// <summary>Runs the getter. The owners are sorted, so that their order changes no row.</summary>
    private static string[] Read(GrainActivation grain)
    {
        var getter = $"{grain.Class.Name}.Owners";
        var owners = grain.RunGetter(getter, () => grain.Instance.ListOwners()?.Take(MaxOwners + 1).ToArray() ?? []);
        if (!Fit(owners))
            throw new OperationRejectedException(
                $"{getter} may have {Limits}, and has more for {grain.Path}. Name a whole domain in place of its users, and check a caller's text before you store it."
            );
        return [.. owners.Where(static owner => !string.IsNullOrEmpty(owner)).Distinct().Order(StringComparer.Ordinal)];
    }

    /// <summary>Keeps whoever makes a deleted grain again from reading its past. See <see cref="StoredOwners.Earlier"/>.</summary>
    private static string[]? EarlierOwners(GrainActivation grain, StoredOwners? stored)
    {
        if (grain.HasErasedHistory)
            return null;
        if (grain.Exists)
            return stored?.Earlier;
        if (stored is not null)
            return [.. stored.Current.Intersect(stored.Earlier ?? stored.Current)];
        // The owners of such a history are unknown. For example, its grain was deleted before the class named any.
        return new HistoryStore(grain.Transaction.State, grain.Path).Header is var header && header.First <= header.Last
            ? []
            : null;
    }
}
