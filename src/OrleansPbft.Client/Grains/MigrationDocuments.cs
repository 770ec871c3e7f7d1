namespace OrleansPbft;

/// <summary>The progress of the <em>scan</em> that migrates a type's grains and purges retired values.</summary>
public sealed record MigrationStatus
{
    [JsonConstructor]
    internal MigrationStatus(
        int version,
        bool isScanning,
        long scanned,
        long failed,
        IReadOnlyList<FailedMigration> failures,
        string? next
    )
    {
        Version = version;
        IsScanning = isScanning;
        Scanned = scanned;
        Failed = failed;
        Failures = failures;
        Next = next;
    }

    /// <summary>The number of the class's last migration; 0 if it has none.</summary>
    public int Version { get; internal init; }

    /// <summary>True until the scan has visited each grain. If false and no grain failed, the scan is done.</summary>
    public bool IsScanning { get; internal init; }

    /// <summary>How many grains the scan has visited.</summary>
    public long Scanned { get; internal init; }

    /// <summary>How many grains failed to migrate. The replicas retry them at least once an hour.</summary>
    public long Failed { get; internal init; }

    /// <summary>Up to 20 of the failed grains, sorted by the UTF-8 bytes of their keys.</summary>
    public IReadOnlyList<FailedMigration> Failures { get; internal init; }

    /// <summary>The value to pass as <c>after</c> for more failed grains; null if there are none.</summary>
    public string? Next { get; internal init; }
}

/// <summary>A grain whose migration has failed. The grain keeps its stored values, and rejects calls.</summary>
public sealed record FailedMigration
{
    [JsonConstructor]
    internal FailedMigration(string key, int migration, string? error)
    {
        Key = key;
        Migration = migration;
        Error = error;
    }

    /// <summary>The grain's key.</summary>
    public string Key { get; internal init; }

    /// <summary>The migration's number. With 0, only the purge of retired values is left, and the grain serves calls.</summary>
    public int Migration { get; internal init; }

    /// <summary>Why the last attempt has failed; null if the reader may not read the state of all grains of the type.</summary>
    public string? Error { get; internal init; }
}
