namespace OrleansPbft.ReplicatedGrains;

/// <summary>Fits the <see cref="MigrationRows"/> of a class to its current migrations and retirements.</summary>
internal sealed class MigrationStore(ServiceState state, GrainClass grain)
{
    private static readonly ConditionalWeakTable<GrainClass, MigrationTarget> Targets = [];

    public GrainClass Class => grain;

    /// <summary>True after an upgrade or an import, if <see cref="Update"/> may begin a scan.</summary>
    public bool NeedsScan => IsOutdated && state.Keys($"{grain.Name}/").Any();

    /// <summary>The progress, also in a read before the first outcome of this version.</summary>
    public MigrationProgress Progress => Advance(Stored);

    /// <summary>True while grains that have not failed may still need a migration.</summary>
    public bool IsMigrating => grain.Version > 0 && Progress.IsMigrating;

    private bool IsNeeded => grain.Version > 0 || grain.Retirements is not [];

    private bool IsOutdated => IsNeeded && Stored?.Target != Target;

    private MigrationRows Rows => new(state, grain.Name);

    private MigrationProgress? Stored => Rows.Progress;

    private MigrationTarget Target => Targets.GetValue(grain, Describe);

    /// <summary>Begins the scans that new classes need, and deletes the rows of classes that need none. No grain runs.</summary>
    public static void Update(ServiceState state, GrainClasses classes, GrainOperation operation)
    {
        MigrationStore[] needed =
        [
            .. classes.All.Select(grain => new MigrationStore(state, grain)).Where(static store => store.IsNeeded),
        ];
        foreach (
            var name in state
                .Keys(MigrationRows.ProgressPrefix)
                .Except(needed.Select(static store => store.Class.Name))
                .ToArray()
        )
            new MigrationRows(state, name).Delete();
        foreach (var store in needed.Where(static store => store.IsOutdated))
            store.Begin(operation);
    }

    public void Save(MigrationProgress progress) => Rows.Save(progress);

    /// <summary>Finds why the scan has last failed for a grain; null if it has not.</summary>
    public MigrationFailure? FindFailure(string key) => IsNeeded ? Rows.FindFailure(key) : null;

    /// <summary>Records a grain's failure, or with null that it has succeeded since.</summary>
    public void SetFailure(RunningCall call, string key, MigrationFailure? failure)
    {
        var earlier = FindFailure(key);
        if (earlier != failure && Rows.ReplaceFailure(key, earlier, failure) == 0)
            Invalidate(call);
    }

    /// <summary>Makes projections read all grains again, because values are refused, or no longer, without a change of their rows.</summary>
    public void Invalidate(RunningCall call)
    {
        string[] members = [GrainRecord.Fields, .. grain.Facets.Select(static facet => facet.Member)];
        foreach (var feature in call.Runner.Features)
            feature.OnSchemaChanged(call, grain, members);
    }

    private static MigrationTarget Describe(GrainClass grain)
    {
        return GrainMeter.Paused(() =>
            new MigrationTarget(
                grain.Version,
                Hash(grain.Retirements.Select(static retired => retired.Path)),
                Hash(grain.Migrations.Select(migration => $"{new GetterCode(grain, migration.Method)}"))
            )
        );

        static string Hash(IEnumerable<string> lines) => StoredRecords.DigestOf(string.Join('\n', lines));
    }

    /// <summary>Returns the progress with which the current class begins.</summary>
    private MigrationProgress Advance(MigrationProgress? stored)
    {
        if (stored?.Target == Target)
            return stored;
        var fresh = string.Create(CultureInfo.InvariantCulture, $"{MigrationRows.FailurePrefix}{state.Revision + 1}/");
        // Only the code has changed, so only the failures are worth another attempt.
        if (stored is not null && stored.Target with { Code = Target.Code } == Target)
            return stored with
            {
                Target = Target,
                Scan = stored.IsScanning || stored.IsMigrating ? stored.Scan : fresh,
            };
        var isScanning = IsNeeded && state.Keys($"{grain.Name}/").Any();
        return new(
            Target,
            Scan: fresh,
            stored?.Failures ?? fresh,
            isScanning,
            IsMigrating: isScanning && (stored is null || stored.IsMigrating || stored.Target.Version < grain.Version),
            Scanned: 0,
            stored?.Failed ?? 0
        );
    }

    private void Begin(GrainOperation operation)
    {
        var stored = Stored;
        var progress = Advance(stored);
        Save(progress);
        if (progress.Scan == stored?.Scan || (!progress.IsScanning && progress.Failed == 0))
            return;
        var last = state.Keys($"{grain.Name}/", isDescending: true).FirstOrDefault("");
        var now = operation.Context.Timestamp.Microseconds;
        new WorkStore(state).Add(
            new MigrationScan(grain.Name, Key: "", MigrationScan.Kind, now) { Prefix = progress.Scan, Last = last }
        );
        operation.Effects |= OperationEffects.Scheduled;
    }
}
