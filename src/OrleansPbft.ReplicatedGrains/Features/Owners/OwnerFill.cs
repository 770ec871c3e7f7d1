using System.Globalization;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The scan that computes the owners of the grains that predate their getter.</summary>
/// <remarks>Unlike the fill of an index, it goes on while the state is full, because no owner could read otherwise.</remarks>
/// <param name="Prefix">The text of the <see cref="OwnersGetter.Id"/>.</param>
internal sealed record OwnerFill(
    string Grain,
    string Key,
    string Name,
    long Due,
    string Prefix,
    string Last,
    int Suspects = 0
) : GrainScan(Grain, Key, Name, Due, Prefix, Last, Suspects)
{
    /// <summary>The discriminator of this kind of work in its stored form.</summary>
    public const string Kind = "owners";

    /// <summary>Gives a class a new getter, and begins its scan if the class has grains.</summary>
    public static OwnersGetter Begin(RunningCall call, GrainClass grain)
    {
        var last = call.State.Keys($"{grain.Name}/", isDescending: true).FirstOrDefault();
        OwnersGetter getter = new(grain.Name, grain.OwnersCode, call.State.Revision + 1, IsFilling: last is not null);
        if (last is null)
            return getter;
        var now = call.Ordered!.Context.Timestamp.Microseconds;
        new WorkStore(call.State).Add(new OwnerFill(grain.Name, Key: "", "Owners", now, PrefixOf(getter), last));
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
        stored ??= GrainOrigin.Adopt(transaction.Call!, grain, key);
        store.Set(grain, key, stored with { Current = owners!, Getter = getter.Id });
        return Kind.Length + key.Length + owners!.Concat(stored.Earlier ?? []).Sum(static owner => owner?.Length ?? 0);
    }

    public override string Describe() => "computation of";

    public override void Run(GrainTransaction transaction)
    {
        var (store, call) = (transaction.Owners, transaction.Call!);
        if (
            transaction.Classes.Find(Grain) is not { } grain
            || store.FindGetter(grain) is not { } getter
            || PrefixOf(getter) != Prefix
        )
            return;

        transaction.UseSchema(grain); // holds the scan while the class would misread its data
        var probe = new GetterProbe(transaction.Classes, transaction.State);
        string[] keys = [.. transaction.State.Keys($"{Grain}/", Key, Last + '\0').Take(MaxGrains + 1)];
        var (visited, chars, steps) = (0, 0, call.Steps);
        for (
            ;
            visited < Math.Min(keys.Length, MaxGrains)
                && probe.Steps + call.Steps - steps <= GrainPrices.MaxPageSteps
                && chars <= MaxCharsOf(transaction);
            visited++
        )
        {
            if (Postponements >= MaxPostponements)
                continue;
            transaction.Announce(new(Grain, keys[visited]), Name);
            chars += Visit(transaction, probe, getter, grain, keys[visited]);
        }

        call.Steps += probe.Steps;
        if (probe.Failure is var (failed, reason))
            call.Runner.Observer?.OnFailed($"The getter of {Grain}/{failed}.{Name}", reason);
        if (visited < keys.Length)
            new WorkStore(transaction.State).Add(ContinueAt(keys[visited], transaction.Timestamp));
        else
            store.Getters = Array.ConvertAll(store.Getters, one =>
                one == getter ? one with { IsFilling = false } : one
            );
    }

    private static string PrefixOf(OwnersGetter getter) =>
        string.Create(CultureInfo.InvariantCulture, $"{OwnerStore.Prefix}{getter.Id}/");
}
