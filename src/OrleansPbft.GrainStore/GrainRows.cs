namespace OrleansPbft.GrainStore;

/// <summary>The kinds of rows in the table of grains (docs/reference/stored-format.md#kinds-of-rows).</summary>
internal static class GrainRows
{
    /// <summary>The key of the row that lists what the change feed follows.</summary>
    public const string FedClasses = "~feed";

    /// <summary>Precedes a type's name in the key of the time at which its observers or callbacks have last changed.</summary>
    public const string SchemaChanges = "~schema-change/";

    /// <summary>Precedes a domain in the key of its published sealing key.</summary>
    public const string SealingKeys = "~sealing/";

    /// <summary>A removed type's rows are deleted in this order. Services has the prefixes that the console's recovery needs.</summary>
    public static RowKind[] All { get; } =
    [
        new(CollectionHeader.Entries, OnImport.Copy) { IsByType = true },
        GrainMetadata.Kind,
        new(MetadataJoin.BegunKey, OnImport.Rebuild) { FormatVersion = 3 },
        .. ClientDirectory.Rows,
        new(SealingKeys, OnImport.Copy) { FormatVersion = 3 },
        .. WorkStore.Rows,
        new(IdempotencyStore.Prefix, OnImport.Convert),
        new(IdempotencyStore.Rooms, OnImport.Rebuild),
        new(CallIdSweeper.Prefix, OnImport.Rebuild),
        new(SiloKeys.RowKey, OnImport.Merge) { FormatVersion = 3 },
        new(IndexRows.CatalogKey, OnImport.Rebuild),
        new(IndexRows.Prefix, OnImport.Rebuild),
        new(MigrationRows.ProgressPrefix, OnImport.Rebuild),
        new(MigrationRows.FailurePrefix, OnImport.Rebuild),
        .. OutboxStore.Rows,
        new(Subscriptions.ByGrain, OnImport.Convert) { IsByType = true },
        new(Subscriptions.ByStream, OnImport.Rebuild),
        new(FedClasses, OnImport.Rebuild),
        new(EventSegments.Prefix, OnImport.LeaveOut) { IsByType = true },
        new(EventLog.HeaderPrefix, OnImport.Rebuild, InQuota.Ignored) { IsByType = true },
        new(EventLog.MarkerPrefix, OnImport.Rebuild) { IsCommon = true, IsByType = true },
        new(EventLog.IndexPrefix, OnImport.Rebuild) { IsByType = true },
        new(EventEraser.Prefix, OnImport.Rebuild, InQuota.Deletion) { IsByType = true },
        new(SchemaLine.RowPrefix, OnImport.Merge) { IsByType = true },
        new(SchemaChanges, OnImport.Rebuild) { IsByType = true },
        new(RemovalTimes.Key, OnImport.Merge) { FormatVersion = 2 },
        new(OwnerRows.Prefix, OnImport.Copy) { IsByType = true },
        new(OwnerRows.PeriodsKey, OnImport.Copy),
        new(OwnerRows.GettersKey, OnImport.Rebuild) { FormatVersion = 2 },
        new(FormerOwners.Prefix, OnImport.Copy) { IsByType = true, FormatVersion = 2 },
        new(OwnerIndex.Prefix, OnImport.Rebuild) { IsByType = true, FormatVersion = 3 },
        new(HistoryStore.Prefix, OnImport.Convert, InQuota.Ignored) { IsByType = true },
        new(HistoryStore.ClassesKey, OnImport.Copy),
        new(HistorySweeper.Prefix, OnImport.Rebuild, InQuota.Ignored) { IsByType = true },
        .. FileStore.Rows,
    ];

    /// <summary>Finds the kind of a row; null for a grain's record, and for an unknown key.</summary>
    public static RowKind? KindOf(string key) => key is ['~', ..] ? Array.Find(All, kind => kind.Includes(key)) : null;
}
