using System.Security.Cryptography;

namespace OrleansPbft.Core;

/// <summary>A node of a <see cref="MerkleMap"/>: a bucket of a few leaves, or sixteen children.</summary>
/// <remarks>
/// Maps share nodes. Only the map that owns a node may change it; any other map copies the node first. So a snapshot
/// stays as it was. Caching a digest in a shared node is safe, because it follows from the node's content.
/// </remarks>
internal sealed class MerkleNode(object owner)
{
    public const int Fanout = 16;
    public const int InnerBytes = 1 + (Fanout * Digest.Bytes);
    public const int PairBytes = 2 * Digest.Bytes;
    public const byte BucketTag = 0;
    public const byte InnerTag = 1;

    private StateLeaf[] _bucket = []; // by key digest; may have spare places
    private Digest _hash;

    /// <summary>How many leaves the subtree holds.</summary>
    public int Count { get; private set; }

    /// <summary>How many bytes these leaves take in chunks.</summary>
    public long EncodedBytes { get; private set; }

    /// <summary>True when its digest is cached.</summary>
    public bool IsHashed { get; private set; }

    /// <summary>The sixteen children of an inner node; null in a bucket.</summary>
    public MerkleNode?[]? Children { get; private set; }

    /// <summary>The leaves of a bucket, in the order of their key digests.</summary>
    public ReadOnlySpan<StateLeaf> Bucket => _bucket.AsSpan(0, Count);

    /// <summary>Returns this node if <paramref name="map"/> owns it, otherwise a copy that the map owns.</summary>
    public MerkleNode OwnedBy(object map)
    {
        if (ReferenceEquals(owner, map))
            return this;
        return new(map)
        {
            Count = Count,
            EncodedBytes = EncodedBytes,
            IsHashed = IsHashed,
            _hash = _hash,
            Children = (MerkleNode?[]?)Children?.Clone(),
            _bucket = Children is null ? Bucket.ToArray() : [],
        };
    }

    /// <summary>
    /// The digest of what <see cref="WritePreimage(Span{byte})"/> writes. Adds to <paramref name="computed"/> how many
    /// digests were not cached.
    /// </summary>
    public Digest ComputeHash(ref long computed)
    {
        if (IsHashed)
            return _hash;

        foreach (var child in Children ?? [])
        {
            if (child is not null)
                child.ComputeHash(ref computed);
        }

        Span<byte> preimage = stackalloc byte[1 + (MerkleMap.MaxBucketEntries * PairBytes)];
        Span<byte> hash = stackalloc byte[Digest.Bytes];
        SHA256.HashData(preimage[..WritePreimage(preimage)], hash);
        computed++;
        IsHashed = true;
        return _hash = new(hash);
    }

    /// <summary>
    /// Writes the bytes that the node's digest covers: the digests of its children or leaves. The children's digests
    /// must be cached.
    /// </summary>
    public int WritePreimage(Span<byte> destination)
    {
        if (Children is null)
            return WritePreimage(Bucket, destination);

        destination[0] = InnerTag;
        var length = 1;
        foreach (var child in Children)
        {
            (child?._hash ?? Digest.Zero).CopyTo(destination[length..]);
            length += Digest.Bytes;
        }

        return length;
    }

    /// <summary>Writes the same for a bucket that would hold <paramref name="leaves"/>.</summary>
    public static int WritePreimage(ReadOnlySpan<StateLeaf> leaves, Span<byte> destination)
    {
        destination[0] = BucketTag;
        var length = 1;
        foreach (var leaf in leaves)
        {
            leaf.KeyDigest.CopyTo(destination[length..]);
            leaf.ValueDigest.CopyTo(destination[(length + Digest.Bytes)..]);
            length += PairBytes;
        }

        return length;
    }

    /// <summary>Puts back a child that was changed, or removes it if it is empty now.</summary>
    public void Replace(int nibble, MerkleNode child, int countBefore, long bytesBefore)
    {
        Children![nibble] = child.Count == 0 ? null : child;
        Count += child.Count - countBefore;
        EncodedBytes += child.EncodedBytes - bytesBefore;
        IsHashed = false;
    }

    /// <summary>Sets one leaf at the index that <see cref="Find"/> returned.</summary>
    public void SetInBucket(int at, StateLeaf leaf)
    {
        IsHashed = false;
        EncodedBytes += leaf.EncodedBytes;
        if (at >= 0)
        {
            EncodedBytes -= _bucket[at].EncodedBytes;
            _bucket[at] = leaf;
            return;
        }

        at = ~at;
        if (Count == _bucket.Length)
            Array.Resize(ref _bucket, Math.Min(Math.Max(1, 2 * Count), MerkleMap.MaxBucketEntries + 1));
        _bucket.AsSpan(at, Count - at).CopyTo(_bucket.AsSpan(at + 1));
        _bucket[at] = leaf;
        Count++;
    }

    /// <summary>Removes the leaf at an index.</summary>
    public void RemoveFromBucket(int at)
    {
        IsHashed = false;
        EncodedBytes -= _bucket[at].EncodedBytes;
        _bucket.AsSpan(at + 1, Count - at - 1).CopyTo(_bucket.AsSpan(at));
        _bucket[--Count] = null!; // otherwise the array would keep the leaf alive
    }

    /// <summary>Turns a bucket that is too large into an inner node.</summary>
    public void Split(int depth)
    {
        var leaves = Bucket;
        Children = new MerkleNode[Fanout];
        foreach (var leaf in leaves)
        {
            var child = Children[leaf.KeyDigest.Nibble(depth)] ??= new(owner);
            // Leaves come in ascending order, so each goes to the end of its bucket.
            child.SetInBucket(~child.Count, leaf);
        }

        _bucket = [];
        foreach (var child in Children)
        {
            if (child?.Count > MerkleMap.MaxBucketEntries)
                child.Split(depth + 1);
        }
    }

    /// <summary>Turns an inner node into a bucket with all its leaves, which must fit.</summary>
    public void Join()
    {
        var leaves = new List<StateLeaf>(Count);
        Gather(leaves);
        Children = null;
        _bucket = [.. leaves];
    }

    /// <summary>Adds all leaves of the subtree, in the order of their key digests.</summary>
    public void Gather(List<StateLeaf> leaves)
    {
        if (Children is null)
        {
            leaves.AddRange(Bucket);
            return;
        }

        foreach (var child in Children)
            child?.Gather(leaves);
    }

    /// <summary>
    /// Returns the index of the leaf of <paramref name="key"/> in the bucket, or the complement of the index where it
    /// belongs.
    /// </summary>
    public int Find(in Digest key)
    {
        var (low, high) = (0, Count - 1);
        while (low <= high)
        {
            var middle = (low + high) / 2;
            var order = _bucket[middle].KeyDigest.CompareTo(key);
            if (order == 0)
                return middle;
            if (order < 0)
                low = middle + 1;
            else
                high = middle - 1;
        }

        return ~low;
    }
}
