namespace OrleansPbft.ReplicatedGrains;

/// <summary>Runs the slices of the scans of indexes.</summary>
internal static class IndexScans
{
    public static void Run(IndexFill fill, GrainTransaction transaction)
    {
        var (state, call) = (transaction.State, transaction.Call!);
        if (transaction.Classes.Indexes.Open(state, fill) is not { } store)
            return;

        if (
            transaction.Ordered.Context.IsStateFull
            || new SchemaStore(state, transaction.Classes).IsBlocked(store.Index.Grain, call)
        )
        {
            store.Save(store.Status with { State = IndexState.Paused });
            var error = transaction.IsStateFull ? "The state is full." : "The class would misread its stored data.";
            new WorkStore(state).Add(fill.AfterFailure(transaction.Timestamp, error).WithError(error, call.Format));
            return;
        }

        transaction.UseSchema(store.Index.Grain);
        var probe = new GetterProbe(transaction);
        var isMigrating = new MigrationStore(state, store.Index.Grain).IsMigrating;
        List<(string Key, string? Term)> terms = [];
        var next = fill.VisitSlice(call, [$"{fill.Grain}/"], key =>
        {
            var term = store.FindTerm(key)
                ?? (fill.Postponements >= GrainScan.MaxPostponements ? IndexRows.Failed : null);
            if (term is null)
            {
                transaction.Announce(new(fill.Grain, key), fill.Name);
                term = probe.TermOf(store.Index, key, store.ListsNulls);
                if (isMigrating && probe.IsUnmigrated)
                    term = null; // the migration will list the grain, or count it as unindexed
            }

            terms.Add((key, term));
            return (fill.Prefix.Length + key.Length + (term?.Length ?? 0), probe.Steps);
        });
        call.Steps += probe.Steps;
        if (probe.Failure is var (failed, reason))
            call.Runner.Observer?.OnFailed($"The getter of the index {fill.Grain}/{failed}.{fill.Name}", reason);
        foreach (var (key, term) in terms)
            store.Set(key, term, call.Format);

        var status = store.Status;
        store.Save(
            status with
            {
                State = next is null ? IndexState.Ready : IndexState.Filling,
                Scanned = status.Scanned + terms.Count,
            }
        );
        if (next is not null)
            new WorkStore(state).Add(next);
        else
            transaction.Ordered.Effects |= new HeldWork(state).Wake();
    }

    public static void Run(IndexDrop drop, RunningCall call)
    {
        var next = drop.VisitSlice(call, GrainMetadata.PrefixesOf(drop.Grain, call.Format), key =>
        {
            new IndexRows(call.State, drop.Grain, drop.Prefix).RemoveTerm(key, call.Format);
            return (key.Length, Steps: 0);
        });
        if (next is not null)
            new WorkStore(call.State).Add(next);
    }
}
