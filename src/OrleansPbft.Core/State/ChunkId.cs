namespace OrleansPbft.Core;

/// <summary>The address of a chunk of the state: a place in one of its trees.</summary>
/// <remarks>
/// A place is the first <see cref="Depth"/> hexadecimal digits that the digests of its keys share. At
/// <see cref="EntryDepth"/> these are all digits, and the place is a single entry. Encoded: tree (u8) ‖ whole (u8) ‖
/// depth (u8) ‖ digits, padded with zeroes (32 bytes).
/// </remarks>
internal readonly record struct ChunkId
{
    /// <summary>Length of the encoding in bytes.</summary>
    public const int EncodedBytes = (3 * sizeof(byte)) + Digest.Bytes;

    /// <summary>The depth of a single entry.</summary>
    public const int EntryDepth = 2 * Digest.Bytes;

    /// <summary>The tree of the sessions.</summary>
    internal const int Sessions = 1;

    /// <summary>The tree of the first service.</summary>
    internal const int Service = 2;

    internal ChunkId(int tree, int depth, Digest prefix, bool isWhole) =>
        (Tree, Depth, Prefix, IsWhole) = ((byte)tree, (byte)depth, prefix, isWhole);

    /// <summary>
    /// The header, which is the first chunk of every transfer. The checkpoint's digest is computed from it directly.
    /// </summary>
    public static ChunkId Header => default;

    /// <summary>True for the state's header, which is in no tree.</summary>
    public bool IsHeader => Tree == 0;

    /// <summary>
    /// The tree, by its place in the state's header: 1 is that of the sessions, 2 and up are those of the services. 0
    /// is the header itself.
    /// </summary>
    public byte Tree { get; }

    /// <summary>
    /// How many hexadecimal digits of <see cref="Prefix"/> count: 0, the root, to <see cref="EntryDepth"/>.
    /// </summary>
    public byte Depth { get; }

    /// <summary>The digits, padded with zeroes.</summary>
    public Digest Prefix { get; }

    /// <summary>
    /// True when the requester lacks everything there, or most of it. It then wants entries wherever they fit, not
    /// digests to compare.
    /// </summary>
    public bool IsWhole { get; }

    /// <summary>Writes the encoding, <see cref="EncodedBytes"/> long.</summary>
    public void Write(ref WireWriter writer)
    {
        writer.WriteByte(Tree);
        writer.WriteByte(IsWhole ? (byte)1 : (byte)0);
        writer.WriteByte(Depth);
        writer.WriteDigest(Prefix);
    }

    /// <summary>Reads what <see cref="Write"/> writes; false when the bytes are not canonical.</summary>
    public static bool TryRead(ref WireReader reader, out ChunkId id)
    {
        id = default;
        if (
            !reader.TryReadByte(out var tree)
            || tree > StateHeader.MaxTrees
            || !reader.TryReadByte(out var whole)
            || whole > 1
        )
            return false;
        if (
            !reader.TryReadByte(out var depth)
            || depth > EntryDepth
            || !reader.TryReadDigest(out var prefix)
            || prefix != prefix.Prefix(depth)
        )
            return false;
        if (whole == 1 && depth == EntryDepth)
            return false; // a single entry has no other form
        if (tree == 0 && (depth != 0 || whole != 0))
            return false;
        id = new(tree, depth, prefix, whole == 1);
        return true;
    }

    /// <summary>Tree and digits, for people.</summary>
    public override string ToString() =>
        IsHeader
            ? "header"
            : $"{(Tree == Sessions ? "sessions" : $"service {Tree - Sessions}")}/{Prefix.ToHex()[..Depth]}{(IsWhole ? "*" : "")}";

    internal ChunkId Child(int nibble, bool isWhole) => new(Tree, Depth + 1, Prefix.WithNibble(Depth, nibble), isWhole);

    internal ChunkId Entry(in Digest key) => new(Tree, EntryDepth, key, isWhole: false);
}
