namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// One step of a grain's conversion, which has no caller: a page of its next migration or, once it needs none, a page of
/// the purge of its retired values.
/// </summary>
/// <param name="migration">Null for the purge.</param>
/// <param name="entry">For the purge, where to resume; null to start. See <see cref="NextEntry"/>.</param>
internal sealed class MigrationInvocation(
    GrainClass grain,
    GrainPath path,
    GrainMigration? migration,
    string? entry = null
) : Invocation(grain, path, migration?.Name ?? Purge, sender: null)
{
    public const string Purge = "$purge";

    private MigrationCursor? _nextPage;

    /// <summary>True to fail, without running the migration, if it would need a further page.</summary>
    public bool MustFinish { get; init; }

    /// <summary>The collection, a slash and the key at which the purge must go on; null if the purge is complete.</summary>
    public string? NextEntry { get; private set; }

    /// <summary>The exception for a call or a read that would see a grain before its migration.</summary>
    public static PbftMigrationPendingException Refuse(
        GrainPath grain,
        GrainMigration migration,
        Exception? cause = null
    ) =>
        new(
            $"{grain} waits for its {migration}, which has failed or is still under way. Nothing changed. Try again later. An operator sees the progress with 'pbft grains migration {grain.Name}'.",
            cause
        );

    public override Task Invoke(IGrainInstance instance)
    {
        if (migration is null)
            return Task.CompletedTask;
        var transaction = Grain!.Transaction;
        MigrationSource source = new(transaction.State, transaction, (grain, owner, key) =>
            transaction
                .Features.Select(feature => feature.FindRetired(transaction.Call!, grain, owner, key))
                .OfType<SchemaLine>()
                .FirstOrDefault()
        );
        (var arguments, _nextPage) = migration.ReadArguments(source, Path, Grain.Record, Grain.Record.Page);
        if (MustFinish && _nextPage is not null)
            throw Refuse(Path, migration);
        return migration.Method.Invoke(
                instance,
                BindingFlags.DoNotWrapExceptions,
                binder: null,
                arguments,
                culture: null
            ) as Task
            ?? Task.CompletedTask;
    }

    public override void Complete(Task done)
    {
        var record = Grain!.Record;
        record.Page = _nextPage;
        if (migration is not null && _nextPage is null)
            record.Version = migration.Number;
        if (Grain.Migration is not null || Class.Retirements is [])
            return;

        Grain.RewriteStates();
        var (name, key) = entry?.Split('/', 2) is [var collection, var from] ? (collection, from) : ("", "");
        string[] left =
        [
            .. Class
                .Retirements.Select(static retired => retired.Collection)
                .OfType<string>()
                .Distinct()
                .Where(collection => string.CompareOrdinal(collection, name) >= 0)
                .Where(collection => record.Find(CollectionHeader.MemberOf(collection)) is not null)
                .Order(StringComparer.Ordinal),
        ];
        // A migration has used some of the limits, so the entries get steps of their own.
        NextEntry =
            left is [] ? null
            : migration is not null ? $"{left[0]}/"
            : ((EntryTable)Grain.Facet(left[0])).LoadPage(left[0] == name ? key : "") is { } next ? $"{left[0]}/{next}"
            : left is [_, var second, ..] ? $"{second}/"
            : null;
    }
}
