using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The registry of all features and kinds of rows, for the runner, the applier and the import.</summary>
internal static class GrainFeatures
{
    public static RowKind[] Rows { get; } =
    [
        new(CollectionHeader.Entries, OnImport.Copy) { IsByType = true },
        GrainMetadata.Kind,
        .. ClientDirectory.Rows,
        .. Reminders.Rows,
        .. ForCalls().SelectMany(static feature => feature.Rows),
    ];

    /// <summary>Creates the halves that run before ordering. Their order is that of their writes in an outcome.</summary>
    /// <remarks>
    /// Streams and the feed answer for their logs before events do. The feed begins before a schema invalidates it. Owners
    /// see a history before it gets the call's entry.
    /// </remarks>
    public static CallFeature[] ForCalls() =>
        [
            new IndexFeature(),
            new MigrationFeature(),
            new OutboxFeature(),
            new StreamFeature(),
            new FeedFeature(),
            new EventFeature(),
            new SchemaFeature(),
            new OwnerFeature(),
            new HistoryFeature(),
            new CallIdFeature(),
        ];

    /// <summary>Creates the halves that run after ordering, in the order of their writes.</summary>
    public static BatchFeature[] ForBatches(
        ServiceState state,
        GrainClasses classes,
        IGrainServiceObserver? observer
    ) =>
        [
            new CallIdSweeper(state),
            new OutboxBacklog(state, observer),
            new EventEraser(state),
            new HistorySweeper(state),
            new IndexBacklog(state, classes.Indexes),
            new MigrationBacklog(state),
            new HeldBacklog(state),
            new UpgradePoll(removals =>
                classes.Indexes.NeedsFill(state)
                || classes.All.Any(grain => new MigrationStore(state, grain).NeedsScan)
                || new HeldWork(state).IsOutdated(classes, removals)
                || RetentionChange.HasChanged(state, classes, removals)
                || new RemovedTypes(state, classes).FindApproved(removals) is not null
            ),
        ];

    /// <summary>Finds the kind of a row; null for a grain's record, and for an unknown key.</summary>
    public static RowKind? KindOf(string key) => key is ['~', ..] ? Array.Find(Rows, kind => kind.Includes(key)) : null;
}
