using System.Buffers.Binary;

namespace OrleansPbft.Core;

/// <summary>A node of a Merkle B+ tree. Its content never changes: an update makes new pages along its path.</summary>
/// <remarks>
/// Encoded: level (u8) ‖ entries in the order of their keys. These bytes are hashed, stored, sent and backed up. Level
/// 0 is a leaf. Above it, each entry refers to a child: its key is the child's first key, its version is the child's
/// sequence number, and its value is digest ‖ count (i64) ‖ size (i64). Until a page is saved, it holds its unsaved
/// children.
/// </remarks>
internal sealed class Page
{
    /// <summary>The length of the value that refers to a child.</summary>
    public const int ReferenceBytes = Digest.Bytes + (2 * sizeof(long));

    private const int MaxLevel = 63;
    private const int ObjectBytes = 300; // with its arrays' heads, and its place in the cache

    private readonly byte[] _bytes;
    private readonly int[] _offsets; // of each entry, and of the end
    private Page?[]? _children; // their digests are filled into the bytes when this page is hashed
    private Digest? _digest;

    /// <summary>Makes a page that is not saved yet. It takes over the arrays.</summary>
    public Page(SequenceNumber sequence, byte[] bytes, int[] offsets, Page?[]? children)
    {
        (Sequence, _bytes, _offsets, _children) = (sequence, bytes, offsets, children);
        UnsavedBytes = MemoryBytes;
        if (IsLeaf)
            (Count, Size) = (Length, bytes.Length - 1);
        for (var i = 0; i < Length && !IsLeaf; i++)
        {
            var totals = bytes.AsSpan(offsets[i + 1] - (2 * sizeof(long)));
            Count += BinaryPrimitives.ReadInt64LittleEndian(totals);
            Size += BinaryPrimitives.ReadInt64LittleEndian(totals[sizeof(long)..]);
            UnsavedBytes += children?[i]?.UnsavedBytes ?? 0;
        }
    }

    /// <summary>The batch that made it.</summary>
    public SequenceNumber Sequence { get; }

    public int Level => _bytes[0];

    public bool IsLeaf => Level == 0;

    /// <summary>How many entries or children it has itself.</summary>
    public int Length => _offsets.Length - 1;

    /// <inheritdoc cref="PageReference.Count"/>
    public long Count { get; }

    /// <inheritdoc cref="PageReference.Size"/>
    public long Size { get; }

    /// <summary>The encoding. Ask for <see cref="Id"/> first, if the page is not saved.</summary>
    public byte[] Bytes => _bytes;

    /// <summary>About how much memory it takes.</summary>
    public int MemoryBytes => ObjectBytes + _bytes.Length + (_offsets.Length * sizeof(int));

    /// <summary>About how much memory it and the unsaved pages below it take; 0 once it is saved.</summary>
    public long UnsavedBytes { get; private set; }

    /// <summary>For the cache: true if it was used since the cache last looked.</summary>
    public bool WasUsed { get; set; }

    /// <summary>Its address. The first call hashes it, and what is new below it.</summary>
    public PageId Id => new(Sequence, _digest ??= ComputeDigest());

    public PageReference Reference => new(Id, Count, Size);

    public PageEntry this[int index] => PageEntry.Read(_bytes.AsMemory(_offsets[index]));

    /// <summary>The children of a saved page; none for a leaf.</summary>
    public IEnumerable<PageReference> References => Enumerable.Range(0, IsLeaf ? 0 : Length).Select(ReferenceAt);

    /// <summary>
    /// Reads a page from a disk or a peer, and takes over the array. Null if it is not the page with this id.
    /// </summary>
    public static Page? Read(PageId id, byte[] bytes)
    {
        if (bytes is not [<= MaxLevel, _, ..] || Digest.Of(bytes) != id.Digest)
            return null;
        List<int> offsets = [1];
        for (var at = 1; at < bytes.Length; offsets.Add(at))
        {
            if (bytes.Length - at < PageEntry.HeadBytes)
                return null;
            var (key, value) = PageEntry.LengthsOf(bytes.AsSpan(at));
            var end = (long)at + PageEntry.HeadBytes + key + value;
            if (end > bytes.Length || (bytes[0] > 0 && value != ReferenceBytes))
                return null;
            at = (int)end;
        }

        return new(id.Sequence, bytes, [.. offsets], children: null) { _digest = id.Digest, UnsavedBytes = 0 };
    }

    /// <summary>
    /// Reads all pages of a tree, each before its children. It keeps only the references along the path.
    /// </summary>
    public static IEnumerable<Page> ReadTree(PageReference root, Func<PageId, Page> read)
    {
        for (Stack<PageReference> rest = new(root.IsEmpty ? [] : [root]); rest.TryPop(out var next); )
        {
            var page = read(next.Id);
            foreach (var child in page.References.Reverse())
                rest.Push(child);
            yield return page;
        }
    }

    public ReadOnlySpan<byte> KeyAt(int index) =>
        _bytes.AsSpan(_offsets[index] + PageEntry.HeadBytes, PageEntry.LengthsOf(_bytes.AsSpan(_offsets[index])).Key);

    /// <summary>
    /// Where an entry begins in <see cref="Bytes"/>. With <see cref="Length"/>, where the last one ends.
    /// </summary>
    public int OffsetAt(int index) => _offsets[index];

    /// <summary>
    /// The child that is still in memory because this page is not saved; null if it has to be loaded.
    /// </summary>
    public Page? HeldAt(int index) => _children?[index];

    /// <summary>Describes a child. The digest of one that is held is right only after <see cref="Id"/>.</summary>
    public PageReference ReferenceAt(int index) => ReferenceIn(this[index]);

    public static PageReference ReferenceIn(PageEntry entry)
    {
        var value = entry.Value.Span;
        return new(
            new(new(entry.Version), new(value[..Digest.Bytes])),
            BinaryPrimitives.ReadInt64LittleEndian(value[Digest.Bytes..]),
            BinaryPrimitives.ReadInt64LittleEndian(value[(Digest.Bytes + sizeof(long))..])
        );
    }

    /// <exception cref="DamagedPageException">It cannot be read.</exception>
    public Page ChildAt(int index, PageStore? pages) => HeldAt(index) ?? pages!.Load(ReferenceAt(index).Id);

    /// <summary>The index of a key, or the complement of the index where it belongs.</summary>
    public int Search(ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, Length - 1);
        while (low <= high)
        {
            var middle = (low + high) / 2;
            var order = KeyAt(middle).SequenceCompareTo(key);
            if (order == 0)
                return middle;
            (low, high) = order < 0 ? (middle + 1, high) : (low, middle - 1);
        }

        return ~low;
    }

    /// <summary>The index of the child in which a key is, or belongs.</summary>
    public int Locate(ReadOnlySpan<byte> key) => Search(key) is var at && at >= 0 ? at : Math.Max(0, ~at - 1);

    /// <summary>Writes what is not saved, children first, and lets go of them.</summary>
    public void Save(PageStore pages)
    {
        if (UnsavedBytes == 0)
            return;
        foreach (var child in _children ?? [])
            child?.Save(pages);
        pages.Write(this);
        (_children, UnsavedBytes) = (null, 0);
    }

    /// <summary>Writes only the leaves below it. The pages above them would change again soon.</summary>
    public void SaveLeaves(PageStore pages)
    {
        if (_children is null)
            return;
        UnsavedBytes = MemoryBytes;
        for (var i = 0; i < _children.Length; i++)
        {
            if (_children[i] is not { } child)
                continue;
            if (child.IsLeaf)
            {
                child.Save(pages);
                FillDigest(i);
                _children[i] = null;
            }

            child.SaveLeaves(pages);
            UnsavedBytes += child.UnsavedBytes;
        }
    }

    private void FillDigest(int index) =>
        _children![index]?.Id.Digest.CopyTo(_bytes.AsSpan(_offsets[index + 1] - ReferenceBytes));

    private Digest ComputeDigest()
    {
        for (var i = 0; i < _children?.Length; i++)
            FillDigest(i);
        return Digest.Of(_bytes);
    }
}
