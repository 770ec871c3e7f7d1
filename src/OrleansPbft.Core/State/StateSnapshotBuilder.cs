namespace OrleansPbft.Core;

/// <summary>
/// Rebuilds a <see cref="StateSnapshot"/> from the chunks that <see cref="StateSnapshot.ReadAll"/> read, after they
/// were stored on disk.
/// </summary>
/// <remarks>
/// Every digest is computed again from the bytes, up to the roots that the header names. So a damaged state is never
/// built. Not thread-safe.
/// </remarks>
internal sealed class StateSnapshotBuilder
{
    // The most that options allow; the replica's own window is part of the digest.
    private const int MaxSessionWindow = 1024;

    private StateTree[] _trees = [];
    private StateHeader? _header;

    /// <summary>Takes the next chunk. Returns false if no snapshot can have it here.</summary>
    public bool TryAdd(ChunkId id, ReadOnlyMemory<byte> bytes)
    {
        if (id.IsHeader)
        {
            if (_header is not null || !StateHeader.TryRead(bytes, out var header))
                return false;
            _header = header;
            _trees = [.. header.Trees.Select(static tree => StateTree.WithHeader(tree.Header))];
            return true;
        }

        if (id.Tree > _trees.Length || bytes.IsEmpty || bytes.Span[0] != StateChunk.EntriesTag)
            return false;
        var reader = new WireReader(bytes[1..]);
        while (reader.Remaining > 0)
        {
            if (StateChunk.ReadLeaf(ref reader, id.Tree, MaxSessionWindow) is not { } leaf)
                return false;
            _trees[id.Tree - 1].Map.Set(leaf);
        }

        return true;
    }

    /// <summary>
    /// Builds the snapshot. Null if chunks are missing or do not belong to one state. Whether <paramref name="digest"/>
    /// is right is checked when the snapshot is restored, because it covers the cluster's configuration too.
    /// </summary>
    public StateSnapshot? Build(SequenceNumber sequence, Digest digest) =>
        _header is { } header && header.Trees.Zip(_trees).All(static pair => pair.First.Root == pair.Second.Map.Root)
            ? new(sequence, digest, header, _trees)
            : null;
}
