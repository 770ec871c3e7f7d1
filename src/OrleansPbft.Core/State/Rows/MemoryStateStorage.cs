namespace OrleansPbft.Core;

/// <summary>Keeps the state's rows for a replica that has no disk.</summary>
internal sealed class MemoryStateStorage : IStateStorage
{
    private MemoryRows _rows = MemoryRows.Empty;

    public IRowReader Current => _rows;

    public long Damage { get; private set; }

    public long RepairedDamage { get; set; }

    public void ReportDamage() => Damage++;

    public void Write(params IReadOnlyList<WriteBatch> batches) => _rows = _rows.With(batches);

    public void WriteOut() { }

    public void Retain(IEnumerable<IRowReader> readers) { }
}

/// <summary>Rows in immutable sorted sets. Each version shares most of its memory with the previous version.</summary>
internal sealed class MemoryRows(ImmutableDictionary<byte, ImmutableSortedSet<Row>> spaces) : IRowReader
{
    private static readonly ImmutableSortedSet<Row> NoRows = ImmutableSortedSet.Create<Row>(Row.ByKey);

    public static MemoryRows Empty { get; } = new([]);

    public Row? Get(byte space, ReadOnlySpan<byte> key) =>
        RowsOf(space).TryGetValue(Row.Removal(key), out var row) ? row : null;

    public IEnumerable<Row> Scan(byte space, KeyRange keys, bool isDescending = false) =>
        keys.Select(RowsOf(space), RowsOf(space).IndexOf, isDescending);

    public MemoryRows With(IEnumerable<WriteBatch> batches) =>
        batches.Aggregate(this, static (rows, batch) => rows.With(batch));

    private MemoryRows With(WriteBatch batch)
    {
        var rows = RowsOf(batch.Space).ToBuilder();
        if (batch.Cleared is { } cleared)
            rows.ExceptWith(Scan(batch.Space, cleared));
        foreach (var row in batch.Rows)
        {
            rows.Remove(row);
            if (!row.IsRemoval)
                rows.Add(row.Detach());
        }

        return new(spaces.SetItem(batch.Space, rows.ToImmutable()));
    }

    private ImmutableSortedSet<Row> RowsOf(byte space) => spaces.GetValueOrDefault(space, NoRows);
}
