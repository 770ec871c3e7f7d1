using System.Globalization;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Compares the indexes of the classes with those in the replicated state. Thread-safe.</summary>
/// <remarks>
/// One row lists each <see cref="GrainIndex.Definition"/> with the prefix of its rows. The first outcome of a version
/// updates that row. So every version that has written since an index was listed has also maintained that index.
/// </remarks>
internal sealed class IndexCatalog(IEnumerable<GrainIndex> declared)
{
    public const string Key = "~indexes";
    public const string Prefix = "~index/";

    private readonly OrderedDictionary<string, GrainIndex> _declared = new(
        declared.Select(static index => KeyValuePair.Create(index.Definition, index))
    );

    private Decoded _last = new([], [], []); // caches the row that a replica of this process has last seen

    /// <summary>True after an upgrade or an import, if <see cref="Update"/> would begin a fill.</summary>
    public bool NeedsFill(ServiceState state) =>
        _declared.Count > 0
        && !IsCurrent(state)
        && _declared.Values.Any(index =>
            Open(state, index) is null && IndexStore.InitialStatus(state, index).State != IndexState.Ready
        );

    /// <summary>Sums up <see cref="IndexStatus.Unindexed"/> of all indexes.</summary>
    public long CountUnindexed(ServiceState state) =>
        _declared.Values.Sum(index => Open(state, index)?.Status.Unindexed ?? 0);

    /// <summary>Opens an index; null until <see cref="Update"/> has added it.</summary>
    public IndexStore? Open(ServiceState state, GrainIndex index) =>
        Read(state).Prefixes.TryGetValue(index, out var prefix) ? new(state, index, prefix) : null;

    /// <summary>The prefix that an index had when it was last opened; null for none. No result may depend on this.</summary>
    public string? PredictPrefix(GrainIndex index) => _last.Prefixes.GetValueOrDefault(index);

    /// <summary>Opens the index of a fill; null if an upgrade has removed or changed that index.</summary>
    public IndexStore? Open(ServiceState state, IndexFill fill) =>
        Read(state).Prefixes.FirstOrDefault(entry => entry.Value == fill.Prefix).Key is { } index
            ? new(state, index, fill.Prefix)
            : null;

    /// <summary>Deletes the indexes that the classes no longer have, and begins the new ones. No grain runs.</summary>
    public void Update(ServiceState state, GrainOperation operation)
    {
        if (IsCurrent(state))
            return;
        var stored = Read(state);
        foreach (var removed in stored.Entries.Where(entry => !_declared.ContainsKey(entry.Definition)))
            Drop(state, removed, operation);

        List<Entry> entries = [];
        foreach (var (definition, index) in _declared)
            entries.Add(new(definition, stored.Prefixes.GetValueOrDefault(index) ?? Begin(state, index, operation)));

        if (entries is [])
            state.Delete(Key);
        else
            state.Put(Key, entries.ToArray());
    }

    /// <returns>A prefix that no earlier index has had, because the rows of such an index may still be hidden.</returns>
    private static string Begin(ServiceState state, GrainIndex index, GrainOperation operation)
    {
        var prefix = string.Create(CultureInfo.InvariantCulture, $"{Prefix}{state.Revision + 1}/");
        new IndexStore(state, index, prefix).Save(IndexStore.InitialStatus(state, index));
        if (state.Keys($"{index.Grain.Name}/", isDescending: true).FirstOrDefault() is { } last)
        {
            new WorkStore(state).Add(
                new IndexFill(
                    index.Grain.Name,
                    Key: "",
                    index.Name,
                    operation.Context.Timestamp.Microseconds,
                    prefix,
                    last
                )
            );
            operation.Effects |= OperationEffects.Scheduled;
        }

        return prefix;
    }

    private static void Drop(ServiceState state, Entry index, GrainOperation operation)
    {
        state.DeletePrefix(index.Rows);
        var (grain, name) = GrainIndex.NamesIn(index.Definition);
        if (state.Keys(GrainMetadata.KeyOf(new(grain, "")), isDescending: true).FirstOrDefault() is not { } last)
            return;
        var now = operation.Context.Timestamp.Microseconds;
        new WorkStore(state).Add(new IndexDrop(grain, Key: "", name, now, index.Rows, last));
        operation.Effects |= OperationEffects.Scheduled;
    }

    /// <summary>True if the state has exactly the indexes of the classes.</summary>
    private bool IsCurrent(ServiceState state) =>
        Read(state) is var stored
        && stored.Entries.Length == _declared.Count
        && stored.Prefixes.Count == _declared.Count;

    private Decoded Read(ServiceState state)
    {
        var row = state.FindBytes(Key).GetValueOrDefault();
        var last = _last;
        return row.Span.SequenceEqual(last.Row) ? last : _last = Decode(row);
    }

    /// <remarks>The charge of a call must not depend on whether the result was cached.</remarks>
    private Decoded Decode(ReadOnlyMemory<byte> row)
    {
        var entries = row.IsEmpty ? [] : GrainMeter.Paused(() => StoredRecords.Decode<Entry[]>(row));
        var kept = entries.Where(entry => _declared.ContainsKey(entry.Definition));
        return new(
            row.ToArray(),
            entries,
            kept.ToDictionary(entry => _declared[entry.Definition], static entry => entry.Rows)
        );
    }

    /// <param name="Rows">The prefix of the index's rows.</param>
    private sealed record Entry(string Definition, string Rows);

    private sealed record Decoded(byte[] Row, Entry[] Entries, Dictionary<GrainIndex, string> Prefixes);
}
