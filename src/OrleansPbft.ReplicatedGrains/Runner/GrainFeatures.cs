namespace OrleansPbft.ReplicatedGrains;

/// <summary>The registry of the features that run before ordering, for the runner, the upgrade's check and the import.</summary>
internal static class GrainFeatures
{
    /// <summary>The features write in this order, so it is part of the format.</summary>
    /// <remarks>
    /// Roles, streams and the feed answer for their histories and logs before the general features do. The feed begins before
    /// a schema invalidates it. Owners see a history before it gets the call's entry.
    /// </remarks>
    public static CallFeature[] Create() =>
        [
            new StateFeature(),
            new RoleFeature(),
            new SealingFeature(),
            new CallIdFeature(),
            new IndexFeature(),
            new MigrationFeature(),
            new OutboxFeature(),
            new FileFeature(),
            new StreamFeature(),
            new FeedFeature(),
            new EventFeature(),
            new SchemaFeature(),
            new OwnerFeature(),
            new HistoryFeature(),
            new JoinedRowFeature(),
            new RemovedTypeFeature(),
            new WorkFeature(),
        ];

    public static CheckedFeature[] CreateChecked() => [.. Create().OfType<CheckedFeature>()];
}
