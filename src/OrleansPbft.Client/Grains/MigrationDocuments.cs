namespace OrleansPbft;

/// <summary>How far the <em>scan</em> has come, which migrates the grains of a type and purges their retired values.</summary>
/// <param name="Version">The number of the class's last migration; 0 if it has none.</param>
/// <param name="IsScanning">True until the scan has visited each grain. If it is false and none has failed, all is done.</param>
/// <param name="Scanned">How many grains the scan has visited.</param>
/// <param name="Failed">How many grains have failed. The replicas try them again, at least once an hour.</param>
/// <param name="Failures">Up to 20 of the failed grains, sorted by the UTF-8 bytes of their keys.</param>
/// <param name="Next">What to pass as <c>after</c> for further failed grains; null if there are none.</param>
public sealed record MigrationStatus(
    int Version,
    bool IsScanning,
    long Scanned,
    long Failed,
    IReadOnlyList<FailedMigration> Failures,
    string? Next
);

/// <summary>A grain whose migration has failed. It keeps its values, and refuses calls.</summary>
/// <param name="Key">The grain's key.</param>
/// <param name="Migration">The migration's number. With 0, only the purge of retired values is left, and the grain serves calls.</param>
/// <param name="Error">Why the last attempt has failed; null if the reader may not read the state of all grains of the type.</param>
public sealed record FailedMigration(string Key, int Migration, string? Error);
