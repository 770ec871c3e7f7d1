using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The registry of all features and kinds of rows, for the runner, the applier and the import.</summary>
internal static class GrainFeatures
{
    /// <summary>Each feature declares its own. Services has the prefixes that the console's recovery needs.</summary>
    public static RowKind[] Rows { get; } =
    [
        new(CollectionHeader.Entries, OnImport.Copy) { IsByType = true },
        GrainMetadata.Kind,
        .. ClientDirectory.Rows,
        .. WorkStore.Rows,
        .. ForCalls().SelectMany(static feature => feature.Rows),
    ];

    /// <summary>Creates the halves that run before ordering. Both halves write in this order, so it is part of the format.</summary>
    /// <remarks>
    /// Streams and the feed answer for their logs before events do. The feed begins before a schema invalidates it. Owners
    /// see a history before it gets the call's entry.
    /// </remarks>
    public static CallFeature[] ForCalls() =>
        [
            new CallIdFeature(),
            new IndexFeature(),
            new MigrationFeature(),
            new OutboxFeature(),
            new StreamFeature(),
            new FeedFeature(),
            new EventFeature(),
            new SchemaFeature(),
            new OwnerFeature(),
            new HistoryFeature(),
            new RemovedTypeFeature(),
            new WorkFeature(),
        ];

    /// <summary>Creates the halves that run after ordering.</summary>
    public static BatchFeature[] ForBatches(BatchContext context)
    {
        var features = ForCalls();
        return
        [
            .. features.Select(feature => feature.ForBatches(context)).OfType<BatchFeature>(),
            new UpgradePoll(
                (removals, format) =>
                    features.Any(one => one.IsOutdated(context.State, context.Classes, removals, format))
            ),
        ];
    }

    /// <summary>Finds the kind of a row; null for a grain's record, and for an unknown key.</summary>
    public static RowKind? KindOf(string key) => key is ['~', ..] ? Array.Find(Rows, kind => kind.Includes(key)) : null;
}
