using System.Buffers.Binary;
using OrleansPbft.Core;

namespace OrleansPbft.Journal.Format;

/// <summary>
/// The first block of a snapshot's file (docs/reference/journal-format.md). The chunks follow as records, numbered from
/// 0, and then a record that marks the end.
/// </summary>
/// <param name="Cluster">The cluster that the state is of.</param>
/// <param name="Replica">The replica that the journal is for.</param>
/// <param name="Sequence">n of the checkpoint.</param>
/// <param name="Digest">The state's digest there.</param>
/// <param name="Nonce">A random number that every record repeats.</param>
internal readonly record struct SnapshotHead(
    ClusterId Cluster,
    ReplicaId Replica,
    SequenceNumber Sequence,
    Digest Digest,
    ulong Nonce
)
{
    public const int Bytes = SegmentHead.Bytes;

    public const int Version = 5;

    private static ReadOnlySpan<byte> Magic => "PBFTSNAP"u8;

    public void Write(Span<byte> block)
    {
        block[..Bytes].Clear();
        FileHead.Write(block, Magic, Version, Cluster, Replica);
        BinaryPrimitives.WriteInt64LittleEndian(block[32..], Sequence.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(block[40..], Nonce);
        Digest.CopyTo(block[48..]);
        FileHead.WriteChecksum(block);
    }

    /// <summary>Reads a head. If it is invalid, returns null and says why.</summary>
    public static SnapshotHead? Read(ReadOnlySpan<byte> block, out string problem)
    {
        if (FileHead.FindProblem(block, Magic, Version) is { } found)
        {
            problem = found;
            return null;
        }

        problem = "";
        FileHead.Read(block, out var cluster, out var replica);
        return new(
            cluster,
            replica,
            new(BinaryPrimitives.ReadInt64LittleEndian(block[32..])),
            new(block.Slice(48, Core.Digest.Bytes)),
            BinaryPrimitives.ReadUInt64LittleEndian(block[40..])
        );
    }
}
