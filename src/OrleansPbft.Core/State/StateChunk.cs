namespace OrleansPbft.Core;

/// <summary>The formats of the chunks below the header.</summary>
/// <remarks>
/// Tag 0: the digests of a bucket, 1 to 16 × (key digest ‖ value digest). Tag 1: the sixteen digests of an inner node,
/// zero where there is no child. Both are exactly the bytes that the node's digest covers. Tag 2: all entries of a
/// subtree, in the order of their key digests.
/// </remarks>
internal static class StateChunk
{
    public const byte EntriesTag = 2;

    /// <summary>
    /// Up to this size, a subtree is sent as entries even if only a part is wanted: comparing digests would save
    /// nothing.
    /// </summary>
    public const int MaxComparedBytes = 4 << 10;

    /// <summary>Writes the digests of a node: the bytes that its own digest covers.</summary>
    public static byte[] OfDigests(MerkleNode node)
    {
        var bytes = new byte[node.Children is null ? 1 + (node.Count * MerkleNode.PairBytes) : MerkleNode.InnerBytes];
        node.WritePreimage(bytes);
        return bytes;
    }

    /// <summary>Writes entries, which must be all that a subtree holds.</summary>
    public static byte[] OfEntries(IReadOnlyList<StateLeaf> leaves, long encodedBytes)
    {
        var bytes = new byte[checked((int)encodedBytes) + 1];
        var writer = new WireWriter(bytes);
        writer.WriteByte(EntriesTag);
        foreach (var leaf in leaves)
            leaf.Write(ref writer);
        return bytes;
    }

    /// <summary>
    /// Reads the digests of an inner node. Returns false if they do not match its digest, <paramref name="expected"/>.
    /// </summary>
    public static bool TryReadChildren(ReadOnlySpan<byte> bytes, in Digest expected, Span<Digest> children)
    {
        if (bytes.Length != MerkleNode.InnerBytes || Digest.Of(bytes) != expected)
            return false;
        for (var i = 0; i < MerkleNode.Fanout; i++)
            children[i] = new(bytes.Slice(1 + (i * Digest.Bytes), Digest.Bytes));
        return true;
    }

    /// <summary>
    /// Reads the digests of a bucket. Returns false if they do not match its digest, <paramref name="expected"/>, or do
    /// not belong to its place.
    /// </summary>
    public static bool TryReadBucket(
        ReadOnlySpan<byte> bytes,
        in Digest expected,
        ChunkId place,
        out (Digest Key, Digest Value)[] pairs
    )
    {
        pairs = [];
        var count = (bytes.Length - 1) / MerkleNode.PairBytes;
        if (
            count is < 1 or > MerkleMap.MaxBucketEntries
            || bytes.Length != 1 + (count * MerkleNode.PairBytes)
            || Digest.Of(bytes) != expected
        )
            return false;
        pairs = new (Digest, Digest)[count];
        for (var i = 0; i < count; i++)
        {
            var pair = bytes.Slice(1 + (i * MerkleNode.PairBytes), MerkleNode.PairBytes);
            pairs[i] = (new(pair[..Digest.Bytes]), new(pair[Digest.Bytes..]));
            if (
                pairs[i].Key.Prefix(place.Depth) != place.Prefix
                || (i > 0 && pairs[i - 1].Key.CompareTo(pairs[i].Key) >= 0)
            )
                return false;
        }

        return true;
    }

    /// <summary>Reads the next entry in a chunk of <paramref name="tree"/>. Null if the bytes are no entry.</summary>
    public static StateLeaf? ReadLeaf(ref WireReader reader, int tree, int sessionWindow) =>
        tree == ChunkId.Sessions ? SessionImage.Read(ref reader, sessionWindow) : StateEntry.Read(ref reader);

    /// <summary>
    /// Reads entries. Returns false unless they are everything at a place whose digest is <paramref name="expected"/>.
    /// </summary>
    public static bool TryReadEntries(
        ReadOnlyMemory<byte> bytes,
        in Digest expected,
        ChunkId place,
        int sessionWindow,
        out List<StateLeaf> leaves
    )
    {
        leaves = [];
        var reader = new WireReader(bytes[1..]);
        while (reader.Remaining > 0)
        {
            var leaf = ReadLeaf(ref reader, place.Tree, sessionWindow);
            if (leaf is null || leaf.KeyDigest.Prefix(place.Depth) != place.Prefix)
                return false;
            if (leaves.Count > 0 && leaves[^1].KeyDigest.CompareTo(leaf.KeyDigest) >= 0)
                return false;
            leaves.Add(leaf);
        }

        if (place.Depth == ChunkId.EntryDepth)
            return leaves.Count == 1 && leaves[0].ValueDigest == expected;
        var map = new MerkleMap();
        foreach (var leaf in leaves)
            map.Set(leaf);
        return leaves.Count > 0 && map.DigestAt(place.Depth, place.Prefix) == expected;
    }
}
