namespace OrleansPbft.ReplicatedGrains;

/// <summary>Begins the <see cref="MigrationScan"/> after an upgrade, and reports its progress.</summary>
internal sealed class MigrationFeature : CheckedFeature
{
    private const int MaxListedFailures = 20;

    public override bool IsOutdated(
        ServiceState state,
        GrainClasses classes,
        RemovalConsent removals,
        GrainFormat format
    ) => classes.All.Any(grain => new MigrationStore(state, grain).NeedsScan);

    public override void Reconcile(RunningCall call) => MigrationStore.Update(call.State, call.Classes, call.Ordered!);

    /// <remarks>A call may finish a migration that has failed in the scan. Only the scan purges entries.</remarks>
    public override void OnSaved(GrainActivation grain, Invocation call)
    {
        if (call is not MigrationInvocation step || grain.Migration is not null)
            return;
        var store = new MigrationStore(grain.Transaction.State, grain.Class);
        if (store.FindFailure(grain.Path.Key) is not null)
            store.SetFailure(
                grain.Transaction.Call!,
                grain.Path.Key,
                step.NextEntry is null ? null : new(0, "The scan has not purged the entries of its collections yet.")
            );
    }

    public override bool HasFailedMigration(RunningCall call, GrainPath grain) =>
        new MigrationStore(call.State, call.Classes.Get(grain.Name)).FindFailure(grain.Key) is not null;

    public override byte[]? TryAnswer(BuiltInCall call) =>
        call.Name == nameof(GrainCall.GetMigrationStatus) ? ServiceJson.Encode(GetStatus(call)) : null;

    public override void FindLosses(StoredStateCheck check)
    {
        foreach (
            var grain in check.Classes.All.Where(grain => grain.Version > 0 && !check.Losses.ContainsKey(grain.Name))
        )
        {
            var versions = check
                .State.RangeBytes($"{grain.Name}/")
                .CountBy(static row => new GrainRecord(row.Bytes).Version)
                .ToArray();
            check.Work.AddRange(
                from migration in grain.Migrations
                let count = versions.Sum(version => version.Key < migration.Number ? version.Value : 0)
                where count > 0
                select $"The {migration} runs for {Removal.DescribeCount(count, "grain")}. This check has not run it."
            );
            if (versions.Any(version => version.Key < grain.Version))
                check.Work.AddRange(DescribeOutage(grain));
        }
    }

    /// <summary>Leaves out a scan, because the new cluster scans all grains again.</summary>
    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value) =>
        kind.Prefix == WorkStore.ByTime && GrainImport.IsOfType(value, MigrationScan.Kind);

    /// <summary>Names what is unavailable while the grains of a class are migrated.</summary>
    private static IEnumerable<string> DescribeOutage(GrainClass grain)
    {
        foreach (var index in grain.Indexes)
            yield return $"Queries of the index {index} fail until the grains of {grain.Name} are migrated.";
        if (grain.IsFed)
            yield return $"Projections of {grain.Name} wait until its grains are migrated.";
    }

    /// <remarks>The message of a migration's exception may show the grain's state.</remarks>
    private static MigrationStatus GetStatus(BuiltInCall call)
    {
        var (grain, state) = (call.RequireReadable(GrainData.Keys), call.Transaction.State);
        var progress = new MigrationStore(state, grain).Progress;
        var keys = KeyPages.List(
            state,
            call.Transaction.Format,
            progress.Failures,
            call.Argument<string?>(1),
            MaxListedFailures
        );
        var showsErrors =
            call.Transaction.Caller is null
            || grain.AllowsRead(GrainData.State, call.Transaction.CallerInfo, isOwner: false);
        return new(
            grain.Version,
            progress.IsScanning,
            progress.Scanned,
            progress.Failed,
            [
                .. from key in keys.Keys
                let failure = state.Get(MigrationFailure.Format, progress.Failures + key)
                select new FailedMigration(key, failure.Migration, showsErrors ? failure.Error : null),
            ],
            keys.Next
        );
    }
}
