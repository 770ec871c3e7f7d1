using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>A Snapshot record: the pages of the state at n are durable, so records up to n can go.</summary>
/// <remarks>Encoded: n (i64) ‖ digest (32 bytes) ‖ oldest needed segment (i64) ‖ the state's header.</remarks>
/// <param name="OldestSegment">All segments from this one on are needed. Those before it may be deleted.</param>
internal readonly record struct SnapshotReference(
    SequenceNumber Sequence,
    Digest Digest,
    StateHeader Header,
    long OldestSegment = 0
)
{
    public int Bytes => (2 * sizeof(long)) + OrleansPbft.Digest.Bytes + Header.EncodedBytes;

    /// <summary>Reads the body of a record. Null if the record is of another kind.</summary>
    public static SnapshotReference? Read(byte kind, ReadOnlySpan<byte> body)
    {
        if (kind != RecordKinds.Snapshot)
            return null;
        var bytes = body.ToArray();
        var reader = new WireReader(bytes);
        return
            reader.TryReadInt64(out var sequence)
            && reader.TryReadDigest(out var digest)
            && reader.TryReadInt64(out var oldest)
            && StateHeader.TryRead(bytes.AsMemory(reader.Position), out var header)
            ? new(new(sequence), digest, header, oldest)
            : null;
    }

    public void Write(Span<byte> destination)
    {
        var writer = new WireWriter(destination);
        writer.WriteInt64(Sequence.Value);
        writer.WriteDigest(Digest);
        writer.WriteInt64(OldestSegment);
        writer.WriteBytes(Header.Encode());
    }

    /// <summary>The state, whose pages are in a storage.</summary>
    public StateSnapshot In(IPageStorage pages) => new(Sequence, Digest, Header, pages);
}
