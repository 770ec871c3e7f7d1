namespace OrleansPbft.Core;

/// <summary>The state as it was at one checkpoint, for others to fetch chunk by chunk. It never changes.</summary>
/// <remarks>
/// It shares whatever did not change since with the state that goes on. Everything is digested when the snapshot is
/// taken, so reading it writes nothing.
/// </remarks>
internal sealed class StateSnapshot
{
    /// <summary>How many bytes a chunk takes by default.</summary>
    public const int ChunkBytesDefault = 64 << 10;

    private const int MaxNamed = 3;
    private const int MaxNameBytes = 100;

    internal StateSnapshot(SequenceNumber sequence, Digest digest, StateHeader header, StateTree[] trees)
    {
        Sequence = sequence;
        Digest = digest;
        Header = header;
        Trees = trees;
    }

    /// <summary>n of the checkpoint.</summary>
    public SequenceNumber Sequence { get; }

    /// <summary>The state's digest there: what the CHECKPOINT says.</summary>
    public Digest Digest { get; }

    /// <summary>
    /// The most bytes that any chunk can take. A single entry or session is always one chunk, even if a smaller size
    /// was asked for.
    /// </summary>
    public static int MaxChunkBytes(ProtocolOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        return 1
            + Math.Max(
                ChunkBytesDefault,
                Math.Max(StateEntry.HeaderBytes + StateEntry.MaxBytes, SessionImage.MaxEncodedBytes(options))
            );
    }

    /// <summary>
    /// How many bytes all entries and sessions together take in chunks: the cost of writing out the state.
    /// </summary>
    public long Bytes => Trees.Sum(static tree => tree.Map.EncodedBytes);

    internal StateHeader Header { get; }

    /// <summary>The trees, in the order of the header. Changes to their forks do not show here.</summary>
    internal StateTree[] Trees { get; }

    /// <summary>Names the first entries of the services that are different in another state, for people.</summary>
    internal string NameDifferences(IReadOnlyList<StateTree> others)
    {
        var keys = Trees
            .Skip(1)
            .Zip(others.Skip(1), static (mine, other) => mine.Map.DifferencesFrom(other.Map, MaxNamed + 1))
            .SelectMany(static one => one)
            .OfType<StateEntry>()
            .Select(static entry =>
                System.Text.Encoding.UTF8.GetString(entry.Key.AsSpan()[..Math.Min(MaxNameBytes, entry.Key.Length)])
            )
            .ToArray();
        return string.Join(", ", keys.Take(MaxNamed)) + (keys.Length > MaxNamed ? " and others" : "");
    }

    /// <summary>
    /// Reads everything, chunk by chunk, with the header first. <c>StateReader</c> takes these chunks.
    /// </summary>
    /// <param name="maxBytes">
    /// The most bytes of a chunk. A single entry or session is one chunk, whatever its size.
    /// </param>
    /// <remarks>Another thread may read it while the state goes on: nothing in the snapshot changes.</remarks>
    /// <exception cref="DamagedMemoryException">
    /// The bytes are no longer those that were digested when the snapshot was taken.
    /// </exception>
    public IEnumerable<Chunk> ReadAll(int maxBytes = ChunkBytesDefault)
    {
        yield return new(ChunkId.Header, Header.Encode());
        for (var i = 0; i < Trees.Length; i++)
        {
            foreach (var chunk in ReadTree(Trees[i].Map, tree: i + 1, maxBytes))
                yield return chunk;
        }
    }

    /// <summary>Reads one chunk. Returns false if there is nothing at that place.</summary>
    /// <param name="id">The place.</param>
    /// <param name="maxBytes">
    /// The most bytes. Up to 1,025 bytes of digests, and a single entry of any size, are read even if that is more.
    /// </param>
    /// <param name="chunk">Its bytes, in a new array.</param>
    public bool TryRead(ChunkId id, int maxBytes, out ReadOnlyMemory<byte> chunk)
    {
        chunk = id.IsHeader ? Header.Encode() : Read(id, maxBytes);
        return !chunk.IsEmpty;
    }

    private static IEnumerable<Chunk> ReadTree(MerkleMap map, int tree, int maxBytes)
    {
        var rest = new Stack<ChunkId>();
        rest.Push(new(tree, depth: 0, default, isWhole: true));
        while (rest.TryPop(out var id))
        {
            if (map.NodeAt(id.Depth, id.Prefix) is not { } node)
                continue;
            if (node.EncodedBytes >= maxBytes && node.Children is not null)
            {
                for (var nibble = MerkleNode.Fanout - 1; nibble >= 0; nibble--)
                    rest.Push(id.Child(nibble, isWhole: true));
                continue;
            }

            var leaves = new List<StateLeaf>(node.Count);
            node.Gather(leaves);
            if (!leaves.TrueForAll(static leaf => leaf.IsIntact()))
                throw new DamagedMemoryException();
            if (node.EncodedBytes < maxBytes)
            {
                yield return new(id, StateChunk.OfEntries(leaves, node.EncodedBytes));
                continue;
            }

            // A bucket of large entries.
            foreach (var leaf in leaves)
                yield return new(id.Entry(leaf.KeyDigest), StateChunk.OfEntries([leaf], leaf.EncodedBytes));
        }
    }

    private byte[]? Read(ChunkId id, int maxBytes)
    {
        if (id.Tree > Trees.Length)
            return null;
        var map = Trees[id.Tree - 1].Map;
        if (id.Depth == ChunkId.EntryDepth)
            return map.Find(id.Prefix) is { } leaf ? StateChunk.OfEntries([leaf], leaf.EncodedBytes) : null;
        if (map.NodeAt(id.Depth, id.Prefix) is not { } node)
            return null;

        var maxEntries = id.IsWhole ? maxBytes : Math.Min(maxBytes, StateChunk.MaxComparedBytes);
        if (node.EncodedBytes >= maxEntries && node.Count > 1)
            return StateChunk.OfDigests(node);
        var leaves = new List<StateLeaf>(node.Count);
        node.Gather(leaves);
        return StateChunk.OfEntries(leaves, node.EncodedBytes);
    }
}

/// <summary>The state in memory is no longer what it was when its digest was taken.</summary>
internal sealed class DamagedMemoryException()
    : Exception(
        "The state in memory is no longer what it was when its digest was taken. Memory of this machine is damaged, or something wrote where it must not."
    );
