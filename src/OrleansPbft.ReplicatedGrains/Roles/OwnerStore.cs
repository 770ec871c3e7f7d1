using System.Globalization;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The owners that a grain named when it was last saved.</summary>
/// <param name="Earlier">
/// Null, unless the key has a history or events of deleted grains. Then these are the owners that all those grains had.
/// </param>
[StoredAsArray]
internal sealed record StoredOwners(string[] Current, string[]? Earlier);

/// <summary>Stores the owners of grains, and decides who may read a grain's data. No grain code runs (ADR 0088).</summary>
/// <remarks>
/// Only a class that overrides <see cref="ReplicatedGrain.Owners"/> has rows. Their keys include the class's period,
/// because the rows of an earlier period may still be hidden.
/// </remarks>
internal sealed class OwnerStore(ServiceState state, GrainClasses classes)
{
    public const string Prefix = "~owners/";
    public const string PeriodsKey = "~owner-classes";

    private ClassPeriods Periods => field ??= new(state, PeriodsKey, classes, static grain => grain.NamesOwners);

    /// <summary>True if an owner is the client's name, or an @ and the domain that vouches for that name.</summary>
    public static bool Matches(string? owner, ClientInfo? client) =>
        client is not null && (owner is ['@', .. var domain] ? domain == client.Domain : owner == client.Name);

    /// <param name="client">Null for a client without a name.</param>
    /// <param name="key">The grain's key in its canonical form; null for all grains.</param>
    /// <param name="isInHistory">True if the data is part of a history.</param>
    public bool AllowsRead(
        GrainClass grain,
        GrainData data,
        ClientInfo? client,
        string? key,
        bool isInHistory = false
    ) =>
        grain.AllowsRead(data, client, isOwner: false)
        || (
            key is not null
            && grain.AllowsRead(data, client, isOwner: true)
            && IsOwner(grain, key, client, readsPast: isInHistory || data is GrainData.History or GrainData.Events)
        );

    public StoredOwners? Find(GrainClass grain, string key) => state.Get<StoredOwners>(KeyOf(grain, key));

    /// <param name="owners">Null to remove the row.</param>
    public void Set(GrainClass grain, string key, StoredOwners? owners)
    {
        if (owners is null)
            state.Delete(KeyOf(grain, key));
        else
            state.Put(KeyOf(grain, key), owners);
    }

    /// <summary>Deletes the rows of the classes that no longer name owners. Those rows would not follow their grains.</summary>
    public void FollowClasses()
    {
        foreach (var grain in Periods.Changed.Where(static changed => !changed.NamesOwners))
            state.DeletePrefix(PrefixOf(grain, Periods.Of(grain) - 1));
        Periods.Save(state);
    }

    private static string PrefixOf(GrainClass grain, int period) =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{grain.Name}/{period}/");

    private string KeyOf(GrainClass grain, string key) => PrefixOf(grain, Periods.Of(grain)) + key;

    private bool IsOwner(GrainClass grain, string key, ClientInfo? client, bool readsPast)
    {
        if (!grain.NamesOwners)
            return Matches(key, client);
        return Find(grain, key) is var (current, earlier)
            && IsAmong(current)
            && (!readsPast || earlier is null || IsAmong(earlier));

        bool IsAmong(string[] owners) => Array.Exists(owners, owner => Matches(owner, client));
    }
}
