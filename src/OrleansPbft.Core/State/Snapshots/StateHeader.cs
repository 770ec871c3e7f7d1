using System.Text.Unicode;

namespace OrleansPbft.Core;

/// <summary>
/// The summary of a state. The state's digest covers this header, the configuration and the sequence number
/// (docs/internals/persistence.md#rows-and-their-digest).
/// </summary>
/// <remarks>
/// A state consists of tables. The first table holds the client sessions and has no name. The other tables belong to
/// the services and have their names. The header is the first part of every state transfer. Encoded: time (i64) ‖
/// previous sequence number (i64) ‖ previous digest ‖ changes ‖ range index ‖ count (u8) ‖ count × (length (u8) ‖ name
/// ‖ entries (i64) ‖ size (i64) ‖ length (u16) ‖ table header).
/// </remarks>
internal readonly record struct StateHeader(Instant Timestamp, ImmutableArray<StateHeader.Table> Tables)
{
    /// <summary>The most tables that a state has, and the most bytes of a service's name.</summary>
    public const int MaxTables = 64,
        MaxNameBytes = 64;

    private const long MaxTableSize = long.MaxValue / MaxTables; // so that the sizes of all tables can be added
    private const int MinBytes =
        (2 * sizeof(long)) + Digest.Bytes + (2 * ContentDescriptor.EncodedBytes) + sizeof(byte);
    private const int MinTableBytes = sizeof(byte) + (2 * sizeof(long)) + sizeof(ushort);

    /// <summary>The header's summary of one table.</summary>
    internal readonly record struct Table(string Name, long Count, long Size, ImmutableArray<byte> Header);

    /// <summary>The previous checkpoint; the default value for a cluster's first state.</summary>
    public CheckpointId Previous { get; init; }

    /// <summary>The length and digest of the <see cref="ChangeSet"/> that leads from the previous checkpoint to this state.</summary>
    public ContentDescriptor Changes { get; init; }

    /// <summary>
    /// The length and digest of the range index (<see cref="StateRange.EncodeIndex"/>). That index lists each range's
    /// checksum, so this digest covers every row.
    /// </summary>
    public ContentDescriptor Index { get; init; }

    /// <summary>How many bytes all entries take, with those of the sessions.</summary>
    public long Bytes => Tables.Sum(static table => table.Size);

    public int EncodedBytes =>
        MinBytes
        + Tables.Sum(static table => MinTableBytes + Encoding.UTF8.GetByteCount(table.Name) + table.Header.Length);

    private static ReadOnlySpan<byte> Domain => "OrleansPbft/3 state\0"u8;

    /// <summary>Computes the digest of the state, which a CHECKPOINT carries.</summary>
    public Digest ComputeDigest(in Digest configuration, SequenceNumber sequence)
    {
        var bytes = new byte[Domain.Length + Digest.Bytes + sizeof(long) + EncodedBytes];
        var writer = new WireWriter(bytes);
        writer.WriteBytes(Domain);
        writer.WriteDigest(configuration);
        writer.WriteInt64(sequence.Value);
        Write(ref writer);
        return Digest.Of(bytes);
    }

    public byte[] Encode()
    {
        var bytes = new byte[EncodedBytes];
        var writer = new WireWriter(bytes);
        Write(ref writer);
        return bytes;
    }

    /// <summary>Reads what <see cref="Encode"/> writes; false when the bytes are not canonical.</summary>
    public static bool TryRead(ReadOnlyMemory<byte> bytes, out StateHeader header)
    {
        header = default;
        var reader = new WireReader(bytes);
        if (
            !reader.TryReadInt64(out var timestamp)
            || timestamp < 0
            || !reader.TryReadNumber(0, out var previous)
            || !reader.TryReadDigest(out var previousDigest)
            || !ContentDescriptor.TryRead(ref reader, out var changes)
            || !ContentDescriptor.TryRead(ref reader, out var index)
            || !reader.TryReadByte(out var count)
            || count is 0 or > MaxTables
        )
            return false;
        var tables = ImmutableArray.CreateBuilder<Table>(count);
        for (var i = 0; i < count; i++)
        {
            if (
                !reader.TryReadByte(out var nameBytes)
                || nameBytes > MaxNameBytes
                || !reader.TryReadBytes(nameBytes, out var name)
                || !Utf8.IsValid(name.Span)
                || !reader.TryReadNumber(0, out var entries)
                || !reader.TryReadNumber(0, out var size)
                || size > MaxTableSize
                || !reader.TryReadUInt16(out var length)
                || length > StateTable.MaxHeaderBytes
                || !reader.TryReadBytes(length, out var own)
            )
                return false;
            tables.Add(new(Encoding.UTF8.GetString(name.Span), entries, size, [.. own.Span]));
        }

        if (reader.Remaining != 0)
            return false;
        header = new(new(timestamp), tables.MoveToImmutable())
        {
            Previous = new(new(previous), previousDigest),
            Changes = changes,
            Index = index,
        };
        return true;
    }

    /// <summary>Finds the number of a service's table; -1 if the state has none.</summary>
    public int IndexOf(string name) => Tables.Select(static table => table.Name).ToList().IndexOf(name);

    /// <summary>Returns true when <paramref name="other"/> has tables of the same names, whatever is in them.</summary>
    public bool HasTablesOf(in StateHeader other) =>
        Tables.Select(static table => table.Name).SequenceEqual(other.Tables.Select(static table => table.Name));

    private void Write(ref WireWriter writer)
    {
        writer.WriteInt64(Timestamp.Microseconds);
        writer.WriteInt64(Previous.Sequence.Value);
        writer.WriteDigest(Previous.Digest);
        Changes.Write(ref writer);
        Index.Write(ref writer);
        writer.WriteByte((byte)Tables.Length);
        foreach (var table in Tables)
        {
            var name = Encoding.UTF8.GetBytes(table.Name);
            writer.WriteByte((byte)name.Length);
            writer.WriteBytes(name);
            writer.WriteInt64(table.Count);
            writer.WriteInt64(table.Size);
            writer.WriteUInt16((ushort)table.Header.Length);
            writer.WriteBytes(table.Header.AsSpan());
        }
    }
}
