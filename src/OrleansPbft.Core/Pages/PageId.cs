using System.Buffers.Binary;

namespace OrleansPbft.Core;

/// <summary>The address of a page. It is the same at every replica, so a peer can be asked for it.</summary>
/// <remarks>
/// These are lm and d of a partition in TOCS 2002, section 6.2.1. Encoded: n (i64, big-endian) ‖ digest. So the order
/// of the bytes is that of the ids, and new pages sort last.
/// </remarks>
/// <param name="Sequence">The batch that made the page.</param>
/// <param name="Digest">The SHA-256 of its bytes.</param>
internal readonly record struct PageId(SequenceNumber Sequence, Digest Digest) : IComparable<PageId>
{
    public const int EncodedBytes = sizeof(long) + Digest.Bytes;

    /// <summary>Stands for the state's header in a transfer. No page has this id.</summary>
    public static PageId Header => default;

    public bool IsHeader => this == Header;

    /// <summary>Reads what <see cref="Write"/> writes. False if the bytes are no id.</summary>
    public static bool TryRead(ref WireReader reader, out PageId id)
    {
        id = reader.TryReadBytes(EncodedBytes, out var bytes) ? Read(bytes.Span) : new(new(-1), default);
        return id.Sequence.Value is >= 0 and <= WireLimits.MaxNumber;
    }

    public static PageId Read(ReadOnlySpan<byte> bytes) =>
        new(new(BinaryPrimitives.ReadInt64BigEndian(bytes)), new(bytes.Slice(sizeof(long), Digest.Bytes)));

    public void CopyTo(Span<byte> bytes)
    {
        BinaryPrimitives.WriteInt64BigEndian(bytes, Sequence.Value);
        Digest.CopyTo(bytes[sizeof(long)..]);
    }

    public void Write(ref WireWriter writer)
    {
        Span<byte> bytes = stackalloc byte[EncodedBytes];
        CopyTo(bytes);
        writer.WriteBytes(bytes);
    }

    public int CompareTo(PageId other) =>
        Sequence == other.Sequence ? Digest.CompareTo(other.Digest) : Sequence.CompareTo(other.Sequence);

    public override string ToString() => IsHeader ? "header" : $"{Sequence}/{Digest}";
}

/// <summary>
/// What a parent says of a child, and the state's header of a root. The default is that of an empty tree.
/// </summary>
/// <param name="Id">The page.</param>
/// <param name="Count">How many entries are at or below it.</param>
/// <param name="Size">How many bytes they take in their leaves.</param>
internal readonly record struct PageReference(PageId Id, long Count, long Size)
{
    public bool IsEmpty => Count == 0;
}
