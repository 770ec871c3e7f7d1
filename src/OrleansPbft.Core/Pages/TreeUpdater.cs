namespace OrleansPbft.Core;

/// <summary>Applies the changes of one batch to a Merkle B+ tree. The old tree stays as it is.</summary>
/// <remarks>
/// How pages are split and merged is part of the protocol, because it decides the root's digest
/// (docs/reference/wire-format.md). It depends only on the old tree and on the changes.
/// </remarks>
/// <param name="pages">Has the saved pages; null if there are none.</param>
/// <param name="leafBytes">The most bytes of a leaf's entries. Pages above may have twice as many.</param>
internal sealed class TreeUpdater(PageStore? pages, int leafBytes)
{
    private readonly List<PageBuilder> _builders = [];
    private SequenceNumber _sequence;

    /// <summary>Returns the new root; null if the tree is empty.</summary>
    /// <param name="root">The old one.</param>
    /// <param name="changes">The changes, in the order of their keys.</param>
    /// <param name="sequence">n of the batch.</param>
    /// <exception cref="DamagedPageException">A page cannot be read.</exception>
    public Page? Apply(Page? root, ReadOnlySpan<Change> changes, SequenceNumber sequence)
    {
        _sequence = sequence;
        try
        {
            var top = Update(root ?? new(sequence, [0], [1], children: null), changes);
            while (top.Count > 1)
            {
                var parents = BuilderOf(top[0].Level + 1);
                top.ForEach(parents.Add);
                top = parents.Build(sequence);
            }

            for (root = top.FirstOrDefault(); root is { IsLeaf: false, Length: 1 }; )
                root = root.ChildAt(0, pages);
            return root;
        }
        catch (DamagedPageException)
        {
            _builders.Clear(); // they are half full
            throw;
        }
    }

    private PageBuilder BuilderOf(int level)
    {
        while (_builders.Count <= level)
            _builders.Add(new(_builders.Count, _builders.Count == 0 ? leafBytes : 2 * leafBytes));
        return _builders[level];
    }

    /// <summary>Returns the pages that take the place of one.</summary>
    private List<Page> Update(Page page, ReadOnlySpan<Change> changes)
    {
        var builder = BuilderOf(page.Level);
        if (page.IsLeaf)
            UpdateEntries(page, changes, builder);
        else
            UpdateChildren(page, changes, builder);
        pages?.Evict(page);
        return builder.Build(_sequence);
    }

    private static void UpdateEntries(Page leaf, ReadOnlySpan<Change> changes, PageBuilder builder)
    {
        var next = 0;
        foreach (ref readonly var change in changes)
        {
            var at = leaf.Search(change.Key);
            builder.AddRange(leaf, next, at < 0 ? ~at : at);
            next = at < 0 ? ~at : at + 1;
            if (!change.IsRemoval)
                builder.Add(change.Entry);
        }

        builder.AddRange(leaf, next, leaf.Length);
    }

    private void UpdateChildren(Page page, ReadOnlySpan<Change> changes, PageBuilder builder)
    {
        var (next, below) = (0, BuilderOf(page.Level - 1));
        var isLastUnderfull = false;
        while (!changes.IsEmpty)
        {
            var (at, count) = (page.Locate(changes[0].Key), 1);
            while (
                count < changes.Length
                && (at + 1 == page.Length || changes[count].Key.SequenceCompareTo(page.KeyAt(at + 1)) < 0)
            )
                count++;
            KeepUpTo(at);
            foreach (var child in Update(page.ChildAt(next++, pages), changes[..count]))
                Add(child);
            changes = changes[count..];
        }

        KeepUpTo(page.Length);

        void KeepUpTo(int end)
        {
            if (next < end && isLastUnderfull && MayFit(page.ReferenceAt(next)))
                Add(page.ChildAt(next++, pages));
            isLastUnderfull &= next == end;
            builder.AddRange(page, next, end);
            next = end;
        }

        // A page that is less than a quarter full is merged with a neighbour, if both fit into one.
        void Add(Page child)
        {
            if ((isLastUnderfull || IsUnderfull(child)) && builder.Length > 0 && MayFit(builder.Last.Reference))
            {
                var left = builder.Last.Held ?? pages!.Load(builder.Last.Reference.Id);
                if (BytesOf(left) + BytesOf(child) <= below.MaxBytes)
                {
                    builder.RemoveLast();
                    below.AddRange(left, 0, left.Length);
                    below.AddRange(child, 0, child.Length);
                    child = below.Build(_sequence).Single();
                }
            }

            builder.Add(child);
            isLastUnderfull = IsUnderfull(child);
        }

        bool IsUnderfull(Page child) => 4 * BytesOf(child) < below.MaxBytes;

        // So that the leaf of a large entry is not read for nothing.
        bool MayFit(PageReference neighbour) => page.Level > 1 || neighbour.Size < leafBytes;

        static int BytesOf(Page child) => child.Bytes.Length - 1;
    }
}
