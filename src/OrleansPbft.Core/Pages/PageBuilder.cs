using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace OrleansPbft.Core;

/// <summary>Collects the entries of one level in order, and makes pages of them. It can then be used again.</summary>
/// <param name="level">The level of the pages.</param>
/// <param name="maxBytes">The most bytes of a page's entries, unless it has too few to be split.</param>
internal sealed class PageBuilder(int level, int maxBytes)
{
    private readonly List<int> _offsets = [0];
    private readonly List<Page?> _children = [];
    private readonly byte[] _reference = new byte[Page.ReferenceBytes];
    private byte[] _bytes = new byte[2 * maxBytes];

    public int MaxBytes => maxBytes;

    public int Length => _children.Count;

    /// <summary>The child that was added last, and the page itself if it is held.</summary>
    public (PageReference Reference, Page? Held) Last =>
        (Page.ReferenceIn(PageEntry.Read(_bytes.AsMemory(_offsets[^2]))), _children[^1]);

    public void Add(PageEntry entry, Page? held = null)
    {
        entry.CopyTo(Reserve(entry.EncodedBytes));
        _offsets.Add(_offsets[^1] + entry.EncodedBytes);
        _children.Add(held);
    }

    /// <summary>Adds the entry that refers to a child.</summary>
    public void Add(Page child)
    {
        BinaryPrimitives.WriteInt64LittleEndian(_reference.AsSpan(Digest.Bytes), child.Count);
        BinaryPrimitives.WriteInt64LittleEndian(_reference.AsSpan(Digest.Bytes + sizeof(long)), child.Size);
        Add(new(child[0].Key, child.Sequence.Value, _reference), child);
    }

    /// <summary>Adds the entries of a page of this level, up to but without <paramref name="to"/>.</summary>
    public void AddRange(Page page, int from, int to)
    {
        var (start, shift) = (page.OffsetAt(from), _offsets[^1] - page.OffsetAt(from));
        var bytes = page.Bytes.AsSpan(start, page.OffsetAt(to) - start);
        bytes.CopyTo(Reserve(bytes.Length));
        for (var i = from; i < to; i++)
        {
            _offsets.Add(page.OffsetAt(i + 1) + shift);
            _children.Add(page.HeldAt(i));
        }
    }

    public void RemoveLast()
    {
        _offsets.RemoveAt(Length);
        _children.RemoveAt(Length - 1);
    }

    /// <summary>Makes pages of all entries, and forgets them. No entries make no page.</summary>
    public List<Page> Build(SequenceNumber sequence)
    {
        List<Page> pages = new(capacity: 1);
        if (Length > 0)
            Split(0, Length, sequence, pages);
        _offsets.RemoveRange(1, Length);
        _children.Clear();
        return pages;
    }

    /// <summary>Halves a run of entries until each part fits. So a large entry gets a leaf of its own.</summary>
    private void Split(int from, int to, SequenceNumber sequence, List<Page> pages)
    {
        var (bytes, least) = (_offsets[to] - _offsets[from], level == 0 ? 1 : 2);
        if (bytes <= maxBytes || to - from < 2 * least)
        {
            pages.Add(Make(from, to, sequence));
            return;
        }

        var middle = _offsets.BinarySearch(_offsets[from] + (bytes / 2));
        middle = Math.Clamp(middle < 0 ? ~middle : middle, from + least, to - least);
        Split(from, middle, sequence, pages);
        Split(middle, to, sequence, pages);
    }

    private Page Make(int from, int to, SequenceNumber sequence)
    {
        var entries = _bytes.AsSpan(_offsets[from].._offsets[to]);
        var bytes = GC.AllocateUninitializedArray<byte>(1 + entries.Length);
        bytes[0] = (byte)level;
        entries.CopyTo(bytes.AsSpan(1));
        var offsets = new int[to - from + 1];
        for (var i = 0; i < offsets.Length; i++)
            offsets[i] = 1 + _offsets[from + i] - _offsets[from];
        return new(
            sequence,
            bytes,
            offsets,
            level == 0 ? null : CollectionsMarshal.AsSpan(_children)[from..to].ToArray()
        );
    }

    private Span<byte> Reserve(int bytes)
    {
        var end = _offsets[^1] + bytes;
        if (end > _bytes.Length)
            Array.Resize(ref _bytes, (int)Math.Clamp(2L * _bytes.Length, end, Array.MaxLength));
        return _bytes.AsSpan(_offsets[^1], bytes);
    }
}
