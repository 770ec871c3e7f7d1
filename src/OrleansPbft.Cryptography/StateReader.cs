using OrleansPbft.Core;

namespace OrleansPbft.Cryptography;

/// <summary>Reads a state from the chunks of <see cref="StateSnapshot.ReadAll"/>, and verifies it on the way.</summary>
/// <remarks>
/// It keeps one chunk and one path of the Merkle tree, so the state can be larger than memory. Backup, export and
/// recovery reach a state only through these chunks.
/// </remarks>
internal sealed class StateReader : IDisposable
{
    // The most that options allow.
    private const int MaxSessionWindow = 1024;

    private readonly IEnumerator<Chunk> _chunks;

    /// <summary>Reads the first chunk, which is the header.</summary>
    /// <exception cref="InvalidDataException">It is no header.</exception>
    public StateReader(IEnumerable<Chunk> chunks)
    {
        _chunks = chunks.GetEnumerator();
        if (
            !_chunks.MoveNext()
            || !_chunks.Current.Id.IsHeader
            || !StateHeader.TryRead(_chunks.Current.Bytes, out var header)
        )
            throw new InvalidDataException("The state does not begin with its header.");
        Header = header;
    }

    /// <summary>Names the trees and their roots. The caller compares its digest with a certified one.</summary>
    public StateHeader Header { get; }

    /// <summary>Reads all leaves, each with the place of its tree in the header. Enumerate it once.</summary>
    /// <remarks>A leaf is verified only when the enumeration has ended.</remarks>
    /// <exception cref="InvalidDataException">The chunks are not the whole state that the header describes.</exception>
    public IEnumerable<(int Tree, StateLeaf Leaf)> ReadLeaves()
    {
        var hasChunk = _chunks.MoveNext();
        for (var tree = 0; tree < Header.Trees.Length; tree++)
        {
            var root = new RootBuilder();
            for (; hasChunk && _chunks.Current.Id.Tree == tree + 1; hasChunk = _chunks.MoveNext())
            {
                foreach (var leaf in LeavesOf(_chunks.Current))
                {
                    root.Add(leaf);
                    yield return (tree, leaf);
                }
            }

            if (root.Finish() != Header.Trees[tree].Root)
                throw new InvalidDataException($"The entries of tree {tree + 1} do not have the digest in the header.");
        }

        if (hasChunk)
            throw new InvalidDataException("Something follows the last tree of the state.");
    }

    /// <summary>Reads the whole state into memory.</summary>
    /// <inheritdoc cref="ReadLeaves"/>
    public StateSnapshot ToSnapshot(CheckpointId id)
    {
        StateTree[] trees = [.. Header.Trees.Select(static tree => StateTree.WithHeader(tree.Header))];
        foreach (var (tree, leaf) in ReadLeaves())
            trees[tree].Map.Set(leaf);
        return new(id.Sequence, id.Digest, Header.WithRootsOf(trees), trees);
    }

    public void Dispose() => _chunks.Dispose();

    private static List<StateLeaf> LeavesOf(Chunk chunk)
    {
        if (chunk.Bytes.Span is not [StateChunk.EntriesTag, ..])
            throw new InvalidDataException("A chunk of the state has no entries.");
        var reader = new WireReader(chunk.Bytes[1..]);
        var leaves = new List<StateLeaf>();
        while (reader.Remaining > 0)
        {
            leaves.Add(
                StateChunk.ReadLeaf(ref reader, chunk.Id.Tree, MaxSessionWindow)
                    ?? throw new InvalidDataException("An entry of the state is malformed.")
            );
        }

        return leaves;
    }

    /// <summary>Computes the digest of a <see cref="MerkleNode"/> from leaves that come in the order of their keys' digests.</summary>
    private sealed class RootBuilder(int depth = 0)
    {
        private readonly List<StateLeaf> _bucket = [];
        private Digest[]? _children; // null as long as the leaves fit into a bucket
        private (int Nibble, RootBuilder Builder)? _open;
        private Digest? _last;

        public void Add(StateLeaf leaf)
        {
            if (_last?.CompareTo(leaf.KeyDigest) >= 0)
                throw new InvalidDataException("The entries of the state are out of order.");
            _last = leaf.KeyDigest;
            _bucket.Add(leaf);
            if (_children is null && _bucket.Count <= MerkleMap.MaxBucketEntries)
                return;
            _children ??= new Digest[MerkleNode.Fanout];
            foreach (var one in _bucket)
            {
                var nibble = one.KeyDigest.Nibble(depth);
                if (_open?.Nibble != nibble)
                {
                    CloseChild();
                    _open = (nibble, new(depth + 1));
                }

                _open.Value.Builder.Add(one);
            }

            _bucket.Clear();
        }

        public Digest Finish()
        {
            Span<byte> preimage = stackalloc byte[1 + (MerkleMap.MaxBucketEntries * MerkleNode.PairBytes)];
            if (_children is null)
                return _last is null
                    ? Digest.Zero
                    : Digest.Of(preimage[..MerkleNode.WritePreimage([.. _bucket], preimage)]);
            CloseChild();
            var writer = new WireWriter(preimage);
            writer.WriteByte(MerkleNode.InnerTag);
            foreach (var child in _children)
                writer.WriteDigest(child);
            return Digest.Of(preimage[..MerkleNode.InnerBytes]);
        }

        private void CloseChild()
        {
            if (_open is var (nibble, builder))
                _children![nibble] = builder.Finish();
        }
    }
}
