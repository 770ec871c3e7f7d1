namespace OrleansPbft.ReplicatedGrains;

/// <summary>Checks that the indexes of new classes can answer the queries that the earlier indexes have answered.</summary>
/// <param name="state">Has the grains.</param>
/// <param name="earlier">Has the rows of the earlier indexes. In an import, those are not part of the state.</param>
internal sealed class IndexCheck(GrainClasses classes, ServiceState state, ServiceState earlier, GrainFormat format)
{
    /// <summary>Describes the first problem of an index; null if it has none.</summary>
    public string? FindProblem(GrainIndex index)
    {
        var current = classes.Indexes.Open(state, index, format);
        var former = classes.Indexes.FindByName(earlier, index);
        if (
            format.RecordsIndexParts
            && former?.Store.Parts?.FindConflict(index, former.Value.HasOtherCode) is { } conflict
        )
            return conflict;
        if (
            index.Layout.Parts.Length > 1
            && former is ({ Parts: null } unnamed, HasOtherCode: true)
            && FindSwap(index, unnamed) is { } swapped
        )
            return $"The parts of the index {index} have another order, as {index.Grain.Name}/{swapped} shows. An unchanged query would find other grains. Keep the parts, or give the index another name.";
        if (current is null && !format.RecordsIndexParts)
            return null;
        var problems =
            from key in state.Keys($"{index.Grain.Name}/")
            let problem = current is null ? FindFailure(index, key, former?.Store) : FindMismatch(current, key)
            where problem is not null
            select $"{index.Grain.Name}/{key}: {problem}";
        return problems.FirstOrDefault();
    }

    /// <summary>Finds a grain whose parts have changed places. FormatVersion 1 has stored their values, but not their names.</summary>
    private string? FindSwap(GrainIndex index, IndexStore former) =>
        state
            .Keys($"{index.Grain.Name}/")
            .FirstOrDefault(key =>
                former.FindTerm(key) is { } old
                && new GetterProbe(classes, state, format).TermOf(index, key, listsNulls: false) is { } term
                && AreSwapped(old.Split(OrderedKey.Terminator)[..^1], term.Split(OrderedKey.Terminator)[..^1])
            );

    /// <summary>True if a value has left its place, and now stands in a place that has had another.</summary>
    private static bool AreSwapped(string[] old, string[] now) =>
        old.Zip(now).Where(static place => place.First != place.Second).ToArray() is var changed
        && Array.Exists(changed, place => Array.Exists(changed, other => other.Second == place.First));

    /// <remarks>A grain that was unindexed before is accepted, because the upgrade makes nothing worse.</remarks>
    private string? FindFailure(GrainIndex index, string key, IndexStore? former)
    {
        var probe = new GetterProbe(classes, state, format);
        probe.TermOf(index, key, listsNulls: true);
        return probe.Failure is var (_, reason) && former?.IsUnindexed(key) != true
            ? $"the index {index.Name} cannot list it, so its queries would fail. {reason.Message} Correct the getter, or give the grain a value in a [Migration]."
            : null;
    }

    private string? FindMismatch(IndexStore store, string key) =>
        store.FindTerm(key) is var stored
        && (stored is null ? store.Status.State == IndexState.Ready : stored != IndexRows.Failed)
        && new GetterProbe(classes, state, format).TermOf(store.Index, key, store.ListsNulls)
            is not IndexRows.Failed
                and var term
        && term != stored
            ? $"the index {store.Index.Name} lists it under a different value than its getter now returns. Raise the Version in its [Indexed], so that the index is filled again."
            : null;
}
