namespace OrleansPbft.ReplicatedGrains;

/// <summary>The result of a <see cref="SchemaComparison"/> for one row, in the form in which calls need it.</summary>
/// <param name="Before">The row; empty if there is none.</param>
/// <param name="After">The row that replaces it.</param>
/// <param name="Slots">The messages that <paramref name="After"/> describes.</param>
/// <param name="Changed">The members of the grain's record whose schema has changed.</param>
internal sealed record SchemaUpdate(
    byte[] Before,
    byte[] After,
    HashSet<MessageSlot> Slots,
    string[] Changed,
    IReadOnlyList<string> Conflicts,
    string? BlockingConflict,
    IReadOnlyList<EnumChange> Enums
)
{
    /// <summary>The lines of <see cref="After"/>; null if the row is malformed.</summary>
    public SchemaLine? Schema { get; init; }

    /// <inheritdoc cref="SchemaComparison.RemovedMigration"/>
    public int RemovedMigration { get; init; }

    /// <summary>True if an observer or a callback is gone or reads another type, or if a new observer may take the place of the only one.</summary>
    public bool ChangesReaders { get; init; }

    public bool IsNeeded { get; } = !Before.AsSpan().SequenceEqual(After);

    /// <inheritdoc cref="SchemaComparison.FormerNames"/>
    public string[] FormerNames { get; init; } = [];

    public Retirement[] Retirements { get; init; } = [];

    /// <summary>True if the class retires data that grains may have stored.</summary>
    public bool RemovesData =>
        Before is not [] && Array.Exists(Retirements, static one => Removal.BlocksCalls(one.Name));

    /// <inheritdoc cref="SchemaComparison.MessageRisks"/>
    public IReadOnlyList<string> MessageRisks { get; init; } = [];

    /// <summary>Returns why the calls of the class must fail; null if they may run.</summary>
    public string? FindObstacle(RemovalConsent consent) =>
        BlockingConflict is not null ? $"This version of the grains would misread stored data. {BlockingConflict}"
        : Array.Find(Retirements, one => Removal.BlocksCalls(one.Name) && !consent.Allows(one.Name)) is { } unapproved
            ? $"This version of the grains would delete stored data, but the removal {unapproved.Name} is not approved. {Removal.Manual}"
        : null;
}

/// <summary>Stores the schema of each grain type in the replicated state, beside the data that it describes.</summary>
/// <remarks>
/// A row is written in the outcome of a call, so a correct replica has computed it, and every state copy includes it.
/// </remarks>
internal sealed class SchemaStore(ServiceState state, GrainClasses classes)
{
    public const string Prefix = SchemaLine.RowPrefix;

    /// <summary>Caches each class's comparison with the row that a replica of this process has last seen.</summary>
    private static readonly ConditionalWeakTable<GrainClass, SchemaUpdate> LastUpdates = [];

    private GrainClass[] Recorded =>
        [
            .. state
                .Keys(Prefix)
                .Join(classes.All, static name => name, static grain => grain.Name, static (_, grain) => grain),
        ];

    /// <summary>Returns the recorded schema of a class; null if there is none.</summary>
    public SchemaLine? Find(GrainClass grain) => Decode(RowOf(grain));

    /// <summary>True if a class conflicts with its schema, or retires stored data without consent.</summary>
    public bool IsBlocked(GrainClass grain, RunningCall call) =>
        RowOf(grain) is { IsEmpty: false } row
        && GetUpdate(new(grain), row).FindObstacle(call.Runner.Settings.Removals) is not null;

    /// <summary>Lists what the classes retire, and their schemas do not retire yet.</summary>
    public IEnumerable<Removal> FindRemovals(RetiredValues values, GrainFormat format) =>
        from grain in classes.All
        let row = RowOf(grain)
        from keys in GetUpdate(new(grain), row).Retirements.GroupBy(static one => one.Name)
        select Retirement.Describe(grain, [.. keys], values, hasSchema: !row.IsEmpty, format);

    /// <summary>True if a class had an observer of its own for the items with this name, and has removed that.</summary>
    public bool HasLostObserver(GrainClass grain, string item) =>
        GetUpdate(grain).Schema?.Find(SchemaKind.Observer, item) is { Type: null };

    /// <summary>True if an upgrade has changed the observers or callbacks of a class at this time or later, in microseconds.</summary>
    public bool HaveReadersChanged(GrainClass grain, long since) =>
        state.Get(Formats.Int64OrNull, GrainRows.SchemaChanges + grain.Name) >= since
        || GetUpdate(grain).ChangesReaders;

    /// <inheritdoc cref="SchemaComparison.RemovedMigration"/>
    public int FindRemovedMigration(GrainClass grain) => GetUpdate(grain).RemovedMigration;

    /// <summary>Finds what the schema remembers of a retired member: its name, its former keys, and its default.</summary>
    /// <param name="key">Any key of the member, or the name that it had in the code.</param>
    public SchemaLine? FindRetired(GrainClass grain, Type owner, string key) =>
        GetUpdate(grain)
            .Schema?.All(SchemaKind.Class)
            .FirstOrDefault(line => owner.Equals(line.Source))
            ?.All(SchemaKind.Retired)
            .Where(line =>
                line.Shape is not null
                && (line.Key == key || line.Name == key || line.Find(SchemaKind.Was, key) is not null)
            )
            .MinBy(line => line.Key != key);

    /// <summary>Lists each grain type for which the current classes have <see cref="SchemaComparison.Conflicts"/>.</summary>
    public IEnumerable<(string Grain, string Conflicts)> FindConflicts() =>
        Recorded
            .Select(grain => (grain.Name, Conflicts: string.Join(' ', GetUpdate(grain).Conflicts)))
            .Where(static found => found.Conflicts is not "");

    /// <inheritdoc cref="SchemaComparison.MessageRisks"/>
    public IEnumerable<string> FindMessageRisks() =>
        Recorded.SelectMany(grain => GetUpdate(grain).MessageRisks).Distinct();

    /// <summary>Makes the <see cref="ValueReader.CheckEnum"/> for data that the recorded schemas describe.</summary>
    public Action<Type, string> CreateEnumCheck()
    {
        var changes = Recorded.SelectMany(grain => GetUpdate(grain).Enums).ToLookup(static change => change.Type);
        return (type, text) =>
        {
            foreach (var change in changes[type])
                change.Check(text);
        };
    }

    /// <summary>Makes sure that the recorded schema describes what a call has read or stored.</summary>
    /// <param name="hasWritten">False if the call has stored nothing, so that a class without a schema needs none.</param>
    /// <returns>False if the class has no schema yet.</returns>
    /// <exception cref="OperationRejectedException">The class conflicts with its schema, or the read must be ordered.</exception>
    public bool Record(SchemaUse use, RunningCall call, bool hasWritten)
    {
        var row = RowOf(use.Grain);
        if (row.IsEmpty && !hasWritten)
            return false;
        var update = GetUpdate(use, row);
        // A class without a schema has stored nothing that it could remove.
        if (update.FindObstacle(row.IsEmpty ? RemovalConsent.All : call.Runner.Settings.Removals) is { } obstacle)
            throw new OperationRejectedException(obstacle);
        if (update.IsNeeded)
            Write(use.Grain, update, call);
        return true;
    }

    /// <summary>Stores an exported row. Joined exports repeat it, and may differ in the messages, which are left out.</summary>
    /// <exception cref="InvalidDataException">The schema is malformed, or contradicts an earlier one.</exception>
    public void Import(string key, ReadOnlyMemory<byte> row)
    {
        var schema = Decode(row) ?? throw new InvalidDataException("The schema is empty.");
        if (Decode(state.FindBytes(key).GetValueOrDefault()) is not { } earlier)
            state.PutBytes(key, row.Span);
        else if (!PartsOf(earlier).SequenceEqual(PartsOf(schema)))
            throw new InvalidDataException(
                $"An earlier line has another {key}. Export all data with one version of the grains."
            );
    }

    /// <summary>Records the schema of each class that has imported grains.</summary>
    /// <param name="missing">The members whose defaults the imported values rely on.</param>
    public void RecordImported(MissingMembers missing, GrainFormat format)
    {
        foreach (var grain in classes.All.Where(grain => state.Keys($"{grain.Name}/").Any()))
        {
            var update = GetUpdate(grain);
            foreach (var subject in SubjectsOf(grain, update, format))
                new RemovalTimes(state).AddImported(subject);
            var schema = new SchemaComparison(classes, grain, Find(grain), slots: []).Schema;
            foreach (var line in schema.Children.SelectMany(static type => type.Children))
            {
                if (line.Source is DefaultProbe probe && missing.Contains(probe.Member))
                    line.Default ??= probe.Evaluate(classes, grain);
            }

            state.Put(grain.SchemaKey, $"{schema}");
            if (format.ChoosesPasts)
                new RemovedPast(state, grain).Record(
                    new(grain.Name, RemovalTime.Undated, Sequence: 0),
                    update.Retirements,
                    RemovalConsent.None
                );
        }
    }

    /// <summary>
    /// After an upgrade, updates the schemas of classes that nobody has called yet. Otherwise the next version could not
    /// tell a reused id from a renamed member. No code of the application runs, so no class can fail another's call.
    /// </summary>
    /// <param name="bytes">The most that the changes may add to the outcome. A larger change waits for its own class.</param>
    public void UpdateOutdated(RunningCall call, int bytes)
    {
        foreach (var grain in Recorded)
        {
            if (
                Compare(new(grain), RowOf(grain), evaluatesDefaults: false) is not { IsNeeded: true } update
                || update.FindObstacle(call.Runner.Settings.Removals) is not null
            )
                continue;
            var (encoder, delta) = (new ValueDelta(update.Before), new ArrayBufferWriter<byte>());
            encoder.Write(delta, update.After, ..);
            if (delta.WrittenCount > bytes)
                continue;
            bytes -= delta.WrittenCount;
            Write(grain, update, call);
        }
    }

    /// <summary>Stores the members' choices about the past, and the times of the removals of earlier FormatVersions.</summary>
    public void UpdatePasts(RunningCall call)
    {
        foreach (var grain in classes.All.Where(_ => call.Format.ChoosesPasts))
        {
            if (new RemovedPast(state, grain) is var past && !past.IsOutdated(call.Runner.Settings.Removals))
                continue;
            past.Record(RemovalTime.Of(grain.Name, call.Ordered!.Context), added: [], call.Runner.Settings.Removals);
            foreach (var feature in call.Runner.Features)
                feature.OnSchemaChanged(call, grain, []);
        }
    }

    /// <exception cref="InvalidDataException">The row is malformed.</exception>
    public static SchemaLine? Decode(ReadOnlyMemory<byte> row) =>
        row.IsEmpty ? null
        : SchemaLine.Parse(Formats.Text.Decode(row) ?? "") is [var schema] ? schema
        : throw new InvalidDataException("The schema must describe exactly one grain.");

    /// <summary>Lists what <see cref="RemovalTimes"/> must record for an update, beside the <see cref="RemovedPast"/>.</summary>
    private static string[] SubjectsOf(GrainClass grain, SchemaUpdate update, GrainFormat format) =>
        [
            .. update.RemovesData && format is { RecordsRemovals: true, ChoosesPasts: false }
                ? (string[])[grain.Name]
                : [],
            .. from name in update.FormerNames
            where grain.History is not null && format.RecordsRemovals
            select RemovalTimes.NameIn(grain.Name, name),
        ];

    private static IEnumerable<(string Member, string Text)> PartsOf(SchemaLine schema) =>
        schema
            .Children.Where(static line => line.IsFacet || line.Kind == SchemaKind.Fields)
            .Select(line =>
                (
                    line.Kind > SchemaKind.State ? CollectionHeader.MemberOf(line.Key) : line.Key,
                    schema.PrintWithTypes(line)
                )
            );

    private static IEnumerable<string> ReadersOf(SchemaLine schema) =>
        schema.All(SchemaKind.Observer).Concat(schema.All(SchemaKind.Callback)).Select(schema.PrintWithTypes);

    private ReadOnlyMemory<byte> RowOf(GrainClass grain) => state.FindBytes(grain.SchemaKey).GetValueOrDefault();

    private void Write(GrainClass grain, SchemaUpdate update, RunningCall call)
    {
        call.NeedsOrder = call.Ordered is null;
        if (call.Ordered is null)
            throw new OperationRejectedException("The first read after an upgrade must be ordered.");
        state.PutBytes(grain.SchemaKey, update.After);
        foreach (var subject in SubjectsOf(grain, update, call.Format))
            new RemovalTimes(state).Add(subject, call.Ordered.Context);
        if (call.Format.ChoosesPasts && update.RemovesData)
            new RemovedPast(state, grain).Record(
                RemovalTime.Of(grain.Name, call.Ordered.Context),
                update.Retirements,
                call.Runner.Settings.Removals
            );
        if (update.ChangesReaders)
            state.Put(GrainRows.SchemaChanges + grain.Name, call.Ordered.Context.Timestamp.Microseconds);
        foreach (var feature in call.Runner.Features)
            feature.OnSchemaChanged(call, grain, update.Changed);
    }

    private SchemaUpdate GetUpdate(GrainClass grain) => GetUpdate(new(grain), RowOf(grain));

    private SchemaUpdate GetUpdate(SchemaUse use, ReadOnlyMemory<byte> row)
    {
        var grain = use.Grain;
        if (!LastUpdates.TryGetValue(grain, out var update) || !row.Span.SequenceEqual(update.Before))
            LastUpdates.AddOrUpdate(grain, update = Compare(new(grain), row, evaluatesDefaults: true));
        if (use.Slot is not { } slot || update.Slots.Contains(slot) || update.BlockingConflict is not null)
            return update;
        // No version can find the class of an anonymous event, so none can misread it.
        return slot.Kind == SchemaKind.Event && grain.KnownTypes.Find(slot.Key) is null
            ? update
            : Compare(use, row, evaluatesDefaults: true);
    }

    private SchemaUpdate Compare(SchemaUse use, ReadOnlyMemory<byte> row, bool evaluatesDefaults)
    {
        var budget = GrainMeter.Use(null); // the charge of a call must not depend on whether this result is cached
        try
        {
            var recorded = Decode(row);
            var comparison = new SchemaComparison(
                classes,
                use.Grain,
                recorded,
                use.Slot is { } slot ? [slot] : [],
                evaluatesDefaults
            );
            var schema = comparison.Schema;
            return new(
                row.ToArray(),
                Formats.Text.Encode($"{schema}"),
                [.. MessageSlot.In(schema)],
                recorded is null
                    ? []
                    : [.. PartsOf(schema).Except(PartsOf(recorded)).Select(static part => part.Member)],
                comparison.Conflicts,
                comparison.BlockingConflict,
                comparison.Enums
            )
            {
                Retirements = [.. Retirement.FindNew(use.Grain, recorded, comparison)],
                FormerNames = [.. comparison.FormerNames.Order(StringComparer.Ordinal)],
                MessageRisks = comparison.MessageRisks,
                Schema = schema,
                ChangesReaders =
                    recorded is not null
                    && (
                        ReadersOf(recorded).Except(ReadersOf(schema)).Any()
                        || recorded.All(SchemaKind.Observer).Count() != schema.All(SchemaKind.Observer).Count()
                    ),
                RemovedMigration = comparison.RemovedMigration,
            };
        }
        catch (Exception malformed) when (malformed is InvalidDataException or OperationRejectedException)
        {
            var conflict = $"{use.Grain.SchemaKey} cannot be used. {malformed.Message}";
            return new(row.ToArray(), [], [], [], [conflict], conflict, []);
        }
        finally
        {
            GrainMeter.Use(budget);
        }
    }
}
