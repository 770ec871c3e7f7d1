using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>A Snapshot record: the engine has made the state at n durable, or a later one. So records up to n can go.</summary>
/// <remarks>Encoded: n (i64) ‖ digest (32 bytes) ‖ oldest needed segment (i64).</remarks>
/// <param name="OldestSegment">All segments from this one on are needed. Those before it may be deleted.</param>
internal readonly record struct SnapshotReference(SequenceNumber Sequence, Digest Digest, long OldestSegment = 0)
{
    public const int Bytes = (2 * sizeof(long)) + OrleansPbft.Digest.Bytes;

    /// <summary>Reads the body of a record. Null if the record is of another kind.</summary>
    public static SnapshotReference? Read(byte kind, ReadOnlySpan<byte> body)
    {
        if (kind != RecordKinds.Snapshot)
            return null;
        var reader = new WireReader(body.ToArray());
        return
            reader.TryReadInt64(out var sequence)
            && reader.TryReadDigest(out var digest)
            && reader.TryReadInt64(out var oldest)
            && reader.Remaining == 0
            ? new(new(sequence), digest, oldest)
            : null;
    }

    public void Write(Span<byte> destination)
    {
        var writer = new WireWriter(destination);
        writer.WriteInt64(Sequence.Value);
        writer.WriteDigest(Digest);
        writer.WriteInt64(OldestSegment);
    }

    /// <summary>That state; null if the store has another one, or none.</summary>
    public StateSnapshot? In(StateStore store) =>
        store.State?.Id == new CheckpointId(Sequence, Digest) ? store.State : null;
}
