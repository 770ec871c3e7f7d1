namespace OrleansPbft.Core;

/// <summary>
/// Encodes and decodes the two messages of a state transfer: FETCH-CHUNKS asks for chunks, and CHUNKS delivers them
/// (docs/reference/wire-format.md).
/// </summary>
internal static class ChunkEncoding
{
    public const int MaxChunksBytes = HeaderBytes + (FetchChunks.MaxIds * MinItemBytes) + Chunks.MaxBytes;

    private const int HeaderBytes = sizeof(long) + sizeof(uint);
    private const int MinItemBytes = ChunkId.EncodedBytes + (2 * sizeof(uint));

    public static int FetchBytes(int ids) => HeaderBytes + (ids * ChunkId.EncodedBytes) + sizeof(long) + sizeof(uint);

    public static int ChunksBytes(Chunks chunks) =>
        HeaderBytes + chunks.Items.Sum(static chunk => MinItemBytes + chunk.Bytes.Length);

    public static void Write(ref WireWriter writer, FetchChunks fetch)
    {
        writer.WriteInt64(fetch.Sequence.Value);
        writer.WriteLength(fetch.Ids.Length);
        foreach (var id in fetch.Ids)
            id.Write(ref writer);
        writer.WriteInt64(fetch.Since.Value);
        writer.WriteLength(fetch.Offset);
    }

    public static void Write(ref WireWriter writer, Chunks chunks)
    {
        writer.WriteInt64(chunks.Sequence.Value);
        writer.WriteLength(chunks.Items.Length);
        foreach (var chunk in chunks.Items)
        {
            chunk.Id.Write(ref writer);
            writer.WriteLength(chunk.Offset);
            writer.WriteLength(chunk.Bytes.Length);
            writer.WriteBytes(chunk.Bytes.Span);
        }
    }

    /// <summary>Reads a FETCH-CHUNKS. The caller has verified the signature or MAC.</summary>
    public static RejectReason TryReadFetch(in EnvelopeFrame frame, WireLimits limits, out Input input)
    {
        input = default;
        var reader = new WireReader(frame.Body);
        var reason = TryReadHeader(ref reader, limits, out var sequence, out var count);
        if (reason != RejectReason.None)
            return reason;
        var seen = new HashSet<ChunkId>();
        var ids = ImmutableArray.CreateBuilder<ChunkId>((int)count);
        for (var i = 0; i < count; i++)
        {
            if (!ChunkId.TryRead(ref reader, out var id) || !seen.Add(id))
                return RejectReason.Malformed;
            ids.Add(id);
        }

        if (
            !reader.TryReadNumber(0, out var since)
            || since > sequence.Value
            || !TryReadOffset(ref reader, out var offset)
            || reader.Remaining > 0
        )
            return RejectReason.Malformed;
        FetchChunks fetch = new(sequence, ids.MoveToImmutable(), frame.Replica) { Since = new(since), Offset = offset };
        input = Input.Of(fetch);
        return RejectReason.None;
    }

    /// <summary>Reads a CHUNKS. The caller has verified the signature or MAC.</summary>
    public static RejectReason TryReadChunks(in EnvelopeFrame frame, WireLimits limits, out Input input)
    {
        input = default;
        var reader = new WireReader(frame.Body);
        var reason = TryReadHeader(ref reader, limits, out var sequence, out var count);
        if (reason != RejectReason.None)
            return reason;
        var seen = new HashSet<ChunkId>();
        var items = ImmutableArray.CreateBuilder<Chunk>((int)count);
        for (var i = 0; i < count; i++)
        {
            if (
                !ChunkId.TryRead(ref reader, out var id)
                || !seen.Add(id)
                || !TryReadOffset(ref reader, out var offset)
                || !reader.TryReadLength(out var length)
            )
                return RejectReason.Malformed;
            if (length > Chunks.MaxBytes)
                return RejectReason.TooLarge;
            if (!reader.TryReadBytes(length, out var bytes))
                return RejectReason.Malformed;
            items.Add(new(id, bytes, offset));
        }

        if (reader.Remaining > 0)
            return RejectReason.Malformed;
        input = Input.Of(new Chunks(sequence, items.MoveToImmutable(), frame.Replica));
        return RejectReason.None;
    }

    private static bool TryReadOffset(ref WireReader reader, out int offset)
    {
        var isRead = reader.TryReadLength(out var value);
        offset = (int)value;
        return isRead && offset >= 0;
    }

    private static RejectReason TryReadHeader(
        ref WireReader reader,
        WireLimits limits,
        out SequenceNumber sequence,
        out uint count
    )
    {
        sequence = default;
        count = 0;
        if (
            !reader.TryReadNumber(min: 0, out var number)
            || number % limits.CheckpointInterval != 0
            || !reader.TryReadLength(out count)
        )
            return RejectReason.Malformed;
        sequence = new(number);
        if (count > FetchChunks.MaxIds)
            return RejectReason.TooLarge;
        // Check the count before the caller allocates, so that a short message cannot cause a large allocation.
        return count <= reader.Remaining / ChunkId.EncodedBytes ? RejectReason.None : RejectReason.Malformed;
    }
}
