namespace OrleansPbft.ReplicatedGrains;

/// <summary>The next slice of the fill of an index. Each slice schedules its successor.</summary>
/// <remarks>Calls maintain the index from its beginning, so the fill needs to visit each older grain only once.</remarks>
/// <param name="Key">The inclusive lower bound of the keys that are left.</param>
/// <param name="Name">The name of the index.</param>
/// <param name="Prefix">The prefix of the index's rows.</param>
/// <param name="Last">The largest key when the index began, so that new grains at the end do not prolong the fill.</param>
/// <param name="Suspects">
/// How many of the next grains get a slice of their own, because the replicas did not agree on a slice with them.
/// </param>
internal sealed record IndexFill(
    string Grain,
    string Key,
    string Name,
    long Due,
    string Prefix,
    string Last,
    int Suspects = 0
) : ScheduledWork(Grain, Key, Name, Due)
{
    /// <summary>The discriminator of this kind of work in its stored form.</summary>
    public const string Kind = "fill";

    public const int MaxSliceGrains = 100;

    /// <summary>After so many, which take four minutes, a grain that hangs or is not deterministic counts as unindexed.</summary>
    public const int MaxPostponements = 8;

    private const int OutcomeBytesPerChar = 16; // three bytes in each of two rows, and room for the rest of the outcome

    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(10);

    public override string SortKey => Prefix;

    public override string Describe() => "fill of the index";

    public override ScheduledWork AfterFailure(Instant now, string error) =>
        Delay(now, Pause) with
        {
            Postponements = 0,
        };

    /// <remarks>A fill ends by itself if its class or its index is gone.</remarks>
    public override string? FindLoss(StoredStateCheck check) => null;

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
            new Reminders(state).Add(AfterFailure(transaction.Timestamp, error: ""));
            return;
        }

        transaction.UseSchema(store.Index.Grain);
        var (call, probe) = (transaction.Call!, new IndexProbe(transaction));
        var (terms, next) = ReadSlice(
            transaction,
            store,
            probe,
            call.Runner.Options.MaxOutcomeBytes / OutcomeBytesPerChar
        );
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
        var suspects = Postponements > 0 ? MaxSliceGrains : Math.Max(0, Suspects - 1);
        if (next is not null)
            new Reminders(state).Add(
                new IndexFill(Grain, next, Name, transaction.Timestamp.Microseconds, Prefix, Last, suspects)
            );
    }

    /// <param name="maxChars">The slice ends when its terms and keys have so many characters.</param>
    /// <returns>The terms, and the key with which the next slice begins; null if this slice is the last.</returns>
    private (List<(string Key, string? Term)> Terms, string? Next) ReadSlice(
        GrainTransaction transaction,
        IndexStore store,
        IndexProbe probe,
        int maxChars
    )
    {
        List<(string Key, string? Term)> terms = [];
        var maxGrains = Postponements > 0 || Suspects > 0 ? 1 : MaxSliceGrains;
        var chars = 0;
        foreach (var key in transaction.State.Keys($"{Grain}/", Key, Last + '\0'))
        {
            if (terms.Count == maxGrains || probe.Steps > GrainPrices.MaxPageSteps || chars > maxChars)
                return (terms, key);

            var term = store.FindTerm(key) ?? (Postponements >= MaxPostponements ? IndexStore.Failed : null);
            if (term is null)
            {
                transaction.Announce(new(Grain, key), Name);
                term = probe.TermOf(store.Index, key);
            }

            terms.Add((key, term));
            chars += Prefix.Length + key.Length + (term?.Length ?? 0);
        }

        return (terms, null);
    }
}
