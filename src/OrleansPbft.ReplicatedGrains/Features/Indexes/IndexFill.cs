namespace OrleansPbft.ReplicatedGrains;

/// <summary>The scan that fills an index.</summary>
/// <remarks>Calls maintain the index from its beginning, so the fill needs to visit each older grain only once.</remarks>
/// <param name="Name">The name of the index.</param>
/// <param name="Prefix">The prefix of the index's rows.</param>
internal sealed record IndexFill(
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
    public const string Kind = "fill";

    public override string Describe() => "fill of the index";

    public override void Run(GrainTransaction transaction)
    {
        var state = transaction.State;
        if (transaction.Classes.Indexes.Open(state, this) is not { } store)
            return;

        if (
            transaction.Ordered.Context.IsStateFull
            || new SchemaStore(state, transaction.Classes).IsBlocked(store.Index.Grain, transaction.Call!)
        )
        {
            store.Save(store.Status with { State = IndexState.Paused });
            new WorkStore(state).Add(AfterFailure(transaction.Timestamp, error: ""));
            return;
        }

        transaction.UseSchema(store.Index.Grain);
        var (call, probe) = (transaction.Call!, new GetterProbe(transaction.Classes, state));
        var (terms, next) = ReadSlice(transaction, store, probe, MaxCharsOf(transaction));
        call.Steps += probe.Steps;
        if (probe.Failure is var (failed, reason))
            call.Runner.Observer?.OnFailed($"The getter of the index {Grain}/{failed}.{Name}", reason);
        foreach (var (key, term) in terms)
            store.Set(key, term);

        var status = store.Status;
        store.Save(
            status with
            {
                State = next is null ? IndexState.Ready : IndexState.Filling,
                Scanned = status.Scanned + terms.Count,
            }
        );
        if (next is not null)
            new WorkStore(state).Add(ContinueAt(next, transaction.Timestamp));
        else
            new HeldWork(state).Wake(transaction.Ordered);
    }

    /// <param name="maxChars">The slice ends when its terms and keys have so many characters.</param>
    /// <returns>The terms, and the key with which the next slice begins; null if this slice is the last.</returns>
    private (List<(string Key, string? Term)> Terms, string? Next) ReadSlice(
        GrainTransaction transaction,
        IndexStore store,
        GetterProbe probe,
        int maxChars
    )
    {
        List<(string Key, string? Term)> terms = [];
        var isMigrating = new MigrationStore(transaction.State, store.Index.Grain).IsMigrating;
        var chars = 0;
        foreach (var key in transaction.State.Keys($"{Grain}/", Key, Last + '\0'))
        {
            if (terms.Count == MaxGrains || probe.Steps > GrainPrices.MaxPageSteps || chars > maxChars)
                return (terms, key);

            var term = store.FindTerm(key) ?? (Postponements >= MaxPostponements ? IndexStore.Failed : null);
            if (term is null)
            {
                transaction.Announce(new(Grain, key), Name);
                term = probe.TermOf(store.Index, key, store.ListsNulls);
                if (isMigrating && probe.IsUnmigrated)
                    term = null; // the migration will list the grain, or count it as unindexed
            }

            terms.Add((key, term));
            chars += Prefix.Length + key.Length + (term?.Length ?? 0);
        }

        return (terms, null);
    }
}
