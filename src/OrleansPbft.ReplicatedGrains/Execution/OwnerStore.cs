namespace OrleansPbft.ReplicatedGrains;

/// <summary>Decides who may read a grain's data. No grain code runs (docs/internals/features.md#owners).</summary>
/// <remarks>Only a class that overrides <c>Owners</c> has rows. Without <see cref="GrainFormat.TracksOwners"/>, each row is trusted.</remarks>
internal sealed class OwnerStore(ServiceState state, GrainClasses classes, GrainFormat format) : OwnerRows(state)
{
    private ClassPeriods Periods => field ??= new(State, PeriodsKey, classes, static grain => grain.NamesOwners);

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
        return [.. NamesOf(client!).SelectMany(FormerOf(grain, key!, id).Find), .. present];
    }

    /// <summary>True if the client might be admitted as an owner once the scan has ended. This tells nothing of any one grain.</summary>
    public bool AwaitsFill(GrainClass grain, GrainData data, ClientInfo? client, string? key) =>
        format.TracksOwners
        && DecideWithoutRows(grain, data, client, key) is null
        && (FindGetter(grain)?.IsFilling ?? State.Keys($"{grain.Name}/").Any());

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
        throw grain.FindMigration(new(State.FindBytes($"{path}"))) is { } migration
            ? MigrationInvocation.Refuse(path, migration)
            : new PbftIndexNotReadyException(
                $"The owners of {path} are unknown, because their getter has failed. A call that saves the grain, or an upgrade that corrects the getter, computes them."
            );
    }

    /// <summary>Finds the stored getter of a class; null in FormatVersion 1, and before the first outcome of a new getter.</summary>
    public OwnersGetter? FindGetter(GrainClass grain) =>
        format.TracksOwners && grain.NamesOwners
            ? Array.Find(Getters, getter => getter.Grain == grain.Name && getter.Code == grain.OwnersCode)
            : null;

    /// <summary>True if the class has named owners before the upgrade too, but the grain has had none.</summary>
    public bool WasWithoutOwners(GrainClass grain, string key) =>
        !Periods.Changed.Contains(grain) && Find(grain, key) is null;

    public StoredOwners? Find(GrainClass grain, string key) => Find(PeriodOf(grain), key);

    /// <summary>Replaces a grain's row, and updates the class's <see cref="OwnerIndex"/>.</summary>
    /// <returns>How many characters the index has stored.</returns>
    public int Replace(GrainClass grain, string key, StoredOwners? before, StoredOwners? after, RunningCall call)
    {
        Set(PeriodOf(grain), key, after);
        if (FindIndex(grain) is not { } index)
            return 0;
        foreach (var lost in NamesIn(before).Except(NamesIn(after)))
        {
            if (after?.Former is not { } id || FormerOf(grain, key, id).Find(lost) is [])
                index.Remove(DigestOf(lost), key);
        }

        var kept = before?.Since == after?.Since ? NamesIn(before) : []; // or else this is another grain
        return NamesIn(after).Except(kept).Sum(gained => index.Add(DigestOf(gained), key, call.Ordered!.Context));
    }

    public static IEnumerable<string> NamesIn(StoredOwners? owners) => (owners?.Current ?? []).OfType<string>();

    /// <summary>True if a class must have an <see cref="OwnerIndex"/>. Without an override, an owner has only the grain of its name.</summary>
    public bool IsIndexed(GrainClass grain) => grain.NamesOwners && grain.FeedsOwners(format);

    public OwnerIndex? FindIndex(GrainClass grain) => IsIndexed(grain) ? OwnerIndex.Find(State, grain.Name) : null;

    /// <summary>Returns the prefix of a class's rows of one kind.</summary>
    public string PrefixOf(string kind, GrainClass grain) => PrefixOf(kind, PeriodOf(grain));

    public FormerOwners FormerOf(GrainClass grain, string key, long id) => FormerOf(PeriodOf(grain), key, id);

    /// <summary>Deletes the rows of the classes that no longer name owners. Those rows would not follow their grains.</summary>
    public void FollowClasses()
    {
        foreach (var grain in Periods.Changed.Where(static changed => !changed.NamesOwners))
            Delete(new(grain.Name, Periods.Of(grain) - 1));
        Periods.Save(State);
    }

    /// <returns>Null if the answer depends on the stored owners of the grain.</returns>
    private static bool? DecideWithoutRows(GrainClass grain, GrainData data, ClientInfo? client, string? key) =>
        grain.AllowsRead(data, client, isOwner: false) ? true
        : key is null || client is null || !grain.AllowsRead(data, client, isOwner: true) ? false
        : grain.NamesOwners ? null
        : Matches(key, client);

    private static bool IsAmong(string[] owners, ClientInfo? client) =>
        Array.Exists(owners, owner => Matches(owner, client));

    private ClassPeriod PeriodOf(GrainClass grain) => new(grain.Name, Periods.Of(grain));

    /// <summary>True if a row, or the lack of one, counts. No getter can run for a deleted grain, so that keeps its owners.</summary>
    private bool IsCurrent(GrainClass grain, string key, StoredOwners? stored) =>
        !format.TracksOwners
        || (stored?.Getter is { } id && id == FindGetter(grain)?.Id)
        || !State.Contains($"{new GrainPath(grain.Name, key)}");
}
