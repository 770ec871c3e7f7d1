namespace OrleansPbft.Storage;

/// <summary>
/// The body of a Snapshot record in a replica's journal. The record states that the database durably holds the state of
/// a checkpoint, or a later state, so the records up to that checkpoint are obsolete.
/// </summary>
/// <remarks>Encoded: sequence number (i64) ‖ digest (32 bytes) ‖ oldest needed segment (i64).</remarks>
/// <param name="OldestSegment">The number of the oldest segment that is still needed. Earlier segments may be deleted.</param>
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

    /// <summary>Returns the store's state if that is exactly this checkpoint. Otherwise returns null.</summary>
    public StateSnapshot? In(StateStore store) =>
        store.State?.Id == new CheckpointId(Sequence, Digest) ? store.State : null;
}
