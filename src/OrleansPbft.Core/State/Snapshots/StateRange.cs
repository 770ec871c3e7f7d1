namespace OrleansPbft.Core;

/// <summary>
/// A <em>range</em>: the rows between two keys, in one table of the replicated state. A range has its own hash, so it
/// can be transferred, verified, repaired and backed up separately (a partition in TOCS 2002, section 6.2.1).
/// </summary>
/// <param name="Size">The bytes of its encoded rows.</param>
/// <param name="Checksum">The checksum of the <see cref="LtHash"/> of the range's rows.</param>
internal sealed record StateRange(byte Table, KeyRange Keys, long Count, long Size, Digest Checksum)
{
    /// <summary>The weight that each row adds beyond its bytes, because hashing a row has a fixed cost.</summary>
    public const int RowWeight = 128;

    private const int ValueBytes = sizeof(long) + Digest.Bytes;
    private const int MaxSize = 1 << 30;

    /// <summary>
    /// The full hash from which the checksum is computed; null until this replica has hashed the rows. The object is
    /// shared, and must not be modified.
    /// </summary>
    public LtHash? Hash { get; init; }

    /// <summary>The cost of reading and hashing the range, in bytes. It decides whether the range is split or merged.</summary>
    public long Weight => WeightOf(Count, Size);

    public static long WeightOf(long count, long size) => size + (count * RowWeight);

    public static StateRange Of(byte table, KeyRange keys, long count, long size, LtHash hash) =>
        new(table, keys, count, size, hash.Checksum) { Hash = hash };

    public static StateRange Empty(byte table) => Of(table, KeyRange.All, 0, 0, new());

    /// <summary>Encodes the index of a state: all its ranges, in order.</summary>
    public static byte[] EncodeIndex(IEnumerable<StateRange> ranges) =>
        Row.EncodeAll([.. ranges.Select(static range => range.ToRow(withHash: false))]);

    /// <summary>
    /// Decodes a range index. Returns null unless the index has the digest that the header names, and matches the
    /// header's tables.
    /// </summary>
    public static ImmutableArray<StateRange>? ReadIndex(IReadOnlyList<Row>? rows, in StateHeader header)
    {
        if (rows is null || rows.Any(static row => row.Key.IsEmpty || row.Value.Length < ValueBytes))
            return null;
        var ranges = ImmutableArray.CreateBuilder<StateRange>(rows.Count);
        for (var i = 0; i < rows.Count; i++)
        {
            var (table, from) = (rows[i].KeySpan[0], rows[i].KeySpan[1..].ToArray());
            var to = i + 1 < rows.Count && rows[i + 1].KeySpan[0] == table ? rows[i + 1].KeySpan[1..].ToArray() : null;
            var value = rows[i].Value.Span;
            var range = new StateRange(
                table,
                new(from, to),
                rows[i].Version,
                BinaryPrimitives.ReadInt64LittleEndian(value),
                new(value[sizeof(long)..ValueBytes])
            );
            var hash = value.Length == ValueBytes + LtHash.Bytes ? new LtHash(value[ValueBytes..]) : null;
            ranges.Add(hash?.Checksum == range.Checksum ? range with { Hash = hash } : range);
        }

        var index = ranges.MoveToImmutable();
        return ContentDescriptor.Of(EncodeIndex(index)) == header.Index && Covers(index, header) ? index : null;
    }

    /// <summary>
    /// Encodes the range as a row of the range index. Key: table (u8) ‖ first key. Version: the row count. Value: size
    /// (i64) ‖ checksum ‖ optionally the full hash.
    /// </summary>
    public Row ToRow(bool withHash)
    {
        Span<byte> value = stackalloc byte[ValueBytes + (withHash && Hash is not null ? LtHash.Bytes : 0)];
        var writer = new WireWriter(value);
        writer.WriteInt64(Size);
        writer.WriteDigest(Checksum);
        if (value.Length > ValueBytes)
            writer.WriteBytes(Hash!.Encoded);
        return new([Table, .. Keys.From], Count, value);
    }

    /// <summary>
    /// Reads the range's rows without hashing them. Returns null if they cannot be read, or if their count or size is
    /// wrong.
    /// </summary>
    public List<Row>? TryRead(IRowReader reader)
    {
        var (rows, size) = (new List<Row>(), 0L);
        try
        {
            foreach (var row in reader.Scan(Table, Keys))
            {
                if ((size += row.Size) > Size)
                    return null;
                rows.Add(row);
            }
        }
        catch (DamagedStateException)
        {
            return null; // the storage has noted the damage, which starts a repair
        }

        return rows.Count == Count && size == Size ? rows : null;
    }

    /// <summary>Returns this range with its <see cref="Hash"/> if these are its rows, and else null.</summary>
    public StateRange? Verify(List<Row>? rows)
    {
        if (rows is null || rows.Count != Count)
            return null;
        var hash = new LtHash();
        for (var i = 0; i < rows.Count; i++)
        {
            // The hash ignores the order, and is secure only if no row is repeated.
            if (!Keys.Contains(rows[i].KeySpan) || (i > 0 && Row.ByKey.Compare(rows[i - 1], rows[i]) >= 0))
                return null;
            hash.Add(Table, rows[i].Encoded);
        }

        return hash.Checksum == Checksum ? this with { Hash = hash } : null;
    }

    public override string ToString() =>
        $"range {Convert.ToHexStringLower(Keys.From.AsSpan(..Math.Min(16, Keys.From.Length)))}… of table {Table}";

    /// <summary>
    /// Returns true if the ranges cover exactly the header's tables. A matching digest of the range index does not
    /// prove that: the header may come from a file that no quorum has signed, and may then be inconsistent itself.
    /// </summary>
    private static bool Covers(ImmutableArray<StateRange> index, StateHeader header) =>
        index.All(static range =>
            !range.Keys.IsEmpty && range is { Count: >= 0 and <= MaxSize, Size: >= 0 and <= MaxSize }
        )
        && index.Select(static range => range.Table).SequenceEqual(index.Select(static range => range.Table).Order())
        && index
            .GroupBy(static range => (int)range.Table)
            .Select(static table =>
                (
                    table.Key,
                    table.First().Keys.From.Length,
                    table.Sum(static range => range.Count),
                    table.Sum(static range => range.Size)
                )
            )
            .SequenceEqual(header.Tables.Select(static (table, i) => (i, 0, table.Count, table.Size)));
}
