namespace OrleansPbft.Core;

/// <summary>The kinds of <see cref="Chunk"/>. The numbers are on the wire.</summary>
internal enum ChunkKind : byte
{
    /// <summary>
    /// The <see cref="StateHeader"/> of the checkpoint whose sequence number is <see cref="ChunkId.Number"/>. The other
    /// chunks are verified against the digests in a header.
    /// </summary>
    Header = 0,

    /// <summary>The <see cref="ChangeSet"/> of the checkpoint with this sequence number.</summary>
    Changes = 1,

    /// <summary>The range index. <see cref="ChunkId.Number"/> is always 0.</summary>
    Index = 2,

    /// <summary>The rows of the <see cref="StateRange"/> at position <see cref="ChunkId.Number"/> of the range index.</summary>
    Range = 3,
}

/// <summary>Identifies a <see cref="Chunk"/>. Encoded: kind (u8) ‖ number (i64).</summary>
internal readonly record struct ChunkId(ChunkKind Kind, long Number)
{
    public const int EncodedBytes = sizeof(byte) + sizeof(long);

    public static ChunkId Index => new(ChunkKind.Index, 0);

    public static ChunkId Header(SequenceNumber sequence) => new(ChunkKind.Header, sequence.Value);

    public static ChunkId Changes(SequenceNumber sequence) => new(ChunkKind.Changes, sequence.Value);

    public static ChunkId Range(int position) => new(ChunkKind.Range, position);

    public static bool TryRead(ref WireReader reader, out ChunkId id)
    {
        id = default;
        if (
            !reader.TryReadByte(out var kind)
            || kind > (byte)ChunkKind.Range
            || !reader.TryReadNumber(0, out var number)
        )
            return false;
        id = new((ChunkKind)kind, number);
        return id.Kind != ChunkKind.Index || number == 0;
    }

    public void Write(ref WireWriter writer)
    {
        writer.WriteByte((byte)Kind);
        writer.WriteInt64(Number);
    }

    public override string ToString() => $"{Kind} {Number}";
}

/// <summary>
/// A separately verifiable part of a checkpoint's state, or a slice of that part. The parts are the header, the change
/// set, the range index, and each range. The receiver verifies the complete part against a certified digest, so the
/// sender need not be trusted.
/// </summary>
/// <param name="Offset">Where in that part the bytes begin.</param>
internal readonly record struct Chunk(ChunkId Id, ReadOnlyMemory<byte> Bytes, int Offset = 0);

/// <summary>
/// A CHUNKS message, the answer to a FETCH-CHUNKS. It carries as many of the requested chunks as the sender has and as
/// fit. The last chunk may be incomplete.
/// </summary>
internal sealed record Chunks(SequenceNumber Sequence, ImmutableArray<Chunk> Items, ReplicaId Sender) : IPeerMessage
{
    /// <summary>The most bytes of chunk data in one message. The largest state header fits within this limit.</summary>
    public const int MaxBytes = 256 << 10;

    public MessageKind Kind => MessageKind.Chunks;

    public int BodyBytes => ChunkEncoding.ChunksBytes(this);

    public void WriteBody(ref WireWriter writer) => ChunkEncoding.Write(ref writer, this);

    public override string ToString() => $"CHUNKS {Sequence} ({Items.Length} chunks) from {Sender}";
}
