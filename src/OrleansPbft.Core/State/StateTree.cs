using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;

namespace OrleansPbft;

/// <summary>A service's whole state: a short header, and entries in the order of their keys.</summary>
/// <remarks>
/// <para>After each batch, the replica moves the changes into a Merkle B+ tree, whose pages are on disk if it is
/// durable. It looks only at what the entries are then, so the order of changes, and changes that were taken back,
/// leave no trace.</para>
/// <para>Any member may read the disk. Let its exceptions pass: the replica discards the result anyway, repairs its
/// state, and executes the operation again. Not thread-safe.</para>
/// </remarks>
[Experimental("PBFT901")]
public sealed class StateTree
{
    /// <summary>The most bytes a header takes.</summary>
    public const int MaxHeaderBytes = 1024;

    private static readonly ImmutableSortedSet<Change> NoChanges = ImmutableSortedSet.Create(Change.ByKey);

    private ImmutableSortedSet<Change>.Builder _changes = NoChanges.ToBuilder(); // only what differs from the pages
    private ImmutableArray<byte> _header = [];
    private PageStore? _pages;
    private Page? _root;
    private Page? _lastLeaf; // that was searched, below this root

    /// <summary>Starts empty.</summary>
    public StateTree() { }

    /// <summary>Opens a saved tree.</summary>
    /// <exception cref="DamagedPageException">Its root cannot be read.</exception>
    internal StateTree(PageStore pages, PageReference root = default, ImmutableArray<byte> header = default)
    {
        (_pages, _root, _header) = (pages, root.IsEmpty ? null : pages.Load(root.Id), header.IsDefault ? [] : header);
        (LongCount, Size) = (root.Count, root.Size);
    }

    /// <summary>
    /// The part of the state that is not in entries, such as counters. At most <see cref="MaxHeaderBytes"/> bytes.
    /// </summary>
    public ReadOnlySpan<byte> Header => _header.AsSpan();

    /// <summary>How many entries there are.</summary>
    /// <exception cref="OverflowException">There are too many. Use <see cref="LongCount"/>.</exception>
    public int Count => checked((int)LongCount);

    /// <summary>How many entries there are.</summary>
    public long LongCount { get; private set; }

    /// <summary>How many bytes count against the quota: keys, values, and 14 for each entry.</summary>
    public long Size { get; private set; }

    /// <summary>
    /// A digest of all entries and the header. It is equal for trees that had equal entries after each batch. The cost
    /// depends on what changed.
    /// </summary>
    public Digest Root
    {
        get
        {
            var root = _changes.Count == 0 ? _root : Apply(new(_pages, ProtocolOptions.DefaultLeafBytes), default);
            Span<byte> bytes = stackalloc byte[Digest.Bytes + MaxHeaderBytes];
            (root?.Id.Digest ?? Digest.Zero).CopyTo(bytes);
            Header.CopyTo(bytes[Digest.Bytes..]);
            return Digest.Of(bytes[..(Digest.Bytes + Header.Length)]);
        }
    }

    /// <summary>All entries, in the order of their keys' bytes. Later changes do not show.</summary>
    public IEnumerable<StateEntry> Entries => From([]).Select(StateEntry.Of);

    internal ImmutableArray<byte> HeaderBytes => _header;

    /// <summary>The root page, without the changes since the last commit.</summary>
    internal PageReference Reference => _root?.Reference ?? default;

    /// <inheritdoc cref="Page.UnsavedBytes"/>
    internal long UnsavedBytes => _root?.UnsavedBytes ?? 0;

    /// <summary>The bytes of all leaves that were visited, cached or not, so it is equal at every replica.</summary>
    internal long BytesVisited { get; set; }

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
        Make(new(new(entry.Key.AsMemory(), entry.Version, entry.Value.AsMemory())));
    }

    /// <summary>Sets an entry without a version; key and value are copied.</summary>
    /// <exception cref="ArgumentException">It is larger than a <see cref="StateEntry"/> may be.</exception>
    public void Set(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => Set(new([.. key], version: 0, [.. value]));

    /// <summary>Removes the entry at <paramref name="key"/>. Returns false if there is none.</summary>
    public bool Remove(ReadOnlySpan<byte> key) => Make(Change.Removal(key.ToArray())) is not null;

    /// <summary>The entry at <paramref name="key"/>, or null.</summary>
    public StateEntry? Find(ReadOnlySpan<byte> key) => Get(key) is { } entry ? StateEntry.Of(entry) : null;

    /// <summary>Returns an independent tree with the same content, without copying any entries.</summary>
    /// <remarks>
    /// Use it within an operation, for example to take changes back. The replica deletes the pages of old forks.
    /// </remarks>
    public StateTree Fork()
    {
        var fork = new StateTree();
        fork.Become(this);
        return fork;
    }

    /// <summary>The entry at a key, without a copy.</summary>
    internal PageEntry? Get(ReadOnlySpan<byte> key) =>
        _changes.Count > 0 && _changes.TryGetValue(Change.Removal(key.ToArray()), out var change)
            ? change.Result
            : FindInPages(key);

    /// <summary>Makes a change, and returns what was at its key before.</summary>
    internal PageEntry? Make(Change change)
    {
        var committed = FindInPages(change.Key);
        var before =
            _changes.TryGetValue(change, out var earlier) && _changes.Remove(change) ? earlier.Result : committed;
        if (change.IsRemoval ? committed is not null : !change.Entry.IsSameAs(committed))
            _changes.Add(change);
        LongCount += (change.IsRemoval ? 0 : 1) - (before is null ? 0 : 1);
        Size += (change.Result?.EncodedBytes ?? 0) - (before?.EncodedBytes ?? 0);
        return before;
    }

    /// <summary>The entries at or after a key, in order. Later changes do not show.</summary>
    internal IEnumerable<PageEntry> From(ReadOnlySpan<byte> key)
    {
        var (start, changes) = (key.ToArray(), _changes.ToImmutable());
        var first = changes.IndexOf(Change.Removal(start));
        return Merge(_root is null ? [] : Scan(_root, start), changes, first < 0 ? ~first : first);
    }

    /// <summary>True if another tree has the same header and entries. This one must be committed.</summary>
    internal bool HasContentOf(StateTree other) =>
        Header.SequenceEqual(other.Header) && Rebase(other)._changes.Count == 0;

    /// <summary>Returns the tree that follows this committed one, with the content of another.</summary>
    /// <param name="working">The service's tree. It becomes a fork of the result.</param>
    /// <exception cref="DamagedPageException">A page cannot be read.</exception>
    internal StateTree Commit(StateTree working, TreeUpdater updater, SequenceNumber sequence)
    {
        if (working._root == _root && working._changes.Count == 0 && Header.SequenceEqual(working.Header))
            return this;
        var next = Rebase(working);
        if (next._changes.Count > 0)
            next._root = next.Apply(updater, sequence);
        next._changes.Clear();
        next._lastLeaf = null;
        working.Become(next);
        return next;
    }

    /// <summary>Writes the pages that are only in memory.</summary>
    internal void Save() => _root?.Save(_pages!);

    /// <inheritdoc cref="Page.SaveLeaves"/>
    internal void SaveLeaves() => _root?.SaveLeaves(_pages!);

    /// <summary>The entries that are missing or different in another saved tree. It skips shared pages.</summary>
    internal IEnumerable<PageEntry> Except(StateTree other) => _root is null ? [] : Except(_root, other);

    private static IEnumerable<PageEntry> Merge(
        IEnumerable<PageEntry> committed,
        ImmutableSortedSet<Change> changes,
        int next
    )
    {
        using var entries = committed.GetEnumerator();
        for (var hasEntry = entries.MoveNext(); hasEntry || next < changes.Count; )
        {
            var order =
                !hasEntry ? 1
                : next == changes.Count ? -1
                : entries.Current.Key.Span.SequenceCompareTo(changes[next].Key);
            if ((order < 0 ? entries.Current : changes[next++].Result) is { } entry)
                yield return entry;
            if (order <= 0)
                hasEntry = entries.MoveNext();
        }
    }

    private Page? Apply(TreeUpdater updater, SequenceNumber sequence) => updater.Apply(_root, [.. _changes], sequence);

    private void Become(StateTree other)
    {
        (_root, _pages, _header, _changes) = (
            other._root,
            other._pages,
            other._header,
            other._changes.ToImmutable().ToBuilder()
        );
        (LongCount, Size, _lastLeaf) = (other.LongCount, other.Size, null);
    }

    /// <summary>Returns a tree with the pages of this committed one, and the content of another.</summary>
    private StateTree Rebase(StateTree other)
    {
        var result = (other._root == _root ? other : this).Fork();
        (result._pages, result._header) = (_pages, other._header);
        if (other._root == _root)
            return result;
        // The service has filled a new tree.
        foreach (var entry in From([]).Where(one => other.Get(one.Key.Span) is null))
            result.Make(Change.Removal(entry.Key));
        foreach (var entry in other.From([]))
            result.Make(new(entry));
        return result;
    }

    private PageEntry? FindInPages(ReadOnlySpan<byte> key)
    {
        // A write often follows a read of its key.
        var isAtLast =
            _lastLeaf is { } last
            && last.KeyAt(0).SequenceCompareTo(key) <= 0
            && key.SequenceCompareTo(last.KeyAt(last.Length - 1)) <= 0;
        var page = isAtLast ? _lastLeaf : _root;
        while (page is { IsLeaf: false })
            page = page.ChildAt(page.Locate(key), _pages);
        _lastLeaf = page;
        BytesVisited += page?.Size ?? 0;
        return page?.Search(key) is >= 0 and var at ? page[at] : null;
    }

    private IEnumerable<PageEntry> Scan(Page root, byte[] start)
    {
        Stack<(Page Page, int Next)> path = [];
        for (var page = root; ; )
        {
            for (; !page.IsLeaf; page = page.ChildAt(path.Peek().Next - 1, _pages))
                path.Push((page, page.Locate(start) + 1));
            BytesVisited += page.Size;
            var first = page.Search(start);
            for (var i = first < 0 ? ~first : first; i < page.Length; i++)
                yield return page[i];
            while (path.TryPeek(out var top) && top.Next == top.Page.Length)
                path.Pop();
            if (!path.TryPop(out var parent))
                yield break;
            path.Push((parent.Page, parent.Next + 1));
            page = parent.Page.ChildAt(parent.Next, _pages);
        }
    }

    private IEnumerable<PageEntry> Except(Page page, StateTree other) =>
        Enumerable
            .Range(0, page.Length)
            .SelectMany(i =>
                page.IsLeaf ? (page[i].IsSameAs(other.Get(page.KeyAt(i))) ? [] : [page[i]])
                : other.HasPage(page.ReferenceAt(i).Id, page.KeyAt(i)) ? []
                : Except(page.ChildAt(i, _pages), other)
            );

    private bool HasPage(PageId id, ReadOnlySpan<byte> firstKey)
    {
        for (var page = _root; page is { IsLeaf: false }; page = page.ChildAt(page.Locate(firstKey), _pages))
        {
            if (page.ReferenceAt(page.Locate(firstKey)).Id == id)
                return true;
        }

        return false;
    }
}
