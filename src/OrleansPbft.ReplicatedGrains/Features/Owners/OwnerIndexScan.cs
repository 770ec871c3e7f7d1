namespace OrleansPbft.ReplicatedGrains;

/// <summary>Begins an <see cref="OwnerIndex"/>, and adds the owners that were stored before it. No grain code runs.</summary>
/// <remarks>
/// One pass visits the grains' rows of owners, and a second the <see cref="FormerOwners"/>. A call only moves an owner from
/// the first kind of row to the second, so the passes miss nobody. A pass's kind is the name of its work.
/// </remarks>
internal static class OwnerIndexScan
{
    public static bool Runs(OwnerFill fill) => fill.Prefix.StartsWith(OwnerIndex.Prefix, StringComparison.Ordinal);

    /// <summary>Begins the indexes that the classes need, and deletes the others, which would not follow their grains.</summary>
    public static void FollowClasses(RunningCall call, OwnerStore store)
    {
        foreach (var grain in call.Classes.All.Where(_ => call.Format.FeedsOwners))
        {
            var index = OwnerIndex.Find(call.State, grain.Name);
            if (!store.IsIndexed(grain))
                index?.Delete();
            else if (index is null)
                BeginPass(call, store, grain, OwnerIndex.Begin(call.State, grain.Name), OwnerRows.Prefix);
        }
    }

    public static void Run(OwnerFill fill, GrainTransaction transaction)
    {
        var (store, call) = (transaction.Owners, transaction.Call!);
        if (
            transaction.Classes.Find(fill.Grain) is not { } grain
            || store.FindIndex(grain) is not { } index
            || index.Rows != fill.Prefix
        )
            return;
        var now = call.Ordered!.Context;
        var next = fill.VisitSlice(call, [store.PrefixOf(fill.Name, grain)], row =>
            (
                fill.Name == OwnerRows.Prefix
                    ? OwnerStore
                        .NamesIn(store.Find(grain, row))
                        .Sum(owner => index.Add(OwnerRows.DigestOf(owner), row, now))
                    : index.Add(row[(row.LastIndexOf('/') + 1)..], GrainPath.OfPrefix($"{grain.Name}/{row}").Key, now),
                0
            )
        );
        if (next is not null)
            new WorkStore(call.State).Add(next);
        else if (fill.Name == OwnerRows.Prefix)
            BeginPass(call, store, grain, index, FormerOwners.Prefix);
        else
            index.Complete();
    }

    /// <summary>Completes the index if there is nothing to visit. A key with former owners also has a row of the first kind.</summary>
    private static void BeginPass(RunningCall call, OwnerStore store, GrainClass grain, OwnerIndex index, string kind)
    {
        if (call.State.Keys(store.PrefixOf(kind, grain), isDescending: true).FirstOrDefault() is not { } last)
        {
            index.Complete();
            return;
        }

        var now = call.Ordered!.Context.Timestamp.Microseconds;
        new WorkStore(call.State).Add(
            new OwnerFill(grain.Name, Key: "", kind, now) { Prefix = index.Rows, Last = last }
        );
        call.Ordered.Effects |= OperationEffects.Scheduled;
    }
}
