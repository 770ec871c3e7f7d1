using System.Globalization;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The owners that a grain named when it was last saved or scanned.</summary>
/// <param name="Earlier">
/// Null, unless FormatVersion 1 has made the grain after deleted ones. Then these are the owners that all those grains had.
/// </param>
/// <param name="Getter">The <see cref="OwnersGetter.Id"/> of the code that has computed the owners; null if that is unknown.</param>
/// <param name="Since">When the grain was made; null if that is unknown.</param>
/// <param name="Former">Identifies the rows of the key's <see cref="FormerOwners"/>; null if it has none.</param>
/// <param name="FollowsKey">True if the grain predates the getter, so that its key has owned all before <paramref name="Since"/>.</param>
[StoredAsArray(Added = 4)]
internal sealed record StoredOwners(
    string[] Current,
    string[]? Earlier,
    long? Getter = null,
    Moment? Since = null,
    long? Former = null,
    bool? FollowsKey = null
)
{
    /// <summary>Lists those who may read the grain's history, events and calls.</summary>
    public string[] ListReadersOfPast() => Earlier is null ? Current : [.. Current.Intersect(Earlier)];
}

/// <summary>The getter of owners that a class has in the replicated state.</summary>
/// <param name="Code">See <see cref="GrainClass.OwnersCode"/>.</param>
/// <param name="Id">No earlier getter has had it, even with the same code.</param>
/// <param name="IsFilling">True until a scan has run the getter for each grain that predates it.</param>
internal sealed record OwnersGetter(string Grain, string Code, long Id, bool IsFilling);

/// <summary>
/// Stores the owners of grains, and decides who may read a grain's data. No grain code runs
/// (docs/internals/features.md#owners).
/// </summary>
/// <remarks>
/// Only a class that overrides <see cref="ReplicatedGrain.Owners"/> has rows. Their keys include the class's period,
/// because the rows of an earlier period may still be hidden.
/// </remarks>
/// <param name="format">The FormatVersion. Version 1 does not know which getter has computed a row, and trusts each.</param>
internal sealed class OwnerStore(ServiceState state, GrainClasses classes, int format)
{
    public const string Prefix = "~owners/";
    public const string PeriodsKey = "~owner-classes";
    public const string GettersKey = "~owner-getters";

    public OwnersGetter[] Getters
    {
        get => state.Get<OwnersGetter[]>(GettersKey) ?? [];
        set
        {
            if (value is [])
                state.Delete(GettersKey);
            else
                state.Put(GettersKey, value);
        }
    }

    private ClassPeriods Periods => field ??= new(state, PeriodsKey, classes, static grain => grain.NamesOwners);

    /// <summary>True if an owner is the client's name, or an @ and the domain that vouches for that name.</summary>
    public static bool Matches(string? owner, ClientInfo? client) =>
        client is not null && (owner is ['@', .. var domain] ? domain == client.Domain : owner == client.Name);

    /// <summary>Decides on what a grain has now. After a refusal, ask <see cref="RequireComputed"/> whether it is final.</summary>
    /// <param name="client">Null for a client without a name.</param>
    /// <param name="key">The grain's key in its canonical form; null for all grains.</param>
    public bool AllowsRead(GrainClass grain, GrainData data, ClientInfo? client, string? key) =>
        DecideWithoutRows(grain, data, client, key)
        ?? (Find(grain, key!) is { } stored && IsAmong(stored.Current, client) && IsCurrent(grain, key!, stored));

    /// <summary>Decides on a key's history, events and calls. Returns the parts that the client may read; none for a refusal.</summary>
    /// <inheritdoc cref="AllowsRead" path="/param"/>
    public Tenure[] FindTenures(GrainClass grain, GrainData data, ClientInfo? client, string? key)
    {
        if (DecideWithoutRows(grain, data, client, key) is { } isAllowed)
            return isAllowed ? Tenure.Always : [];
        if (Find(grain, key!) is not { } stored)
            return [];
        var since = stored.FollowsKey is true && Matches(key, client) ? null : stored.Since;
        Tenure[] present =
            IsAmong(stored.ListReadersOfPast(), client) && IsCurrent(grain, key!, stored)
                ? [new(since ?? default, Until: null)]
                : [];
        if (stored.Former is not { } id)
            return present;
        string[] names = [client!.Name, $"@{client.Domain}"];
        return [.. names.Where(name => Matches(name, client)).SelectMany(FormerOf(grain, key!, id).Find), .. present];
    }

    /// <summary>True if the client might be admitted as an owner once the scan has ended. This tells nothing of any one grain.</summary>
    public bool AwaitsFill(GrainClass grain, GrainData data, ClientInfo? client, string? key) =>
        format > 1
        && DecideWithoutRows(grain, data, client, key) is null
        && (FindGetter(grain)?.IsFilling ?? state.Keys($"{grain.Name}/").Any());

    /// <summary>Throws a passing error if a client was refused only because the grain's owners are not known.</summary>
    /// <exception cref="PbftIndexNotReadyException">The scan is under way, or the getter has failed in it.</exception>
    /// <exception cref="PbftMigrationPendingException">The getter cannot run before the grain's migration.</exception>
    public void RequireComputed(GrainClass grain, GrainData data, ClientInfo? client, string? key)
    {
        if (AwaitsFill(grain, data, client, key))
            throw new PbftIndexNotReadyException(
                $"The owners of the grains of {grain.Name} are being computed, after an upgrade or an import. Try again later."
            );
        if (DecideWithoutRows(grain, data, client, key) is not null || IsCurrent(grain, key!, Find(grain, key!)))
            return;
        GrainPath path = new(grain.Name, key!);
        throw grain.FindMigration(new(state.FindBytes($"{path}"))) is { } migration
            ? MigrationInvocation.Refuse(path, migration)
            : new PbftIndexNotReadyException(
                $"The owners of {path} are unknown, because their getter has failed. A call that saves the grain, or an upgrade that corrects the getter, computes them."
            );
    }

    /// <summary>Finds the stored getter of a class; null in FormatVersion 1, and before the first outcome of a new getter.</summary>
    public OwnersGetter? FindGetter(GrainClass grain) =>
        format > 1 && grain.NamesOwners
            ? Array.Find(Getters, getter => getter.Grain == grain.Name && getter.Code == grain.OwnersCode)
            : null;

    /// <summary>True if the class has named owners before the upgrade too, but the grain has had none.</summary>
    public bool WasWithoutOwners(GrainClass grain, string key) =>
        !Periods.Changed.Contains(grain) && Find(grain, key) is null;

    public StoredOwners? Find(GrainClass grain, string key) => state.Get<StoredOwners>(KeyOf(grain, key));

    /// <param name="owners">Null to remove the row.</param>
    public void Set(GrainClass grain, string key, StoredOwners? owners)
    {
        if (owners is null)
            state.Delete(KeyOf(grain, key));
        else
            state.Put(KeyOf(grain, key), owners);
    }

    /// <param name="id">See <see cref="StoredOwners.Former"/>. Rows with an earlier id may still be hidden.</param>
    public FormerOwners FormerOf(GrainClass grain, string key, long id) =>
        new(
            state,
            string.Create(
                CultureInfo.InvariantCulture,
                $"{PrefixOf(FormerOwners.Prefix, grain, Periods.Of(grain))}{key.Length}/{key}/{id}/"
            )
        );

    /// <summary>Deletes the rows of the classes that no longer name owners. Those rows would not follow their grains.</summary>
    public void FollowClasses()
    {
        foreach (var grain in Periods.Changed.Where(static changed => !changed.NamesOwners))
        {
            state.DeletePrefix(PrefixOf(Prefix, grain, Periods.Of(grain) - 1));
            if (PrefixOf(FormerOwners.Prefix, grain, Periods.Of(grain) - 1) is var former && state.Keys(former).Any())
                state.DeletePrefix(former);
        }

        Periods.Save(state);
    }

    /// <returns>Null if the answer depends on the stored owners of the grain.</returns>
    private static bool? DecideWithoutRows(GrainClass grain, GrainData data, ClientInfo? client, string? key) =>
        grain.AllowsRead(data, client, isOwner: false) ? true
        : key is null || client is null || !grain.AllowsRead(data, client, isOwner: true) ? false
        : grain.NamesOwners ? null
        : Matches(key, client);

    private static bool IsAmong(string[] owners, ClientInfo? client) =>
        Array.Exists(owners, owner => Matches(owner, client));

    private static string PrefixOf(string kind, GrainClass grain, int period) =>
        string.Create(CultureInfo.InvariantCulture, $"{kind}{grain.Name}/{period}/");

    private string KeyOf(GrainClass grain, string key) => PrefixOf(Prefix, grain, Periods.Of(grain)) + key;

    /// <summary>True if a row, or the lack of one, counts. No getter can run for a deleted grain, so that keeps its owners.</summary>
    private bool IsCurrent(GrainClass grain, string key, StoredOwners? stored) =>
        format == 1
        || (stored?.Getter is { } id && id == FindGetter(grain)?.Id)
        || !state.Contains($"{new GrainPath(grain.Name, key)}");
}
