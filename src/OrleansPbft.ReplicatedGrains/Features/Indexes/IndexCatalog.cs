namespace OrleansPbft.ReplicatedGrains;

/// <summary>Compares the indexes of the classes with those in the replicated state. Thread-safe.</summary>
/// <remarks>
/// One row lists each <see cref="GrainIndex.Definition"/> with the prefix of its rows. The first outcome of a version
/// updates that row. So every version that has written since an index was listed has also maintained that index.
/// </remarks>
internal sealed class IndexCatalog(IEnumerable<GrainIndex> declared)
{
    private readonly OrderedDictionary<string, GrainIndex> _declared = new(
        declared.Select(static index => KeyValuePair.Create(index.Definition, index))
    );

    private Decoded _last = new([], [], []); // caches the row that a replica of this process has last seen

    /// <summary>True after an upgrade or an import, if <see cref="Update"/> would begin a fill, or record the parts of a filled index.</summary>
    public bool IsOutdated(ServiceState state, GrainFormat format) =>
        _declared.Values.Any(index =>
            Open(state, index) is { } store ? LacksParts(store, format) : state.Keys($"{index.Grain.Name}/").Any()
        );

    /// <summary>Sums up <see cref="IndexStatus.Unindexed"/> of all indexes.</summary>
    public long CountUnindexed(ServiceState state) =>
        _declared.Values.Sum(index => Open(state, index)?.Status.Unindexed ?? 0);

    /// <summary>Opens an index; null until <see cref="Update"/> has added it.</summary>
    public IndexStore? Open(ServiceState state, GrainIndex index) =>
        Read(state).Prefixes.TryGetValue(index, out var prefix) ? new(state, index, prefix) : null;

    /// <summary>Like the overload without a version, but also null if that version must fill the index again.</summary>
    public IndexStore? Open(ServiceState state, GrainIndex index, GrainFormat format) =>
        Open(state, index) is { } store && (!format.RecordsIndexParts || !index.HasNullableParts || store.ListsNulls)
            ? store
            : null;

    /// <summary>Opens the stored index that has the name of an index, whatever its definition; null if there is none.</summary>
    public (IndexStore Store, bool HasOtherCode)? FindByName(ServiceState state, GrainIndex index) =>
        Array.Find(Read(state).Entries, entry => GrainIndex.NamesIn(entry.Definition) == (index.Grain.Name, index.Name))
            is { } found
            ? (new(state, index, found.Rows), found.Definition != index.Definition)
            : null;

    /// <summary>Opens the index of a fill; null if an upgrade has removed or changed that index.</summary>
    public IndexStore? Open(ServiceState state, IndexFill fill) =>
        Read(state).Prefixes.FirstOrDefault(entry => entry.Value == fill.Prefix).Key is { } index
            ? new(state, index, fill.Prefix)
            : null;

    /// <summary>Deletes the indexes that the classes no longer have, and begins the new ones. No grain runs.</summary>
    public void Update(ServiceState state, GrainOperation operation)
    {
        var format = GrainFormat.Of(operation.Context);
        var stored = Read(state);
        var kept = stored.Prefixes.Where(entry => Open(state, entry.Key, format) is not null).ToDictionary();
        if (kept.Count != _declared.Count || kept.Count != stored.Entries.Length)
        {
            foreach (var removed in stored.Entries.Where(entry => !kept.ContainsValue(entry.Rows)))
                Drop(state, removed, operation);

            List<IndexEntry> entries = [];
            foreach (var (definition, index) in _declared)
                entries.Add(new(definition, kept.GetValueOrDefault(index) ?? Begin(state, index, operation)));

            if (entries is [])
                state.Delete(IndexRows.CatalogKey);
            else
                state.Put(IndexRows.CatalogKey, entries.ToArray());
        }

        foreach (
            var store in _declared.Values.Select(index => Open(state, index)!).Where(store => LacksParts(store, format))
        )
            store.Save(store.Index.Parts);
    }

    private static bool LacksParts(IndexStore store, GrainFormat format) =>
        format.RecordsIndexParts && !store.Index.Parts.Matches(store.Parts);

    /// <returns>A prefix that no earlier index has had, because the rows of such an index may still be hidden.</returns>
    private static string Begin(ServiceState state, GrainIndex index, GrainOperation operation)
    {
        var prefix = string.Create(CultureInfo.InvariantCulture, $"{IndexRows.Prefix}{state.Revision + 1}/");
        new IndexStore(state, index, prefix).Save(IndexStore.InitialStatus(state, index));
        if (state.Keys($"{index.Grain.Name}/", isDescending: true).FirstOrDefault() is { } last)
        {
            var now = operation.Context.Timestamp.Microseconds;
            new WorkStore(state).Add(
                new IndexFill(index.Grain.Name, Key: "", index.Name, now) { Prefix = prefix, Last = last }
            );
            operation.Effects |= OperationEffects.Scheduled;
        }

        return prefix;
    }

    private static void Drop(ServiceState state, IndexEntry index, GrainOperation operation)
    {
        state.DeletePrefix(index.Rows);
        var (grain, name) = GrainIndex.NamesIn(index.Definition);
        var ends = GrainMetadata
            .PrefixesOf(grain, GrainFormat.Of(operation.Context))
            .SelectMany(rows => state.Keys(rows, isDescending: true).Take(1));
        if (ends.Max(ServiceState.KeyOrder) is not { } last)
            return;
        var now = operation.Context.Timestamp.Microseconds;
        new WorkStore(state).Add(new IndexDrop(grain, Key: "", name, now) { Prefix = index.Rows, Last = last });
        operation.Effects |= OperationEffects.Scheduled;
    }

    private Decoded Read(ServiceState state)
    {
        var row = state.FindBytes(IndexRows.CatalogKey).GetValueOrDefault();
        var last = _last;
        return row.Span.SequenceEqual(last.Row) ? last : _last = Decode(row);
    }

    /// <remarks>The charge of a call must not depend on whether the result was cached.</remarks>
    private Decoded Decode(ReadOnlyMemory<byte> row)
    {
        var entries = row.IsEmpty ? [] : GrainMeter.Paused(() => Formats.ArrayOf<IndexEntry>().Decode(row));
        var kept = entries.Where(entry => _declared.ContainsKey(entry.Definition));
        return new(
            row.ToArray(),
            entries,
            kept.ToDictionary(entry => _declared[entry.Definition], static entry => entry.Rows)
        );
    }

    private sealed record Decoded(byte[] Row, IndexEntry[] Entries, Dictionary<GrainIndex, string> Prefixes);
}

/// <summary>Gives the classes of a silo one catalog.</summary>
internal static class IndexCatalogs
{
    private static readonly ConditionalWeakTable<GrainClasses, IndexCatalog> Catalogs = [];

    extension(GrainClasses classes)
    {
        public IndexCatalog Indexes =>
            Catalogs.GetValue(classes, static classes => new(classes.All.SelectMany(static grain => grain.Indexes)));
    }
}
