namespace OrleansPbft.ReplicatedGrains;

/// <summary>Keeps the <see cref="OwnerStore"/> equal to what the <see cref="ReplicatedGrain.Owners"/> of the grains return.</summary>
internal sealed class OwnerFeature : CheckedFeature
{
    public override bool IsOutdated(
        ServiceState state,
        GrainClasses classes,
        RemovalConsent removals,
        GrainFormat format
    ) =>
        format.TracksOwners
        && classes.All.Any(grain =>
            grain.NamesOwners
            && new OwnerStore(state, classes, format) is var store
            && (
                (store.FindGetter(grain) is null && state.Keys($"{grain.Name}/").Any())
                || (
                    store.IsIndexed(grain)
                    && store.FindIndex(grain) is null
                    && state.Keys(store.PrefixOf(OwnerRows.Prefix, grain)).Any()
                )
            )
        );

    public override void Reconcile(RunningCall call)
    {
        var store = new OwnerStore(call.State, call.Classes, call.Format);
        store.FollowClasses();
        if (!call.Format.TracksOwners)
            return;
        OwnerIndexScan.FollowClasses(call, store);
        OwnersGetter[] getters =
        [
            .. from grain in call.Classes.All
            where grain.NamesOwners
            select store.FindGetter(grain) ?? OwnerScan.Begin(call, grain),
        ];
        if (!getters.SequenceEqual(store.Getters))
            store.Getters = getters;
    }

    /// <remarks>A deletion runs no getter. So a call does the scan's work first, or it could keep outdated owners for ever.</remarks>
    public override void OnLoaded(GrainActivation grain)
    {
        var transaction = grain.Transaction;
        if (
            !grain.Class.NamesOwners || transaction.Call is not { Format.TracksOwners: true, Ordered: { } ordered } call
        )
            return;
        if (!grain.Exists)
        {
            grain.AddComponent(new OwnerRecorder(grain, ordered.NextPosition()));
        }
        else if (transaction.Owners.FindGetter(grain.Class) is { IsFilling: true } getter)
        {
            var probe = new GetterProbe(transaction);
            OwnerScan.Visit(transaction, probe, getter, grain.Class, grain.Path.Key);
            GrainMeter.Charge(probe.Failure is null ? probe.Steps : GrainPrices.StepsPerFailure); // the call may be the repair
            call.Steps += probe.Failure is null ? 0 : probe.Steps;
        }
    }

    public override void OnSaved(GrainActivation grain, Invocation call)
    {
        if (grain.Class.NamesOwners && grain.Migration is null)
            (grain.GetComponent<OwnerRecorder>() ?? new(grain, loadedAt: null)).Save();
    }

    public override void FindLosses(StoredStateCheck check)
    {
        foreach (var grain in check.Classes.All.Where(grain => grain.NamesOwners && check.Format.TracksOwners))
        {
            var store = new OwnerStore(check.State, check.Classes, check.Format);
            if (store.FindGetter(grain) is null)
                check.Work.AddRange(DescribeFill(check.State, grain));
            if (
                !check.Losses.ContainsKey(grain.Name)
                && FindProblem(check.Classes, check.State, check.Format, store, grain) is { } loss
            )
                check.Losses.Add(grain.Name, loss);
        }
    }

    /// <summary>Leaves out a scan, because the new cluster computes all owners again.</summary>
    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value) =>
        kind.Prefix == WorkStore.ByTime && GrainImport.IsOfType(value, OwnerFill.Kind);

    /// <summary>Also takes the ids of getters and all positions out of the rows, because those belong to the old cluster.</summary>
    public override string? CheckImported(StoredStateCheck check, RowKind kind, string key)
    {
        var state = check.State;
        if (kind.Prefix is not (OwnerRows.Prefix or FormerOwners.Prefix) || !state.Contains(key))
            return null;
        if (kind.Prefix == FormerOwners.Prefix)
        {
            if (
                state.Get(Formats.ArrayOf<Tenure>(), key) is not { Length: <= FormerOwners.MaxTenures } tenures
                || Array.Exists(tenures, static one => one.Until is null)
            )
                return $"it must list at most {FormerOwners.MaxTenures} tenures, each with its beginning and its end.";
            state.Put(
                key,
                Array.ConvertAll(tenures, static one => new Tenure(Imported(one.From)!.Value, Imported(one.Until)))
            );
            return null;
        }

        if (
            state.Get(StoredOwners.Format, key) is not { Current: not null } stored
            || !OwnerList.Fits(stored.Current)
            || !OwnerList.Fits(stored.Earlier ?? [])
        )
            return $"it must be [owners, null] or [owners, earlier owners], each with {OwnerList.Limits}.";
        if (stored is not { Getter: null, Since: null })
            state.Put(key, stored with { Getter = null, Since = Imported(stored.Since) });
        return null;

        static Moment? Imported(Moment? moment) => moment is { } known ? known with { Position = default } : null;
    }

    /// <exception cref="InvalidDataException">The getter fails for an imported grain.</exception>
    public override void EndChecking(GrainImport import)
    {
        var store = new OwnerStore(import.State, import.Classes, import.Format);
        store.FollowClasses();
        foreach (var grain in import.Classes.All.Where(grain => grain.NamesOwners && import.Format.TracksOwners))
        {
            if (FindProblem(import.Classes, import.State, import.Format, store, grain) is { } problem)
                throw new InvalidDataException(problem);
            import.Notes.AddRange(DescribeFill(import.State, grain));
        }
    }

    private static string[] DescribeFill(ServiceState state, GrainClass grain) =>
        state.Keys($"{grain.Name}/").LongCount() is > 0 and var count
            ?
            [
                $"The replicas compute the owners of {Removal.DescribeCount(count, "grain")} of {grain.Name}. Until then, reads by those owners fail.",
            ]
            : [];

    /// <summary>Describes a grain for which a new getter fails, or for which an unchanged getter returns other owners.</summary>
    private static string? FindProblem(
        GrainClasses classes,
        ServiceState state,
        GrainFormat format,
        OwnerStore store,
        GrainClass grain
    )
    {
        var getter = store.FindGetter(grain);
        foreach (var key in state.Keys($"{grain.Name}/"))
        {
            var probe = new GetterProbe(classes, state, format);
            var isRead = probe.TryRead(grain, key, OwnerList.Read, out var owners);
            if (getter is null && probe.Failure is var (_, reason) && !store.WasWithoutOwners(grain, key))
                return $"{grain.Name}/{key}: its owners cannot be computed, so none of them could read it. {reason.Message} Correct the getter, or give the grain a value in a [Migration].";
            if (
                isRead
                && getter is not null
                && store.Find(grain, key) is { } stored
                && stored.Getter == getter.Id
                && !stored.Current.SequenceEqual(owners!)
            )
                return $"{grain.Name}/{key}: its stored owners differ from those that its getter now returns. Change the code of that getter in any way, so that all owners are computed again.";
        }

        return null;
    }
}
