namespace OrleansPbft.Storage;

/// <summary>
/// The first block of a <em>segment</em>, which is one file of a journal (docs/reference/journal-format.md). The head
/// is flushed before the file gets its final name, and is never overwritten in place.
/// </summary>
/// <param name="FencingToken">
/// The fencing token of the segment's last writer. The token increases each time the journal is opened.
/// </param>
/// <param name="Segment">The segment's number, from 1.</param>
/// <param name="First">
/// The number of the segment's first record. All earlier records are durable. Records with this or a higher number in
/// earlier segments are ignored.
/// </param>
/// <param name="Length">The preallocated length of the file, in bytes.</param>
/// <param name="Nonce">
/// A random number that every record of the segment repeats, so that stale data on the disk cannot be mistaken for a
/// record.
/// </param>
/// <param name="Repeats">
/// How many records at the start are copies from earlier segments. They are flushed together with the head.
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
    /// <summary>The size of the head. The head fills a whole disk block, so a torn write of a record cannot damage the head.</summary>
    public const int Bytes = 4096;

    /// <summary>The version of the format. Journals of other versions are refused.</summary>
    public const int Version = 12;

    /// <summary>
    /// The space reserved at the end of a segment for a <see cref="RecordKinds.Mark"/> and the
    /// <see cref="RecordKinds.Seal"/>.
    /// </summary>
    public const int ReservedBytes = 2 * RecordHead.Bytes;

    private const int ChecksumOffset = Bytes - sizeof(uint);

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

    /// <summary>Creates the seal of this segment: a record without a number.</summary>
    public byte[] MakeSeal()
    {
        var seal = new byte[RecordHead.Bytes];
        new RecordHead(RecordKinds.Seal, Length: 0, Crc32C.Of([]), Number: -1, Durable: 0).Write(seal, Nonce);
        return seal;
    }

    /// <summary>Returns an error message if the block is an intact head with another format version. Otherwise returns null.</summary>
    public static string? FindOtherVersion(ReadOnlySpan<byte> block) =>
        FindDamage(block) is null && VersionOf(block) != Version
            ? FormatVersions.DescribeOther("It", VersionOf(block), Version)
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
