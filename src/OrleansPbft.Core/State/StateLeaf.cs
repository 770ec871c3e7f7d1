using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Core;

/// <summary>An entry of the Merkle tree over the state: two digests, and the content that they cover.</summary>
/// <remarks>It never changes, so a snapshot can share it with the state that goes on.</remarks>
[Experimental("PBFT901")]
public abstract class StateLeaf
{
    private protected StateLeaf(in Digest key, in Digest value) => (KeyDigest, ValueDigest) = (key, value);

    /// <summary>The digest of the key: the leaf's place in the tree.</summary>
    internal Digest KeyDigest { get; }

    /// <summary>The digest of everything else.</summary>
    internal Digest ValueDigest { get; }

    /// <summary>How many bytes it takes in a chunk.</summary>
    internal abstract int EncodedBytes { get; }

    /// <summary>Writes it as chunks carry it.</summary>
    internal abstract void Write(ref WireWriter writer);

    /// <summary>Returns the same content with digests computed from the bytes as they are now.</summary>
    internal abstract StateLeaf Rehashed();

    /// <summary>
    /// Returns false when the memory that holds it was damaged: its bytes are no longer those that its digests were
    /// taken of.
    /// </summary>
    internal bool IsIntact() =>
        Rehashed() is var actual && actual.KeyDigest == KeyDigest && actual.ValueDigest == ValueDigest;
}
