namespace OrleansPbft.Core;

/// <summary>Leaves by key, with an incremental Merkle root. It can be forked at no cost.</summary>
/// <remarks>
/// It is a radix-16 trie over the SHA-256 of the keys. A subtree of at most <see cref="MaxBucketEntries"/> leaves is
/// always one sorted bucket, and a larger one never is. So the shape and the root depend only on the content, not on
/// the order of changes. A change marks its path, and <see cref="Root"/> hashes only what is marked. Forks share their
/// nodes until one of them changes. Not thread-safe.
/// </remarks>
internal sealed class MerkleMap
{
    /// <summary>The most leaves in a bucket.</summary>
    public const int MaxBucketEntries = 16;

    /// <summary>
    /// How deep nodes can be. At most sixteen keys share all digits but the last, and these fit into one bucket.
    /// </summary>
    public const int MaxDepth = (2 * Digest.Bytes) - 1;

    private object _owner;
    private MerkleNode _root;
    private long _hashesComputed;

    /// <summary>Starts empty.</summary>
    public MerkleMap()
    {
        _owner = new();
        _root = new(_owner);
    }

    private MerkleMap(MerkleNode root) => (_owner, _root) = (new(), root);

    /// <summary>How many leaves there are.</summary>
    public int Count => _root.Count;

    /// <summary>How many bytes all leaves together take in chunks.</summary>
    public long EncodedBytes => _root.EncodedBytes;

    /// <summary>How many nodes were hashed so far. This is the cost of keeping the root.</summary>
    public long HashesComputed => _hashesComputed;

    /// <summary>
    /// The root, or <see cref="Digest.Zero"/> if the map is empty. Hashes only what changed since the last time.
    /// </summary>
    public Digest Root => _root.Count == 0 ? Digest.Zero : _root.ComputeHash(ref _hashesComputed);

    /// <summary>Returns a map with the same content. Later changes to one do not affect the other.</summary>
    public MerkleMap Fork()
    {
        _ = Root; // hash once here, not once in each map
        _owner = new(); // neither map may change the nodes that they share now
        return new(_root);
    }

    /// <summary>Sets the leaf at its key. Returns false if the same value was there already.</summary>
    public bool Set(StateLeaf leaf) => Set(ref _root, depth: 0, leaf);

    /// <summary>Removes the leaf of a key. Returns false if there was none.</summary>
    public bool Remove(in Digest key) => Remove(ref _root, depth: 0, key);

    /// <summary>The leaf of a key, or null.</summary>
    public StateLeaf? Find(in Digest key)
    {
        var node = _root;
        for (var depth = 0; node.Children is { } children; depth++)
        {
            if (children[key.Nibble(depth)] is not { } child)
                return null;
            node = child;
        }

        var at = node.Find(key);
        return at >= 0 ? node.Bucket[at] : null;
    }

    /// <summary>
    /// The node at a place, with its digest and all digests below it computed. Null if no node begins exactly there.
    /// </summary>
    public MerkleNode? NodeAt(int depth, in Digest prefix)
    {
        _ = Root;
        MerkleNode? node = _root;
        for (var at = 0; at < depth && node is not null; at++)
            node = node.Children?[prefix.Nibble(at)];
        return node?.Count == 0 ? null : node;
    }

    /// <summary>
    /// The digest of the node at a place. If no node begins there, the digest that one with the same leaves would have;
    /// zero without leaves.
    /// </summary>
    public Digest DigestAt(int depth, in Digest prefix)
    {
        if (NodeAt(depth, prefix) is { } node)
            return node.ComputeHash(ref _hashesComputed);

        var leaves = LeavesAt(depth, prefix); // part of a bucket further up, so they fit into one bucket
        if (leaves.Count == 0)
            return Digest.Zero;
        Span<byte> preimage = stackalloc byte[1 + (MaxBucketEntries * MerkleNode.PairBytes)];
        return Digest.Of(preimage[..MerkleNode.WritePreimage(leaves.ToArray(), preimage)]);
    }

    /// <summary>How many leaves there are at or below a place.</summary>
    public int CountAt(int depth, in Digest prefix) => NodeAt(depth, prefix)?.Count ?? LeavesAt(depth, prefix).Count;

    /// <summary>All leaves at or below a place, in the order of their key digests.</summary>
    public List<StateLeaf> LeavesAt(int depth, in Digest prefix)
    {
        var leaves = new List<StateLeaf>();
        var node = _root;
        for (var at = 0; at < depth; at++)
        {
            if (node.Children is { } children)
            {
                if (children[prefix.Nibble(at)] is not { } child)
                    return leaves;
                node = child;
                continue;
            }

            foreach (var leaf in node.Bucket)
            {
                if (leaf.KeyDigest.Prefix(depth) == prefix)
                    leaves.Add(leaf);
            }

            return leaves;
        }

        node.Gather(leaves);
        return leaves;
    }

    /// <summary>The leaves that another map has with another value, or that only one of the two has.</summary>
    /// <param name="other">The other map.</param>
    /// <param name="enough">After how many it may stop.</param>
    public List<StateLeaf> DifferencesFrom(MerkleMap other, int enough)
    {
        var found = new List<StateLeaf>();
        if (Root != other.Root)
            Compare(_root, other._root, enough, found);
        return found;
    }

    private static void Compare(MerkleNode? mine, MerkleNode? theirs, int enough, List<StateLeaf> found)
    {
        var computed = 0L;
        if (found.Count >= enough || mine?.ComputeHash(ref computed) == theirs?.ComputeHash(ref computed))
            return;
        if (mine?.Children is { } left && theirs?.Children is { } right)
        {
            for (var i = 0; i < MerkleNode.Fanout; i++)
                Compare(left[i], right[i], enough, found);
            return;
        }

        var (ours, others) = (new List<StateLeaf>(), new List<StateLeaf>());
        mine?.Gather(ours);
        theirs?.Gather(others);
        found.AddRange(
            ours.ExceptBy(others.Select(Content), Content)
                .Concat(others.ExceptBy(ours.Select(Content), Content))
                .DistinctBy(static leaf => leaf.KeyDigest)
        );

        static (Digest, Digest) Content(StateLeaf leaf) => (leaf.KeyDigest, leaf.ValueDigest);
    }

    /// <summary>
    /// Replaces everything at or below a place by <paramref name="leaves"/>, which must be in the order of their key
    /// digests.
    /// </summary>
    public void Replace(int depth, in Digest prefix, IReadOnlyList<StateLeaf> leaves)
    {
        var kept = 0;
        foreach (var old in LeavesAt(depth, prefix))
        {
            while (kept < leaves.Count && leaves[kept].KeyDigest.CompareTo(old.KeyDigest) < 0)
                kept++;
            if (kept == leaves.Count || leaves[kept].KeyDigest != old.KeyDigest)
                Remove(old.KeyDigest);
        }

        foreach (var leaf in leaves)
            Set(leaf);
    }

    private bool Set(ref MerkleNode node, int depth, StateLeaf leaf)
    {
        if (node.Children is { } children)
        {
            var nibble = leaf.KeyDigest.Nibble(depth);
            var child = children[nibble] ?? new(_owner);
            var (count, bytes) = (child.Count, child.EncodedBytes);
            if (!Set(ref child, depth + 1, leaf))
                return false; // nothing changed, so nothing above needs a mark
            node = node.OwnedBy(_owner);
            node.Replace(nibble, child, count, bytes);
            return true;
        }

        var at = node.Find(leaf.KeyDigest);
        if (at >= 0 && node.Bucket[at].ValueDigest == leaf.ValueDigest)
            return false;
        node = node.OwnedBy(_owner);
        node.SetInBucket(at, leaf);
        if (node.Count > MaxBucketEntries)
            node.Split(depth);
        return true;
    }

    private bool Remove(ref MerkleNode node, int depth, in Digest key)
    {
        if (node.Children is { } children)
        {
            var nibble = key.Nibble(depth);
            if (children[nibble] is not { } child)
                return false;
            var (count, bytes) = (child.Count, child.EncodedBytes);
            if (!Remove(ref child, depth + 1, key))
                return false;
            node = node.OwnedBy(_owner);
            node.Replace(nibble, child, count, bytes);
            if (node.Count <= MaxBucketEntries)
                node.Join();
            return true;
        }

        var at = node.Find(key);
        if (at < 0)
            return false;
        node = node.OwnedBy(_owner);
        node.RemoveFromBucket(at);
        return true;
    }
}
