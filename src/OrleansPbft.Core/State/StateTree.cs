using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Core;

/// <summary>
/// A service's whole state as the core understands it: a short header, and entries in an incremental Merkle tree.
/// </summary>
/// <remarks>
/// A service keeps one and updates it when asked for it. Forks share what they have in common, so a snapshot costs only
/// what changes after it. Trees with equal content have equal roots, whatever the order of changes. Not thread-safe.
/// </remarks>
[Experimental("PBFT901")]
public sealed class StateTree
{
    /// <summary>The most bytes a header takes.</summary>
    public const int MaxHeaderBytes = 1024;

    private ImmutableArray<byte> _header;

    /// <summary>Starts empty.</summary>
    public StateTree()
        : this([], new()) { }

    private StateTree(ImmutableArray<byte> header, MerkleMap map) => (_header, Map) = (header, map);

    /// <summary>
    /// The part of the state that is not in entries, such as counters. At most <see cref="MaxHeaderBytes"/> bytes.
    /// </summary>
    public ReadOnlySpan<byte> Header => _header.AsSpan();

    /// <summary>How many entries there are.</summary>
    public int Count => Map.Count;

    /// <summary>
    /// The root over all entries and the header. The cost depends on what changed since the last time.
    /// </summary>
    public Digest Root
    {
        get
        {
            Span<byte> bytes = stackalloc byte[Digest.Bytes + MaxHeaderBytes];
            Map.Root.CopyTo(bytes);
            Header.CopyTo(bytes[Digest.Bytes..]);
            return Digest.Of(bytes[..(Digest.Bytes + Header.Length)]);
        }
    }

    /// <summary>All entries, in the order of their keys' digests.</summary>
    public IEnumerable<StateEntry> Entries => Map.LeavesAt(0, default).OfType<StateEntry>();

    internal MerkleMap Map { get; }

    internal ImmutableArray<byte> HeaderBytes => _header;

    /// <summary>Sets the header; the bytes are copied.</summary>
    /// <exception cref="ArgumentException">It has more than <see cref="MaxHeaderBytes"/> bytes.</exception>
    public void SetHeader(ReadOnlySpan<byte> header)
    {
        if (header.Length > MaxHeaderBytes)
            throw new ArgumentException(
                $"A header of {header.Length} bytes is too large; {MaxHeaderBytes} is the most.",
                nameof(header)
            );
        if (!header.SequenceEqual(Header))
            _header = [.. header];
    }

    /// <summary>Sets the entry at its key.</summary>
    public void Set(StateEntry entry)
    {
        ArgumentNullException.ThrowIfNull(entry);
        Map.Set(entry);
    }

    /// <summary>Sets an entry without a version; key and value are copied.</summary>
    /// <exception cref="ArgumentException">It is larger than <see cref="StateEntry.MaxBytes"/>.</exception>
    public void Set(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) =>
        Map.Set(new StateEntry([.. key], version: 0, [.. value]));

    /// <summary>Removes the entry at <paramref name="key"/>. Returns false if there is none.</summary>
    public bool Remove(ReadOnlySpan<byte> key) => Map.Remove(Digest.Of(key));

    /// <summary>Does the same for a caller that knows the digest of the key.</summary>
    internal bool Remove(Digest keyDigest) => Map.Remove(keyDigest);

    /// <summary>The entry at <paramref name="key"/>, or null.</summary>
    public StateEntry? Find(ReadOnlySpan<byte> key) => Map.Find(Digest.Of(key)) as StateEntry;

    /// <summary>Makes a tree without entries.</summary>
    internal static StateTree WithHeader(ImmutableArray<byte> header) => new(header, new());

    /// <summary>Returns a tree with the same content. Later changes to one do not affect the other.</summary>
    public StateTree Fork() => new(_header, Map.Fork());

    /// <summary>
    /// Returns a tree with the same content, digested from the bytes as they are now. Costs the whole state.
    /// </summary>
    internal StateTree Rehashed()
    {
        var map = new MerkleMap();
        foreach (var leaf in Map.LeavesAt(0, default))
            map.Set(leaf.IsIntact() ? leaf : leaf.Rehashed());
        return new(_header, map);
    }
}
