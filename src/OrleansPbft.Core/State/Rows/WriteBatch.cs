namespace OrleansPbft.Core;

/// <summary>Changes to one key space. First a key range is cleared, and then rows are set or removed.</summary>
/// <param name="Rows">In ascending order, each key once.</param>
internal sealed record WriteBatch(byte Space, Row[] Rows, KeyRange? Cleared = null)
{
    private readonly Func<Row[]>? _computeRows;

    /// <summary>
    /// Creates a batch whose rows are computed at their first use, which is usually on the thread that writes to the
    /// disk.
    /// </summary>
    /// <param name="computeRows">Must always return equal rows, because two threads may call it at once.</param>
    public WriteBatch(byte space, Func<Row[]> computeRows)
        : this(space, Rows: null!) => _computeRows = computeRows;

    public Row[] Rows
    {
        get => field ??= _computeRows!();
    } = Rows;

    /// <summary>
    /// True to make the storage compact now, which frees the disk space of all deleted rows without waiting for further
    /// writes.
    /// </summary>
    public bool Compacts { get; init; }

    /// <summary>True to flush this batch to disk right after the next flush of the replica's journal.</summary>
    public bool Flushes { get; init; }

    /// <summary>
    /// Finds the row that a key has after this batch, which is null if the batch deletes the key. Returns false if the
    /// batch does not touch the key.
    /// </summary>
    public bool TryGet(ReadOnlySpan<byte> key, out Row? row)
    {
        var index = Rows.AsSpan().BinarySearch(new Sought(key));
        row = index >= 0 ? Rows[index].Result : null;
        return index >= 0 || Cleared?.Contains(key) == true;
    }

    /// <summary>
    /// Scans the rows of <paramref name="before"/> with this batch applied. The batch's removals are included in the
    /// result.
    /// </summary>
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

/// <summary>A reader that applies in-memory changes on top of another reader, until the storage has those changes.</summary>
internal sealed class RowOverlay(IReadOnlyList<WriteBatch> batches, IRowReader below) : IRowReader
{
    private volatile Layers _layers = new(batches, below);

    /// <summary>Returns the storage's reader that lies beneath all overlays of <paramref name="reader"/>.</summary>
    public static IRowReader BottomOf(IRowReader reader) =>
        reader is RowOverlay overlay ? BottomOf(overlay._layers.Below) : reader;

    /// <summary>
    /// Drops the in-memory changes, and reads from <paramref name="same"/> from now on. That reader must have the same
    /// rows.
    /// </summary>
    public void ReplaceBy(IRowReader same) => _layers = new([], same);

    /// <summary>
    /// Returns a reader of the same rows that later calls of <see cref="ReplaceBy"/> do not affect, so its
    /// <see cref="BottomOf"/> never changes.
    /// </summary>
    public RowOverlay Pin()
    {
        var (changes, rest) = _layers;
        return new(changes, (rest as RowOverlay)?.Pin() ?? rest);
    }

    public Row? Get(byte space, ReadOnlySpan<byte> key)
    {
        var layers = _layers;
        return layers.TryGetChange(space, key, out var row) ? row : layers.Below.Get(space, key);
    }

    public Row?[] MultiGet(byte space, byte[][] keys)
    {
        var layers = _layers;
        var rows = layers.Below.MultiGet(space, keys);
        for (var i = 0; i < keys.Length; i++)
        {
            if (layers.TryGetChange(space, keys[i], out var changed))
                rows[i] = changed;
        }

        return rows;
    }

    public IEnumerable<Row> Scan(byte space, KeyRange keys, bool isDescending = false) =>
        ScanWithRemovals(space, keys, isDescending).Where(static row => !row.IsRemoval);

    /// <summary>
    /// Scans like <see cref="Scan"/>, but also yields the removals that are still in memory. Stepping over removals takes
    /// time, so the caller counts them, and remembers long runs for later scans to skip.
    /// </summary>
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

    private sealed record Layers(IReadOnlyList<WriteBatch> Batches, IRowReader Below)
    {
        public bool TryGetChange(byte space, ReadOnlySpan<byte> key, out Row? row)
        {
            for (var i = Batches.Count - 1; i >= 0; i--)
            {
                if (Batches[i].Space == space && Batches[i].TryGet(key, out row))
                    return true;
            }

            row = null;
            return false;
        }
    }
}
