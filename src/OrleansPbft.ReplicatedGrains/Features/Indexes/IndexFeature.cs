namespace OrleansPbft.ReplicatedGrains;

/// <summary>Maintains and queries the indexes of grains (docs/internals/features.md#indexes).</summary>
internal sealed class IndexFeature : CheckedFeature
{
    private const int MaxSampled = 1000;

    private readonly Dictionary<string, int> _sampled = [];

    /// <summary>What the lines of an import say of their indexes. The new cluster keeps none of it.</summary>
    private ServiceState Exported => field ??= new(new OrderedStore());

    public override bool IsOutdated(
        ServiceState state,
        GrainClasses classes,
        RemovalConsent removals,
        GrainFormat format
    ) => classes.Indexes.IsOutdated(state, format);

    public override void Reconcile(RunningCall call) => call.Classes.Indexes.Update(call.State, call.Ordered!);

    /// <remarks>What a getter changes in memory is never stored.</remarks>
    /// <inheritdoc cref="GrainActivation.RunGetter" path="/exception"/>
    public override void OnSaved(GrainActivation grain, Invocation call)
    {
        if (grain.Migration is not null)
            return;
        var transaction = grain.Transaction;
        var defaults = transaction.EnvironmentDefaults;
        foreach (var index in grain.Class.Indexes)
        {
            var store = transaction.Classes.Indexes.Open(transaction.State, index); // null only in a read, which stores nothing
            var listsNulls = store?.ListsNulls == true;
            var term = grain.Record.Members is [] ? null : GetterProbe.TermOf(index, grain, listsNulls);
            if (transaction.EnvironmentDefaults != defaults) // a getter has loaded a default that was not stored
            {
                var probe = new GetterProbe(transaction);
                term = probe.TermOf(index, grain.Path.Key, listsNulls);
                GrainMeter.Charge(probe.Steps);
            }

            if (
                store?.Set(grain.Path.Key, term, transaction.Format) == true
                && transaction is { Format.WakesOnRepair: true, Call.Ordered: { } ordered }
            )
                ordered.Effects |= new HeldWork(transaction.State).Wake();
        }
    }

    public override void OnMigrationFailed(GrainTransaction transaction, GrainClass grain, string key)
    {
        foreach (var index in grain.Indexes)
            transaction.Classes.Indexes.Open(transaction.State, index)!.Set(key, IndexRows.Failed, transaction.Format);
    }

    public override byte[]? TryAnswer(BuiltInCall call) =>
        call.Name switch
        {
            nameof(GrainCall.FindKeys) => ServiceJson.Encode(Find(call, accept: null)),
            nameof(GrainCall.FindStates) => FindStates(call),
            nameof(GrainCall.ListIndexes) => ServiceJson.Encode(QueryOf(call).List()),
            nameof(GrainCall.ListUnindexedKeys) => ServiceJson.Encode(
                QueryOf(call).ListUnindexed(call.Required<string>(1), call.Argument<string?>(2), call.Argument<int>(3))
            ),
            _ => null,
        };

    public override void FindLosses(StoredStateCheck check)
    {
        foreach (var grain in check.Classes.All.Where(static grain => grain.Indexes is not []))
        {
            check.Work.AddRange(
                from index in grain.Indexes
                where check.Classes.Indexes.Open(check.State, index, check.Format) is null
                let count = check.State.Keys($"{grain.Name}/").LongCount()
                where count > 0
                select $"The replicas fill the index {index} with {Removal.DescribeCount(count, "grain")}. Until then, its queries fail."
            );
            var indexes = new IndexCheck(check.Classes, check.State, earlier: check.State, check.Format);
            if (
                !check.Losses.ContainsKey(grain.Name)
                && grain.Indexes.Select(indexes.FindProblem).OfType<string>().FirstOrDefault() is { } loss
            )
                check.Losses.Add(grain.Name, loss);
        }
    }

    /// <summary>Leaves out the scans, because an import keeps no term, and the new cluster fills all indexes again.</summary>
    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value)
    {
        if (
            (kind.Prefix is IndexRows.CatalogKey or IndexRows.Prefix && IndexRows.IsForCheck(key))
            || (kind.Prefix == GrainMetadata.Prefix && IsSampled(key))
        )
            Exported.PutBytes(key, value.Span);
        return kind.Prefix == WorkStore.ByTime
            && (GrainImport.IsOfType(value, IndexFill.Kind) || GrainImport.IsOfType(value, IndexDrop.Kind));
    }

    /// <exception cref="InvalidDataException">An index would not answer its queries.</exception>
    public override void EndChecking(GrainImport import)
    {
        var check = new IndexCheck(import.Classes, import.State, Exported, import.Format);
        var problems = import.Classes.All.SelectMany(static grain => grain.Indexes).Select(check.FindProblem);
        string? problem;
        try
        {
            problem = problems.OfType<string>().FirstOrDefault();
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            throw new InvalidDataException(
                $"A line of an index is malformed. Delete the lines of {IndexRows.CatalogKey} and {IndexRows.Prefix}.",
                failure
            );
        }

        if (problem is not null)
            throw new InvalidDataException(problem);
    }

    /// <summary>Keeps the terms of each type's first grains, which show whether an index has swapped its parts.</summary>
    private bool IsSampled(string metadata) =>
        CollectionsMarshal.GetValueRefOrAddDefault(_sampled, metadata.Split('/')[1], out _)++ < MaxSampled;

    private static IndexPage Find(BuiltInCall call, Func<string, bool>? accept) =>
        QueryOf(call)
            .Find(
                call.Required<string>(1),
                call.Required<RangeQuery>(2),
                call.Argument<string?>(3),
                call.Argument<int>(4),
                allowsIncomplete: call.IsSet(5),
                accept
            );

    private static byte[] FindStates(BuiltInCall call)
    {
        var states = new StateQuery(call);
        var page = Find(call, states.TryAdd);
        return states.Complete(page.Next, page.Unindexed);
    }

    private static IndexQuery QueryOf(BuiltInCall call) => new(call.Transaction, call.Class, call.Transaction.Caller);
}
