using System.Buffers;

namespace OrleansPbft.Security;

/// <summary>
/// Computes the hashes that are signed. Each kind of hash has its own domain-separation prefix, so that no kind can be
/// passed off as another, such as a Merkle node as a leaf (docs/reference/wire-format.md).
/// </summary>
internal static class SigningHash
{
    private const int MaxStackBytes = 1024;

    private static ReadOnlySpan<byte> SignatureTag => "OrleansPbft/1 signature\0"u8;

    private static ReadOnlySpan<byte> LeafTag => "OrleansPbft/1 leaf\0"u8;

    private static ReadOnlySpan<byte> NodeTag => "OrleansPbft/1 node\0"u8;

    private static ReadOnlySpan<byte> BatchTag => "OrleansPbft/1 batch signature\0"u8;

    private static ReadOnlySpan<byte> PositionTag => "OrleansPbft/1 journal position\0"u8;

    /// <summary>The hash that a plain signature signs: it covers the header and body of one envelope.</summary>
    public static Digest OfEnvelope(ReadOnlySpan<byte> signed) => OfTagged(SignatureTag, signed);

    /// <summary>
    /// The leaf for the signed part of one envelope under a batch signature. A batch signature authenticates many
    /// envelopes by signing the root of their Merkle tree.
    /// </summary>
    public static Digest OfLeaf(ReadOnlySpan<byte> signed) => OfTagged(LeafTag, signed);

    /// <summary>The hash of an inner node of the Merkle tree, from its two children.</summary>
    public static Digest OfNode(in Digest left, in Digest right)
    {
        Span<byte> input = stackalloc byte[NodeTag.Length + (2 * Digest.Bytes)];
        NodeTag.CopyTo(input);
        left.CopyTo(input[NodeTag.Length..]);
        right.CopyTo(input[(NodeTag.Length + Digest.Bytes)..]);
        return Digest.Of(input);
    }

    /// <summary>The hash that a batch signature signs: the root, with the sender and the number of envelopes.</summary>
    public static Digest OfBatch(ClusterId cluster, ReplicaId sender, int leafCount, in Digest root)
    {
        Span<byte> input =
            stackalloc byte[BatchTag.Length + ClusterId.Bytes + sizeof(byte) + sizeof(ushort) + Digest.Bytes];
        BatchTag.CopyTo(input);
        var writer = new WireWriter(input[BatchTag.Length..]);
        writer.WriteIdentifier(cluster.Value);
        writer.WriteByte((byte)sender.Index);
        writer.WriteUInt16((ushort)leafCount);
        writer.WriteDigest(root);
        return Digest.Of(input);
    }

    /// <summary>The hash with which a replica signs a position of its journal in one epoch.</summary>
    public static Digest OfPosition(ClusterId epoch, ReplicaId replica, in JournalPosition position)
    {
        Span<byte> input = stackalloc byte[ClusterId.Bytes + sizeof(byte) + JournalPosition.Bytes];
        var writer = new WireWriter(input);
        writer.WriteIdentifier(epoch.Value);
        writer.WriteByte((byte)replica.Index);
        position.Write(ref writer);
        return OfTagged(PositionTag, input);
    }

    private static Digest OfTagged(ReadOnlySpan<byte> tag, ReadOnlySpan<byte> signed)
    {
        // Copy both parts into one buffer for Digest.Of, which reuses its thread's hasher. Creating a hasher for each
        // call would be costly for an input as short as a vote.
        var length = tag.Length + signed.Length;
        var rented = length > MaxStackBytes ? ArrayPool<byte>.Shared.Rent(length) : null;
        var input = (rented ?? stackalloc byte[MaxStackBytes])[..length];
        tag.CopyTo(input);
        signed.CopyTo(input[tag.Length..]);
        var hash = Digest.Of(input);
        if (rented is not null)
            ArrayPool<byte>.Shared.Return(rented);
        return hash;
    }
}
