namespace OrleansPbft.ReplicatedGrains;

/// <summary>Begins an <see cref="OwnerFill"/>, and runs its slices.</summary>
internal static class OwnerScan
{
    /// <summary>Gives a class a new getter, and begins its scan if the class has grains.</summary>
    public static OwnersGetter Begin(RunningCall call, GrainClass grain)
    {
        var last = call.State.Keys($"{grain.Name}/", isDescending: true).FirstOrDefault();
        OwnersGetter getter = new(grain.Name, grain.OwnersCode, call.State.Revision + 1, IsFilling: last is not null);
        if (last is null)
            return getter;
        var now = call.Ordered!.Context.Timestamp.Microseconds;
        new WorkStore(call.State).Add(
            new OwnerFill(grain.Name, Key: "", "Owners", now) { Prefix = PrefixOf(getter), Last = last }
        );
        call.Ordered.Effects |= OperationEffects.Scheduled;
        return getter;
    }

    /// <summary>Computes the owners of one stored grain, unless this getter has done so. If it fails, they stay unknown.</summary>
    /// <returns>How many characters were stored.</returns>
    public static int Visit(
        GrainTransaction transaction,
        GetterProbe probe,
        OwnersGetter getter,
        GrainClass grain,
        string key
    )
    {
        var store = transaction.Owners;
        var stored = store.Find(grain, key);
        if (stored?.Getter == getter.Id || !probe.TryRead(grain, key, OwnerList.Read, out var owners))
            return 0;
        var before = stored;
        stored ??= GrainOrigin.Adopt(transaction.Call!, grain, key);
        return store.Replace(
                grain,
                key,
                before,
                stored with
                {
                    Current = owners!,
                    Getter = getter.Id,
                },
                transaction.Call!
            )
            + OwnerFill.Kind.Length
            + key.Length
            + owners!.Concat(stored.Earlier ?? []).Sum(static owner => owner?.Length ?? 0);
    }

    public static void Run(OwnerFill fill, GrainTransaction transaction)
    {
        var (store, call) = (transaction.Owners, transaction.Call!);
        if (
            transaction.Classes.Find(fill.Grain) is not { } grain
            || store.FindGetter(grain) is not { } getter
            || PrefixOf(getter) != fill.Prefix
        )
            return;

        transaction.UseSchema(grain); // holds the scan while the class would misread its data
        var (probe, steps) = (new GetterProbe(transaction), call.Steps);
        var next = fill.VisitSlice(call, [$"{fill.Grain}/"], key =>
        {
            if (fill.Postponements >= GrainScan.MaxPostponements)
                return default;
            transaction.Announce(new(fill.Grain, key), fill.Name);
            return (Visit(transaction, probe, getter, grain, key), probe.Steps + call.Steps - steps);
        });
        call.Steps += probe.Steps;
        if (probe.Failure is var (failed, reason))
            call.Runner.Observer?.OnFailed($"The getter of {fill.Grain}/{failed}.{fill.Name}", reason);
        if (next is not null)
            new WorkStore(transaction.State).Add(next);
        else
            store.Getters = Array.ConvertAll(store.Getters, one =>
                one == getter ? one with { IsFilling = false } : one
            );
    }

    private static string PrefixOf(OwnersGetter getter) =>
        string.Create(CultureInfo.InvariantCulture, $"{OwnerRows.Prefix}{getter.Id}/");
}
