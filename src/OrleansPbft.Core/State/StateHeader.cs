using System.Collections.Immutable;
using System.Text;
using System.Text.Unicode;

namespace OrleansPbft.Core;

/// <summary>
/// What the state's digest covers besides configuration and sequence number: the agreed time, and each tree with its
/// name (ADR 0027).
/// </summary>
/// <remarks>
/// The first tree holds the sessions and has no name. The others belong to the services and have their names. Encoded:
/// time (i64) ‖ count (u8) ‖ count × (length (u8) ‖ name ‖ id of the root page ‖ entries (i64) ‖ size (i64) ‖ length
/// (u16) ‖ header). This is the first chunk of every transfer.
/// </remarks>
internal readonly record struct StateHeader(Instant Timestamp, ImmutableArray<StateHeader.Tree> Trees)
{
    /// <summary>The most trees that a state has, and the most bytes of a service's name.</summary>
    public const int MaxTrees = 64,
        MaxNameBytes = 64;

    private const long MaxTreeSize = long.MaxValue / MaxTrees; // so that the sizes of all trees can be added
    private const int MinTreeBytes = sizeof(byte) + PageId.EncodedBytes + (2 * sizeof(long)) + sizeof(ushort);

    /// <summary>What the header says of one tree.</summary>
    internal readonly record struct Tree(string Name, PageReference Root, ImmutableArray<byte> Header)
    {
        /// <summary>Describes a committed tree.</summary>
        public static Tree Of(string name, StateTree tree) => new(name, tree.Reference, tree.HeaderBytes);
    }

    /// <summary>The roots of the trees that have entries.</summary>
    public IEnumerable<PageReference> Roots =>
        Trees.Select(static tree => tree.Root).Where(static root => !root.IsEmpty);

    private static ReadOnlySpan<byte> Domain => "OrleansPbft/2 state\0"u8;

    /// <summary>Computes the digest of the state, which a CHECKPOINT carries.</summary>
    public Digest ComputeDigest(in Digest configuration, SequenceNumber sequence)
    {
        var bytes = new byte[Domain.Length + Digest.Bytes + sizeof(long) + EncodedBytes];
        var writer = new WireWriter(bytes);
        writer.WriteBytes(Domain);
        writer.WriteDigest(configuration);
        writer.WriteInt64(sequence.Value);
        Write(ref writer);
        return Digest.Of(bytes);
    }

    public byte[] Encode()
    {
        var bytes = new byte[EncodedBytes];
        var writer = new WireWriter(bytes);
        Write(ref writer);
        return bytes;
    }

    /// <summary>Reads what <see cref="Encode"/> writes; false when the bytes are not canonical.</summary>
    public static bool TryRead(ReadOnlyMemory<byte> bytes, out StateHeader header)
    {
        header = default;
        var reader = new WireReader(bytes);
        if (
            !reader.TryReadInt64(out var timestamp)
            || timestamp < 0
            || !reader.TryReadByte(out var count)
            || count is 0 or > MaxTrees
        )
            return false;
        var trees = ImmutableArray.CreateBuilder<Tree>(count);
        for (var i = 0; i < count; i++)
        {
            if (
                !reader.TryReadByte(out var nameBytes)
                || nameBytes > MaxNameBytes
                || !reader.TryReadBytes(nameBytes, out var name)
                || !Utf8.IsValid(name.Span)
            )
                return false;
            if (
                !PageId.TryRead(ref reader, out var root)
                || !reader.TryReadNumber(0, out var entries)
                || !reader.TryReadNumber(0, out var size)
                || size > MaxTreeSize
                || !reader.TryReadUInt16(out var length)
                || length > StateTree.MaxHeaderBytes
            )
                return false;
            if (!reader.TryReadBytes(length, out var own))
                return false;
            trees.Add(new(Encoding.UTF8.GetString(name.Span), new(root, entries, size), [.. own.Span]));
        }

        if (reader.Remaining != 0)
            return false;
        header = new(new(timestamp), trees.MoveToImmutable());
        return true;
    }

    /// <summary>Returns true when <paramref name="other"/> has trees of the same names, whatever is in them.</summary>
    public bool HasTreesOf(in StateHeader other) =>
        Trees.Select(static tree => tree.Name).SequenceEqual(other.Trees.Select(static tree => tree.Name));

    public int EncodedBytes =>
        sizeof(long)
        + sizeof(byte)
        + Trees.Sum(static tree => MinTreeBytes + Encoding.UTF8.GetByteCount(tree.Name) + tree.Header.Length);

    private void Write(ref WireWriter writer)
    {
        writer.WriteInt64(Timestamp.Microseconds);
        writer.WriteByte((byte)Trees.Length);
        foreach (var tree in Trees)
        {
            var name = Encoding.UTF8.GetBytes(tree.Name);
            writer.WriteByte((byte)name.Length);
            writer.WriteBytes(name);
            tree.Root.Id.Write(ref writer);
            writer.WriteInt64(tree.Root.Count);
            writer.WriteInt64(tree.Root.Size);
            writer.WriteUInt16((ushort)tree.Header.Length);
            writer.WriteBytes(tree.Header.AsSpan());
        }
    }
}
