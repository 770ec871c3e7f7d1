namespace OrleansPbft.Core;

/// <summary>Changes to one space: first a range is cleared, and then rows are set or removed.</summary>
/// <param name="Rows">In ascending order, each key once.</param>
internal sealed record WriteBatch(byte Space, Row[] Rows, KeyRange? Cleared = null)
{
    /// <summary>True to have the storage give back the room of all that was deleted, without waiting for writes.</summary>
    public bool Compacts { get; init; }

    /// <summary>True to have the storage make it durable as soon as the replica's records are.</summary>
    public bool Flushes { get; init; }

    /// <summary>Finds what it leaves at a key. False if it does not touch that key.</summary>
    public bool TryGet(ReadOnlySpan<byte> key, out Row? row)
    {
        var index = Rows.AsSpan().BinarySearch(new Sought(key));
        row = index >= 0 ? Rows[index].Result : null;
        return index >= 0 || Cleared?.Contains(key) == true;
    }

    /// <summary>Scans what it makes of other rows, with its removals.</summary>
    public IEnumerable<Row> Scan(KeyRange keys, bool isDescending, Func<KeyRange, IEnumerable<Row>> before)
    {
        KeyRange[] parts =
            Cleared is not { } cleared ? [keys]
            : cleared.To is null ? [keys.Below(cleared.From)]
            : isDescending ? [keys.AtLeast(cleared.To), keys.Below(cleared.From)]
            : [keys.Below(cleared.From), keys.AtLeast(cleared.To)];
        return Row.Merge(
            keys.Select(Rows, row => Array.BinarySearch(Rows, row, Row.ByKey), isDescending),
            parts.Where(static part => !part.IsEmpty).SelectMany(before),
            isDescending
        );
    }

    private readonly ref struct Sought(ReadOnlySpan<byte> key) : IComparable<Row>
    {
        private readonly ReadOnlySpan<byte> _key = key;

        public int CompareTo(Row other) => _key.SequenceCompareTo(other.KeySpan);
    }
}

/// <summary>Rows with changes that are only in memory, until a storage has them.</summary>
internal sealed class RowOverlay(IReadOnlyList<WriteBatch> batches, IRowReader below) : IRowReader
{
    private volatile Layers _layers = new(batches, below);

    /// <summary>Finds the reader of a storage on which a reader depends.</summary>
    public static IRowReader BottomOf(IRowReader reader) =>
        reader is RowOverlay overlay ? BottomOf(overlay._layers.Below) : reader;

    /// <summary>Forgets the changes, because another reader has the same rows.</summary>
    public void ReplaceBy(IRowReader same) => _layers = new([], same);

    /// <summary>Returns a reader of the same rows that keeps its <see cref="BottomOf"/>, whatever is replaced later.</summary>
    public RowOverlay Pin()
    {
        var (changes, rest) = _layers;
        return new(changes, (rest as RowOverlay)?.Pin() ?? rest);
    }

    public Row? Get(byte space, ReadOnlySpan<byte> key)
    {
        var (changes, rest) = _layers;
        for (var i = changes.Count - 1; i >= 0; i--)
        {
            if (changes[i].Space == space && changes[i].TryGet(key, out var row))
                return row;
        }

        return rest.Get(space, key);
    }

    public IEnumerable<Row> Scan(byte space, KeyRange keys, bool isDescending = false) =>
        ScanWithRemovals(space, keys, isDescending).Where(static row => !row.IsRemoval);

    /// <summary>Also yields the removals that are still in memory, so that the caller sees what a scan costs.</summary>
    /// <inheritdoc cref="IRowReader.Get"/>
    public IEnumerable<Row> ScanWithRemovals(byte space, KeyRange keys, bool isDescending)
    {
        var (changes, rest) = _layers;
        return ScanUpTo(changes.Count - 1, keys);

        IEnumerable<Row> ScanUpTo(int last, KeyRange part) =>
            last < 0
                ? (rest as RowOverlay)?.ScanWithRemovals(space, part, isDescending)
                    ?? rest.Scan(space, part, isDescending)
            : changes[last].Space != space ? ScanUpTo(last - 1, part)
            : changes[last].Scan(part, isDescending, older => ScanUpTo(last - 1, older));
    }

    private sealed record Layers(IReadOnlyList<WriteBatch> Batches, IRowReader Below);
}
