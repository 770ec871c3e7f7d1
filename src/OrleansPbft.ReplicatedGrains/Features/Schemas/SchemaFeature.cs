namespace OrleansPbft.ReplicatedGrains;

/// <summary>Records the schemas that calls rely on, and compares new classes with them (docs/internals/values.md#schemas).</summary>
/// <remarks>
/// The first call that stores a kind of value adds it to the schema, because the classes of events are in no signature.
/// Only calls to a class evaluate its defaults, because that runs the application's constructors.
/// </remarks>
internal sealed class SchemaFeature : CheckedFeature
{
    private readonly HashSet<SchemaUse> _recorded = []; // what the stored schemas are known to cover

    public override bool IsOutdated(
        ServiceState state,
        GrainClasses classes,
        RemovalConsent removals,
        GrainFormat format
    ) => format.ChoosesPasts && classes.All.Any(grain => new RemovedPast(state, grain).IsOutdated(removals));

    /// <remarks>The check of an upgrade leaves each call a quarter of its outcome, of which this takes at most half.</remarks>
    public override void Reconcile(RunningCall call)
    {
        new RemovalTimes(call.State).DateImported(call.Ordered!.Context);
        new SchemaStore(call.State, call.Classes).UpdatePasts(call);
        new SchemaStore(call.State, call.Classes).UpdateOutdated(call, call.Runner.Options.MaxOutcomeBytes / 8);
    }

    /// <summary>Deletes nothing. It records the removal, so that no later type of this name exposes the calls in the ledger.</summary>
    public override bool TryDeleteOneOf(RunningCall call, string type)
    {
        if (call.Format.RecordsRemovals)
            new RemovalTimes(call.State).AddType(type, call.Ordered!.Context);
        return false;
    }

    public override byte[]? TryAnswer(BuiltInCall call) =>
        call.Name == nameof(GrainCall.GetSchema) ? SchemaQuery.Answer(call.Class, call.Argument<string?>(1)) : null;

    public override void AfterCall(RunningCall call)
    {
        var (cost, revision) = (call.State.Cost, call.State.Revision);
        var hasWritten = call.Ordered is not null && revision != call.Start.Revision;
        foreach (var use in call.SchemaUses)
        {
            // A schema that this call writes may still be rolled back.
            if (
                !_recorded.Contains(use)
                && new SchemaStore(call.State, call.Classes).Record(use, call, hasWritten)
                && call.State.Revision == revision
            )
                _recorded.Add(use);
        }

        call.WaiveCostSince(cost);
    }

    public override string? FindHoldCause(RunningCall call) =>
        call.SchemaUses.Find(use => new SchemaStore(call.State, call.Classes).IsBlocked(use.Grain, call)).Grain
            is { } grain
            ? $"a build that can read the stored data of {grain.Name}"
            : null;

    public override void BeginCheck(StoredStateCheck check)
    {
        var schemas = new SchemaStore(check.State, check.Classes);
        foreach (var (grain, conflicts) in schemas.FindConflicts())
            check.Losses.Add(grain, conflicts);
        check.Work.AddRange(
            schemas.FindMessageRisks().Select(static risk => $"It endangers work that begins after this check: {risk}")
        );
        check.CheckEnum = schemas.CreateEnumCheck();
    }

    public override IEnumerable<Removal> FindRemovals(StoredStateCheck check) =>
        new SchemaStore(check.State, check.Classes).FindRemovals(check.Retired, check.Format);

    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value)
    {
        if (kind.Prefix == RemovalTimes.Key)
            new RemovalTimes(import.State).Import(GrainImport.Read<RemovalTime?[]>(value), import.Format);
        else if (kind.Prefix == SchemaStore.Prefix)
            new SchemaStore(import.State, import.Classes).Import(key, value);
        return kind.Prefix is RemovalTimes.Key or SchemaStore.Prefix;
    }

    public override void EndChecking(GrainImport import) =>
        new SchemaStore(import.State, import.Classes).RecordImported(import.Missing, import.Format);

    public override SchemaLine? FindRetired(RunningCall call, GrainClass grain, Type owner, string key) =>
        new SchemaStore(call.State, call.Classes).FindRetired(grain, owner, key);
}
