namespace OrleansPbft.ReplicatedGrains;

/// <summary>Answers the queries of the indexes of one class.</summary>
/// <param name="reader">The client whose access is checked; null for a grain, or for the replica's operator.</param>
internal sealed class IndexQuery(GrainTransaction transaction, GrainClass grain, ClientId? reader)
{
    /// <exception cref="PbftIndexNotReadyException">The index is being filled, or lacks grains.</exception>
    /// <exception cref="UnauthorizedAccessException">The reader may not query this range.</exception>
    /// <exception cref="OperationRejectedException">There is no such index, or an argument does not fit it.</exception>
    public IndexPage Find(
        string name,
        RangeQuery range,
        string? after,
        int limit,
        bool allowsIncomplete,
        Func<string, bool>? accept = null
    )
    {
        GrainMeter.Charge(GrainPrices.StepsPerIndexQuery);
        var index = RequireReadable(name, range.Values.FirstOrDefault());
        var store = Open(index);
        var listsNulls = store?.ListsNulls == true;
        var bounds = index.Layout.Resolve(range, transaction.Reader, listsNulls).After(after);
        var unindexed = RequireReady(index).Unindexed;
        if (!allowsIncomplete)
            new WorkHolder(transaction.State).RequireTurn(transaction, UnindexedOf(index));
        var savepoint = transaction.State.Save();
        try
        {
            // A grain is saved only when its call ends, so the running grains are listed for this query alone.
            foreach (var running in transaction.UnsavedGrains.Where(unsaved => unsaved.Class == grain))
                store?.Set(running.Path.Key, CurrentTermOf(running, index, listsNulls), transaction.Format);
            if (unindexed > 0 && (unindexed = store!.Status.Unindexed) > 0 && !allowsIncomplete)
                throw RefuseIncomplete(index, unindexed);

            var page = KeyPages.Take(store?.Scan(transaction.Format, bounds) ?? [], limit, accept);
            return new(page.Keys, page.Next is null ? null : KeyBounds.CursorOf(page.Next), unindexed);
        }
        finally
        {
            transaction.State.RollbackTo(savepoint);
        }
    }

    /// <summary>Lists the indexes of which the reader may query some range.</summary>
    public IndexStatus[] List() =>
        [.. grain.Indexes.Where(index => MayQuery(index, transaction.CallerInfo?.Name)).Select(StatusOf)];

    public KeyPage ListUnindexed(string name, string? after, int limit) =>
        Open(RequireReadable(name, owner: null))?.ListUnindexed(transaction.Format, after, limit)
        ?? KeyPages.Take([], limit);

    /// <summary>Stands for the grains that an index lacks, so that work which needs them is held in a channel of its own.</summary>
    private static GrainPath UnindexedOf(GrainIndex index) => new("$unindexed", $"{index}");

    private static string? CurrentTermOf(GrainActivation running, GrainIndex index, bool listsNulls)
    {
        string? term = null;
        if (running.WouldExist && !running.TryRead(() => term = GetterProbe.TermOf(index, running, listsNulls)))
            GrainMeter.Refuse($"The getter of the index {index} changes its grain. Let it only compute a value.");
        return term;
    }

    /// <returns>Null in a read before the first outcome of this version.</returns>
    private IndexStore? Open(GrainIndex index) =>
        transaction.Classes.Indexes.Open(transaction.State, index, transaction.Format);

    /// <remarks>A migration may change any indexed value, so the index is as incomplete as during a fill.</remarks>
    private IndexStatus StatusOf(GrainIndex index)
    {
        var status = Open(index)?.Status ?? IndexStore.InitialStatus(transaction.State, index);
        return new MigrationStore(transaction.State, grain) is { IsMigrating: true } migrations
            ? status with
            {
                State = IndexState.Filling,
                Scanned = migrations.Progress.Scanned,
            }
            : status;
    }

    private bool MayQuery(GrainIndex index, string? owner) =>
        reader is null || index.AllowsQuery(transaction.CallerInfo, owner);

    private GrainIndex RequireReadable(string name, string? owner) =>
        grain.GetIndex(name) is var index && MayQuery(index, owner)
            ? index
            : throw new UnauthorizedAccessException(
                $"{transaction.DescribeReader(reader!.Value)} may not query {index} in this range. That needs [AllowRead(GrainData.Keys | GrainData.State)] on the class or [AllowRead(GrainData.Keys)] on the index, and one of the roles that it names. With OwnerOnly on the index, the first value must be the reader's name, or an @ and its domain."
            );

    private PbftIndexNotReadyException RefuseIncomplete(GrainIndex index, long unindexed)
    {
        transaction.Call?.Ordered?.WaitsFor = $"the index {index}";
        transaction.Call?.Unmigrated ??= (UnindexedOf(index), HasFailed: true);
        return new(
            $"The index {index} lacks {Removal.DescribeCount(unindexed, "grain")}, whose getter or migration has failed. Repair what 'pbft grains find {grain.Name} {index.Name} --unindexed' lists, or allow an incomplete answer. See 'pbft docs indexes grains-that-cannot-be-indexed'."
        );
    }

    private IndexStatus RequireReady(GrainIndex index)
    {
        if (transaction.Migrating == grain)
            throw transaction.Budget.Abort(
                $"A migration cannot query {index}, because that index lacks the grains that are not migrated yet. Let the migration set a reminder, which waits for the index."
            );
        var status = StatusOf(index);
        // A migration runs once, so it must not store what an index says while failed grains are missing from it.
        if (
            status.State == IndexState.Ready
            && !(transaction.IsMigrating && new MigrationStore(transaction.State, grain).Progress.Failed > 0)
        )
            return status;

        transaction.Call?.Ordered?.WaitsFor = $"the index {index}";
        var advice =
            status.State == IndexState.Paused
                ? "It is paused until the state is below its quota, and the class can read its stored data."
                : "Try again later.";
        throw new PbftIndexNotReadyException(
            string.Create(
                CultureInfo.InvariantCulture,
                $"The index {index} is being filled, and has scanned {status.Scanned:N0} grains. {advice}"
            )
        );
    }
}
