using System.Buffers.Binary;
using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>
/// The first block of a segment (docs/reference/journal-format.md). It is durable before the segment gets its name, and
/// never written in place.
/// </summary>
/// <param name="FencingToken">The number of the last opening of the journal that wrote to the segment.</param>
/// <param name="Segment">Its number: 1, 2, 3 ...</param>
/// <param name="First">
/// The number of its first record. Every record before it is durable. Whatever earlier segments hold from this number
/// on is void.
/// </param>
/// <param name="Length">The length of the file in bytes, which it has from the start.</param>
/// <param name="Nonce">
/// A random number that every record repeats. So nothing else that was ever stored in these places can pass for a
/// record.
/// </param>
/// <param name="Repeats">
/// How many of its records repeat those of an earlier segment. They are durable before the segment gets its name.
/// </param>
internal readonly record struct SegmentHead(
    ClusterId Cluster,
    ReplicaId Replica,
    long FencingToken,
    long Segment,
    long First,
    long Length,
    ulong Nonce,
    int Repeats
)
{
    /// <summary>The head has a block of its own, so no later write touches a sector that it is in.</summary>
    public const int Bytes = 4096;

    /// <summary>The version of the format. Journals of other versions are refused.</summary>
    public const int Version = 9;

    /// <summary>The room behind the last record: for a mark, and for the seal at the end of the file.</summary>
    public const int ReservedBytes = 2 * RecordHead.Bytes;

    private const int Rc1Version = 8;
    private const int ChecksumOffset = Bytes - sizeof(uint);

    /// <summary>Where the seal is, which says that the next segment exists.</summary>
    public long SealOffset => Length - RecordHead.Bytes;

    private static ReadOnlySpan<byte> Magic => "PBFTSEG\0"u8;

    public void Write(Span<byte> block)
    {
        block[..Bytes].Clear();
        Magic.CopyTo(block);
        BinaryPrimitives.WriteInt32LittleEndian(block[8..], Version);
        BinaryPrimitives.WriteInt32LittleEndian(block[12..], Replica.Index);
        BinaryPrimitives.WriteUInt128BigEndian(block[16..], Cluster.Value);
        BinaryPrimitives.WriteInt64LittleEndian(block[32..], FencingToken);
        BinaryPrimitives.WriteInt64LittleEndian(block[40..], Segment);
        BinaryPrimitives.WriteInt64LittleEndian(block[48..], First);
        BinaryPrimitives.WriteInt64LittleEndian(block[56..], Length);
        BinaryPrimitives.WriteUInt64LittleEndian(block[64..], Nonce);
        BinaryPrimitives.WriteInt32LittleEndian(block[72..], Repeats);
        WriteChecksum(block);
    }

    public static void WriteChecksum(Span<byte> block) =>
        BinaryPrimitives.WriteUInt32LittleEndian(block[ChecksumOffset..], Crc32C.Of(block[..ChecksumOffset]));

    /// <summary>Makes the seal of this segment: a record without a number.</summary>
    public byte[] MakeSeal()
    {
        var seal = new byte[RecordHead.Bytes];
        new RecordHead(RecordKinds.Seal, Length: 0, Crc32C.Of([]), Number: -1, Durable: 0).Write(seal, Nonce);
        return seal;
    }

    /// <summary>Describes a sound head of another version; null for any other block.</summary>
    public static string? FindOtherVersion(ReadOnlySpan<byte> block) =>
        FindDamage(block) is null && VersionOf(block) != Version
            ? FormatVersions.DescribeOther("It", VersionOf(block), Version, Rc1Version)
            : null;

    /// <summary>Reads a head. If it is invalid, returns null and says why.</summary>
    public static SegmentHead? Read(ReadOnlySpan<byte> block, out string problem)
    {
        problem = FindDamage(block) ?? FindOtherVersion(block)?.TrimEnd('.') ?? "";
        if (problem.Length > 0)
            return null;
        return new(
            new(BinaryPrimitives.ReadUInt128BigEndian(block[16..])),
            new(BinaryPrimitives.ReadInt32LittleEndian(block[12..])),
            BinaryPrimitives.ReadInt64LittleEndian(block[32..]),
            BinaryPrimitives.ReadInt64LittleEndian(block[40..]),
            BinaryPrimitives.ReadInt64LittleEndian(block[48..]),
            BinaryPrimitives.ReadInt64LittleEndian(block[56..]),
            BinaryPrimitives.ReadUInt64LittleEndian(block[64..]),
            BinaryPrimitives.ReadInt32LittleEndian(block[72..])
        );
    }

    private static int VersionOf(ReadOnlySpan<byte> block) => BinaryPrimitives.ReadInt32LittleEndian(block[8..]);

    private static string? FindDamage(ReadOnlySpan<byte> block)
    {
        if (block.Length < Bytes)
            return $"the file ends after {block.Length} bytes, within its head";
        if (Crc32C.Of(block[..ChecksumOffset]) != BinaryPrimitives.ReadUInt32LittleEndian(block[ChecksumOffset..]))
            return "the checksum of the file's head is wrong";
        return block.StartsWith(Magic) ? null : "the file is not of the kind that its name says";
    }
}
