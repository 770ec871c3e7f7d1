namespace OrleansPbft.ReplicatedGrains;

/// <summary>The rows of an index that a class declares.</summary>
internal sealed class IndexStore(ServiceState state, GrainIndex index, string prefix)
    : IndexRows(state, index.Grain.Name, prefix)
{
    public GrainIndex Index => index;

    /// <summary>True if a grain is listed while only some parts are null. FormatVersion 1 leaves such grains out.</summary>
    public bool ListsNulls => index.HasNullableParts && HasParts;

    public static IndexStatus InitialStatus(ServiceState state, GrainIndex index) =>
        new(
            index.Name,
            state.Keys($"{index.Grain.Name}/").Any() ? IndexState.Filling : IndexState.Ready,
            scanned: 0,
            unindexed: 0
        );

    /// <summary>Enumerates the listed grains in a range of terms, each with its row's key for a cursor.</summary>
    public IEnumerable<(string Key, string Row)> Scan(GrainFormat format, KeyBounds bounds) =>
        Scan(format, bounds.From, bounds.To, bounds.IsDescending).Select(row => (KeyIn(row), row));

    private string KeyIn(string row)
    {
        var start = 0;
        for (var parts = 0; parts < index.Layout.Parts.Length; parts++)
            start = row.IndexOf(OrderedKey.Terminator, start, StringComparison.Ordinal) + OrderedKey.Terminator.Length;
        return row[start..];
    }
}
