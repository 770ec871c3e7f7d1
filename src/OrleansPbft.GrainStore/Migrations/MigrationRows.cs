namespace OrleansPbft.GrainStore;

/// <summary>How far the grains of one class are migrated and purged. A class that needs neither has no rows.</summary>
internal readonly struct MigrationRows(ServiceState state, string grain)
{
    public const string ProgressPrefix = "~migrations/";
    public const string FailurePrefix = "~migration/";

    public MigrationProgress? Progress => state.Get(MigrationProgress.Format, ProgressPrefix + grain);

    public void Save(MigrationProgress progress) => state.Put(ProgressPrefix + grain, progress);

    public MigrationFailure? FindFailure(string key) =>
        Progress is { Failed: > 0 } progress ? state.Get(MigrationFailure.Format, progress.Failures + key) : null;

    /// <summary>Replaces a grain's failure, and returns how many grains have one. Null stands for none.</summary>
    public long ReplaceFailure(string key, MigrationFailure? earlier, MigrationFailure? failure)
    {
        var progress = Progress!;
        if (failure is null)
            state.Delete(progress.Failures + key);
        else
            state.Put(progress.Failures + key, failure);
        var failed = progress.Failed + (earlier is null ? 1 : 0) - (failure is null ? 1 : 0);
        Save(progress with { Failed = failed });
        return failed;
    }

    public void Delete()
    {
        if (Progress is { Failed: > 0 } gone)
            state.DeletePrefix(gone.Failures);
        state.Delete(ProgressPrefix + grain);
    }
}

/// <summary>The migrations and retirements that a class requires of its stored grains.</summary>
/// <param name="Retirements">A digest of what the class retires.</param>
/// <param name="Code">A digest of the code of the migrations.</param>
internal sealed record MigrationTarget(int Version, string Retirements, string Code) : IStoredRecord<MigrationTarget>
{
    public static MigrationTarget Map(ref RecordCodec c, MigrationTarget? r) =>
        new(c.Of("version"u8, r?.Version), c.Of("retirements"u8, r?.Retirements), c.Of("code"u8, r?.Code));
}

/// <param name="Scan">Identifies the current scan.</param>
/// <param name="Failures">The prefix of the rows of failed grains. No class has had it, because deleted rows may still be hidden.</param>
/// <param name="IsScanning">True until the scan has visited each grain. Its later passes visit only the failed ones.</param>
/// <param name="IsMigrating">True until each grain is migrated or has failed in the second pass too. False for a scan that only purges.</param>
internal sealed record MigrationProgress(
    MigrationTarget Target,
    string Scan,
    string Failures,
    bool IsScanning,
    bool IsMigrating,
    long Scanned,
    long Failed
) : IStoredRecord<MigrationProgress>
{
    public static MigrationProgress Map(ref RecordCodec c, MigrationProgress? r) =>
        new(
            c.Of("target"u8, r?.Target),
            c.Of("scan"u8, r?.Scan),
            c.Of("failures"u8, r?.Failures),
            c.Of("isScanning"u8, r?.IsScanning),
            c.Of("isMigrating"u8, r?.IsMigrating),
            c.Of("scanned"u8, r?.Scanned),
            c.Of("failed"u8, r?.Failed)
        );
}

/// <param name="Migration">The migration's number; 0 if the purge has failed.</param>
internal sealed record MigrationFailure(int Migration, string Error) : IStoredRecord<MigrationFailure>
{
    public static MigrationFailure Map(ref RecordCodec c, MigrationFailure? r) =>
        new(c.Of("migration"u8, r?.Migration), c.Of("error"u8, r?.Error));
}
