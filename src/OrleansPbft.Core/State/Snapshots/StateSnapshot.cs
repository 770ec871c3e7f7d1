namespace OrleansPbft.Core;

/// <summary>
/// The replicated state at one checkpoint, as tables of rows. Any thread may read it, but only while the replica keeps
/// the storage from freeing those rows, for example with <see cref="Replica.Lease"/>.
/// </summary>
/// <param name="ranges">
/// The <em>range index</em>: the <see cref="StateRange"/>s of all tables in order, each with the checksum of its rows.
/// </param>
/// <param name="storage">The storage in which the state is saved, or will be saved.</param>
internal sealed class StateSnapshot(
    CheckpointId id,
    StateHeader header,
    ImmutableArray<StateRange> ranges,
    RowOverlay rows,
    IStateStorage storage
)
{
    private const int MaxNamed = 3;
    private const int MaxNameBytes = 100;

    public CheckpointId Id => id;

    public SequenceNumber Sequence => id.Sequence;

    public Digest Digest => id.Digest;

    public StateHeader Header => header;

    public ImmutableArray<StateRange> Ranges => ranges;

    public RowOverlay Rows => rows;

    public IStateStorage Storage => storage;

    /// <summary>
    /// The previous checkpoint, and the changes that lead from there to this state. Null once <see cref="StateStore"/>
    /// has saved this state.
    /// </summary>
    public (StateSnapshot Previous, ChangeSet Changes)? Unsaved { get; set; }

    /// <summary>
    /// Creates a snapshot of empty tables, as the base on which a cluster's first state is built. The snapshot is not a
    /// checkpoint.
    /// </summary>
    public static StateSnapshot Empty(IEnumerable<string> names, IStateStorage storage)
    {
        var header = new StateHeader(default, [.. names.Select(static name => new StateHeader.Table(name, 0, 0, []))]);
        ImmutableArray<StateRange> ranges = [.. header.Tables.Select(static (_, i) => StateRange.Empty((byte)i))];
        return new(default, header, ranges, new([], MemoryRows.Empty), storage);
    }

    /// <summary>Returns this state with some tables emptied, as the base on which a new cluster's first state is built.</summary>
    /// <param name="tables">The indexes of the tables to empty. Negative indexes are ignored.</param>
    public StateSnapshot Without(params int[] tables) =>
        new(
            default,
            new(
                header.Timestamp,
                [.. header.Tables.Select((table, i) => tables.Contains(i) ? new(table.Name, 0, 0, []) : table)]
            ),
            [
                .. ranges
                    .Where(range => !tables.Contains(range.Table) || range.Keys.To is null)
                    .Select(range => tables.Contains(range.Table) ? StateRange.Empty(range.Table) : range),
            ],
            new(
                [
                    .. tables
                        .Where(static table => table >= 0)
                        .Select(static table => new WriteBatch((byte)table, [], KeyRange.All)),
                ],
                rows
            ),
            storage
        );

    /// <summary>Like <see cref="Without"/>, but keeps only the first tables, so that the others do not exist.</summary>
    public StateSnapshot Take(int tables) =>
        new(
            default,
            new(header.Timestamp, header.Tables[..tables]),
            [.. ranges.Where(range => range.Table < tables)],
            rows,
            storage
        );

    /// <summary>Returns the state's tables, in the order of the header. Changes to them do not affect this snapshot.</summary>
    public StateTable[] OpenTables() => [.. new StateBuffer(this).Tables.Select(static table => new StateTable(table))];

    /// <summary>Reads and verifies everything: the header, the range index, and each range that has rows.</summary>
    /// <exception cref="DamagedStateException">A range cannot be read, or has other rows.</exception>
    public IEnumerable<Chunk> ReadAll()
    {
        yield return new(ChunkId.Header(Sequence), header.Encode());
        yield return new(ChunkId.Index, StateRange.EncodeIndex(ranges));
        foreach (var (number, range) in ranges.Index())
        {
            var found = range.TryRead(rows);
            if (range.Verify(found) is null)
                throw new DamagedStateException($"It is in the {range}.");
            if (range.Count > 0)
                yield return new(ChunkId.Range(number), Row.EncodeAll(found!));
        }
    }

    /// <summary>Compares all rows with the digest.</summary>
    /// <inheritdoc cref="ReadAll"/>
    public void Verify() => _ = ReadAll().Count();

    /// <summary>
    /// Stores this state in <paramref name="other"/>, and returns the stored snapshot. No replica may be running on
    /// that storage.
    /// </summary>
    /// <inheritdoc cref="ReadAll"/>
    public StateSnapshot CopyTo(IStateStorage other)
    {
        var store = new StateStore(other);
        if (other == storage && store.Save(this))
            other.WriteOut();
        if (store.State is { } stored && stored.Id == id)
            return stored;
        using var reader = new StateReader(ReadAll());
        return reader.CopyTo(other, id);
    }

    /// <summary>
    /// Lists the first few keys of the services whose entries differ from those in <paramref name="other"/>, for the
    /// operator's log.
    /// </summary>
    public string NameDifferences(StateSnapshot other)
    {
        try
        {
            string[] keys =
            [
                .. Except(other)
                    .Concat(other.Except(this))
                    .Select(static row =>
                        Encoding.UTF8.GetString(row.KeySpan[..Math.Min(MaxNameBytes, row.Key.Length)])
                    )
                    .Distinct()
                    .Take(MaxNamed + 1),
            ];
            return string.Join(", ", keys.Take(MaxNamed)) + (keys.Length > MaxNamed ? " and others" : "");
        }
        catch (DamagedStateException)
        {
            return "rows that are damaged";
        }
    }

    public override string ToString() => $"the state at {Sequence}";

    private IEnumerable<Row> Except(StateSnapshot other)
    {
        var shared = other.Ranges.Select(static range => range.Checksum).ToHashSet();
        return ranges
            .Where(range => range.Table > 0 && !shared.Contains(range.Checksum))
            .SelectMany(range =>
                rows.Scan(range.Table, range.Keys).Where(row => !row.IsSameAs(other.Rows.Get(range.Table, row.KeySpan)))
            );
    }
}
