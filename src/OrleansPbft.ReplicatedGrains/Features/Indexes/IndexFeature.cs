using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Maintains and queries the indexes of grains (ADR 0079).</summary>
internal sealed class IndexFeature : CallFeature
{
    public override RowKind[] Rows =>
        [new(IndexCatalog.Key, OnImport.Rebuild), new(IndexCatalog.Prefix, OnImport.Rebuild)];

    public override BatchFeature ForBatches(BatchContext context) =>
        new IndexBacklog(context.State, context.Classes.Indexes);

    public override bool IsOutdated(ServiceState state, GrainClasses classes, RemovalConsent removals) =>
        classes.Indexes.NeedsFill(state);

    public override void Reconcile(RunningCall call) => call.Classes.Indexes.Update(call.State, call.Ordered!);

    /// <remarks>What a getter changes in memory is never stored.</remarks>
    /// <inheritdoc cref="GrainIndex.TermOf" path="/exception"/>
    public override void OnSaved(GrainActivation grain, Invocation call)
    {
        if (grain.Migration is not null)
            return;
        var transaction = grain.Transaction;
        var defaults = transaction.EnvironmentDefaults;
        foreach (var index in grain.Class.Indexes)
        {
            var term = grain.Record.Members is [] ? null : index.TermOf(grain);
            if (transaction.EnvironmentDefaults != defaults) // a getter has loaded a default that was not stored
            {
                var probe = new IndexProbe(transaction);
                term = probe.TermOf(index, grain.Path.Key);
                GrainMeter.Charge(probe.Steps);
            }

            var store = transaction.Classes.Indexes.Open(transaction.State, index);
            store?.Set(grain.Path.Key, term); // null only in a read, which stores nothing
        }
    }

    public override void OnMigrationFailed(GrainTransaction transaction, GrainClass grain, string key)
    {
        foreach (var index in grain.Indexes)
            transaction.Classes.Indexes.Open(transaction.State, index)!.Set(key, IndexStore.Failed);
    }

    public override byte[]? TryAnswer(BuiltInCall call) =>
        call.Name switch
        {
            nameof(GrainCall.FindKeys) => ServiceJson.Encode(
                QueryOf(call)
                    .Find(
                        call.Required<string>(1),
                        call.Required<RangeQuery>(2),
                        call.Argument<string?>(3),
                        call.Argument<int>(4)
                    )
            ),
            nameof(GrainCall.ListIndexes) => ServiceJson.Encode(QueryOf(call).List()),
            nameof(GrainCall.ListUnindexedKeys) => ServiceJson.Encode(
                QueryOf(call).ListUnindexed(call.Required<string>(1), call.Argument<string?>(2), call.Argument<int>(3))
            ),
            _ => null,
        };

    public override IEnumerable<PredictedRow> Predict(RowPredictor rows, GrainClass grain, GrainPath[] paths) =>
        from prefix in grain.Indexes.Select(rows.Classes.Indexes.PredictPrefix).OfType<string>()
        from path in paths
        select IndexStore.Predict(prefix, path);

    public override void FindLosses(StoredStateCheck check)
    {
        foreach (var grain in check.Classes.All.Where(static grain => grain.Indexes is not []))
        {
            check.Work.AddRange(
                from index in grain.Indexes
                where check.Classes.Indexes.Open(check.State, index) is null
                let count = check.State.Keys($"{grain.Name}/").LongCount()
                where count > 0
                select $"It fills the index {index} with {Removal.DescribeCount(count, "grain")}. Until then, its queries fail."
            );
            foreach (
                var key in check.State.Keys($"{grain.Name}/").TakeWhile(_ => !check.Losses.ContainsKey(grain.Name))
            )
            {
                if (FindMismatch(check.Transaction, new(grain.Name, key)) is { } loss)
                    check.Losses.Add(grain.Name, $"{grain.Name}/{key}: {loss}");
            }
        }
    }

    /// <summary>Leaves out the scans, because an import keeps no term, and the new cluster fills all indexes again.</summary>
    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value) =>
        kind.Prefix == WorkStore.ByTime
        && (GrainImport.IsOfType(value, IndexFill.Kind) || GrainImport.IsOfType(value, IndexDrop.Kind));

    private static IndexQuery QueryOf(BuiltInCall call) => new(call.Transaction, call.Class, call.Transaction.Caller);

    /// <summary>Describes a filled index that lists a grain under another value than its getter gives; null for none.</summary>
    private static string? FindMismatch(GrainTransaction transaction, GrainPath path) =>
        (
            from index in transaction.Classes.Get(path.Name).Indexes
            let store = transaction.Classes.Indexes.Open(transaction.State, index)
            where store is not null
            let stored = store.FindTerm(path.Key)
            where stored is null ? store.Status.State == IndexState.Ready : stored != IndexStore.Failed
            where
                new IndexProbe(transaction).TermOf(index, path.Key) is not IndexStore.Failed and var current
                && current != stored
            select $"the index {index.Name} lists it under a different value than its getter now returns. Raise the Version in its [Indexed], so that the index is filled again."
        ).FirstOrDefault();
}
