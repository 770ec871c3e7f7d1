namespace OrleansPbft.GrainStore;

/// <summary>The owners that a grain named when it was last saved or scanned.</summary>
/// <param name="Earlier">
/// Null, unless FormatVersion 1 has made the grain after deleted ones. Then these are the owners that all those grains had.
/// </param>
/// <param name="Getter">The <see cref="OwnersGetter.Id"/> of the code that has computed the owners; null if that is unknown.</param>
/// <param name="Since">When the grain was made; null if that is unknown.</param>
/// <param name="Former">Identifies the rows of the key's <see cref="FormerOwners"/>; null if it has none.</param>
/// <param name="FollowsKey">True if the grain predates the getter, so that its key has owned all before <paramref name="Since"/>.</param>
internal sealed record StoredOwners(
    string[] Current,
    string[]? Earlier,
    long? Getter = null,
    Moment? Since = null,
    long? Former = null,
    bool? FollowsKey = null
) : IArrayRecord<StoredOwners>
{
    public static StoredOwners Map(ref RecordCodec c, StoredOwners? r) =>
        new(
            c.Of("current"u8, r?.Current),
            c.Of("earlier"u8, r?.Earlier),
            c.Of("getter"u8, r?.Getter, Formats.Int64OrNull, Presence.Added),
            c.Of("since"u8, r?.Since, Moment.OrNull, Presence.Added),
            c.Of("former"u8, r?.Former, Formats.Int64OrNull, Presence.Added),
            c.Of("followsKey"u8, r?.FollowsKey, Formats.BooleanOrNull, Presence.Added)
        );

    /// <summary>Lists those who may read the grain's history, events and calls.</summary>
    public string[] ListReadersOfPast() => Earlier is null ? Current : [.. Current.Intersect(Earlier)];
}

/// <summary>The getter of owners that a class has in the replicated state.</summary>
/// <param name="Code">A digest of the code that the getter can run.</param>
/// <param name="Id">No earlier getter has had it, even with the same code.</param>
/// <param name="IsFilling">True until a scan has run the getter for each grain that predates it.</param>
internal sealed record OwnersGetter(string Grain, string Code, long Id, bool IsFilling) : IStoredRecord<OwnersGetter>
{
    public static OwnersGetter Map(ref RecordCodec c, OwnersGetter? r) =>
        new(c.Of("grain"u8, r?.Grain), c.Of("code"u8, r?.Code), c.Of("id"u8, r?.Id), c.Of("isFilling"u8, r?.IsFilling));
}

/// <summary>Stores the owners of grains (docs/internals/features.md#owners).</summary>
/// <remarks>The keys include the class's <see cref="ClassPeriod"/>, because the rows of an earlier period may still be hidden.</remarks>
internal class OwnerRows(ServiceState state)
{
    public const string Prefix = "~owners/";
    public const string PeriodsKey = "~owner-classes";
    public const string GettersKey = "~owner-getters";

    public OwnersGetter[] Getters
    {
        get => state.Get(Formats.ArrayOf<OwnersGetter>(), GettersKey) ?? [];
        set
        {
            if (value is [])
                state.Delete(GettersKey);
            else
                state.Put(GettersKey, value);
        }
    }

    /// <summary>True if an owner is the client's name, or an @ and the domain that vouches for that name.</summary>
    public static bool Matches(string? owner, ClientInfo? client) =>
        client is not null && (owner is ['@', .. var domain] ? domain == client.Domain : owner == client.Name);

    /// <summary>Lists the owners that a client matches.</summary>
    public static string[] NamesOf(ClientInfo client) =>
        Array.FindAll([client.Name, $"@{client.Domain}"], name => Matches(name, client));

    /// <summary>Stands for an owner in the keys of rows.</summary>
    public static string DigestOf(string owner) => Digest.Of(Encoding.UTF8.GetBytes(owner)).ToHex()[..32];

    protected ServiceState State => state;

    public StoredOwners? Find(ClassPeriod grain, string key) =>
        state.Get(StoredOwners.Format, PrefixOf(Prefix, grain) + key);

    /// <param name="owners">Null to remove the row.</param>
    public void Set(ClassPeriod grain, string key, StoredOwners? owners)
    {
        if (owners is null)
            state.Delete(PrefixOf(Prefix, grain) + key);
        else
            state.Put(PrefixOf(Prefix, grain) + key, owners);
    }

    /// <param name="id">See <see cref="StoredOwners.Former"/>. Rows with an earlier id may still be hidden.</param>
    public FormerOwners FormerOf(ClassPeriod grain, string key, long id) =>
        new(
            state,
            string.Create(
                CultureInfo.InvariantCulture,
                $"{PrefixOf(FormerOwners.Prefix, grain)}{key.Length}/{key}/{id}/"
            )
        );

    public void Delete(ClassPeriod grain)
    {
        state.DeletePrefix(PrefixOf(Prefix, grain));
        if (PrefixOf(FormerOwners.Prefix, grain) is var former && state.Keys(former).Any())
            state.DeletePrefix(former);
    }

    protected static string PrefixOf(string kind, ClassPeriod grain) =>
        string.Create(CultureInfo.InvariantCulture, $"{kind}{grain.Grain}/{grain.Period}/");
}
