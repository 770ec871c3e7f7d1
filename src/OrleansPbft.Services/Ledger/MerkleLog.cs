using System.Numerics;

namespace OrleansPbft.Services;

/// <summary>
/// The Merkle tree of a log (RFC 6962, section 2.1), over hashes that are kept in tiles (c2sp.org/tlog-tiles). Not
/// thread-safe.
/// </summary>
/// <remarks>
/// A <em>tile</em> is a block of up to <see cref="TileWidth"/> consecutive hashes of one level. Level 0 contains the
/// leaf hashes. Each higher level contains the roots of the full tiles below it.
/// </remarks>
internal abstract class MerkleLog
{
    public const int TileHeight = 8;

    /// <summary>How many hashes or entries a full tile has.</summary>
    public const int TileWidth = 1 << TileHeight;

    /// <summary>How many levels the largest log has.</summary>
    public const int Levels = 64 / TileHeight;

    private const int MaxCachedNodes = 8192;

    // Caches the inner nodes of tiles, which are not stored. Such nodes never change, and the proofs of neighbouring
    // leaves share most of them.
    private readonly Dictionary<(int Height, long Index), Digest> _nodes = [];

    /// <summary>How many inner nodes were hashed for roots and proofs, not counting cache hits.</summary>
    public long NodesComputed { get; private set; }

    public static Digest HashLeaf(ReadOnlySpan<byte> leaf)
    {
        var input = leaf.Length < 256 ? stackalloc byte[1 + leaf.Length] : new byte[1 + leaf.Length];
        input[0] = 0;
        leaf.CopyTo(input[1..]);
        return Digest.Of(input);
    }

    public static Digest HashChildren(in Digest left, in Digest right)
    {
        Span<byte> input = stackalloc byte[1 + (2 * Digest.Bytes)];
        input[0] = 1;
        left.CopyTo(input[1..]);
        right.CopyTo(input[(1 + Digest.Bytes)..]);
        return Digest.Of(input);
    }

    /// <summary>Computes the root that an inclusion proof leads to (RFC 9162, section 2.1.3.2).</summary>
    /// <returns>The root, or null if the index is out of range or the proof has the wrong length.</returns>
    public static Digest? ComputeRoot(Digest leafHash, long index, long size, ReadOnlySpan<Digest> path)
    {
        if (index < 0 || index >= size)
            return null;
        var node = leafHash;
        for (var last = size - 1; last > 0; (index, last) = (index >> 1, last >> 1))
        {
            if ((index ^ 1) > last)
                continue; // a node without a sibling moves up a level unchanged
            if (path.IsEmpty)
                return null;
            node = index % 2 == 0 ? HashChildren(node, path[0]) : HashChildren(path[0], node);
            path = path[1..];
        }

        return path.IsEmpty ? node : null;
    }

    /// <summary>Returns the root of the first <paramref name="size"/> leaves. The size must be at least 1.</summary>
    public Digest GetRoot(long size) => GetRoot(0, size);

    /// <summary>The inclusion proof of a leaf in a log of this size (RFC 6962, section 2.1.1).</summary>
    /// <returns>The hashes from the leaf's sibling up to the root's child.</returns>
    public Digest[] GetInclusionProof(long index, long size)
    {
        Stack<Digest> path = [];
        for (var (from, to) = (0L, size); to - from > 1; )
        {
            var middle = from + (1L << BitOperations.Log2((ulong)(to - from - 1)));
            path.Push(index < middle ? GetRoot(middle, to) : GetRoot(from, middle));
            (from, to) = index < middle ? (from, middle) : (middle, to);
        }

        return [.. path];
    }

    /// <summary>Adds the leaf that has this index to the tiles.</summary>
    protected void AppendLeaf(long index, ReadOnlySpan<byte> leaf)
    {
        AppendHash(level: 0, HashLeaf(leaf));
        for (var (level, count) = (0, index + 1); count % TileWidth == 0; count /= TileWidth)
        {
            var root = HashRange(level, count - TileWidth, TileWidth);
            AppendHash(++level, root);
        }
    }

    protected abstract Digest ReadHash(int level, long index);

    protected abstract void AppendHash(int level, in Digest hash);

    /// <summary>
    /// Computes the root of <paramref name="count"/> consecutive hashes of one level. The count must be a power of two.
    /// </summary>
    protected Digest HashRange(int level, long from, int count) =>
        count == 1
            ? ReadHash(level, from)
            : HashChildren(HashRange(level, from, count / 2), HashRange(level, from + (count / 2), count / 2));

    private Digest GetRoot(long from, long to)
    {
        var height = BitOperations.Log2((ulong)(to - from));
        var left = GetNode(height, from >> height);
        return from + (1L << height) == to ? left : HashChildren(left, GetRoot(from + (1L << height), to));
    }

    private Digest GetNode(int height, long index)
    {
        if (height % TileHeight == 0)
            return ReadHash(height / TileHeight, index);
        if (_nodes.TryGetValue((height, index), out var node))
            return node;
        node = HashChildren(GetNode(height - 1, 2 * index), GetNode(height - 1, (2 * index) + 1));
        NodesComputed++;
        if (_nodes.Count == MaxCachedNodes)
            _nodes.Clear();
        return _nodes[(height, index)] = node;
    }
}
