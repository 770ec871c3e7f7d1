using System.Text;

namespace OrleansPbft.Core;

/// <summary>The state at one checkpoint: its header, and where its pages are. Any thread may read it.</summary>
/// <remarks><see cref="PageCollector"/> keeps the pages while the state is needed or leased.</remarks>
internal sealed record StateSnapshot(SequenceNumber Sequence, Digest Digest, StateHeader Header, IPageStorage Storage)
{
    private const int MaxNamed = 3;
    private const int MaxNameBytes = 100;
    private const int ReaderCacheBytes = 8 << 20;

    /// <summary>The roots of the trees that have entries.</summary>
    public IEnumerable<PageReference> Roots => Header.Roots;

    /// <summary>How many bytes all entries take, with those of the sessions.</summary>
    public long Bytes => Roots.Sum(static root => root.Size);

    /// <summary>The most bytes of a page: a leaf with the largest entry or result.</summary>
    public static int MaxChunkBytes(ProtocolOptions options) =>
        1 + PageEntry.HeadBytes + Math.Max(StateEntry.MaxBytes, Session.EntryOverheadBytes + options.MaxResultBytes);

    /// <summary>Opens the trees, in the order of the header. Changes to them do not show here.</summary>
    /// <param name="pages">Reads <see cref="Storage"/>; null for a small cache of their own.</param>
    /// <exception cref="DamagedPageException">A root cannot be read.</exception>
    public StateTree[] OpenTrees(PageStore? pages = null)
    {
        pages ??= new(Storage, ReaderCacheBytes);
        return [.. Header.Trees.Select(tree => new StateTree(pages, tree.Root, tree.Header))];
    }

    /// <summary>Reads and verifies everything: the header, and then each page before its children.</summary>
    /// <exception cref="DamagedPageException">A page cannot be read.</exception>
    public IEnumerable<Chunk> ReadAll()
    {
        yield return new(PageId.Header, Header.Encode());
        foreach (var page in ReadPages())
            yield return new(page.Id, page.Bytes);
    }

    /// <summary>Reads and verifies all pages.</summary>
    /// <exception cref="DamagedPageException">A page cannot be read.</exception>
    public void Verify() => _ = ReadPages().Count();

    /// <summary>Copies all pages to a storage, unless it is their own, and returns the state there.</summary>
    /// <exception cref="DamagedPageException">A page cannot be read.</exception>
    public StateSnapshot CopyTo(IPageStorage other)
    {
        if (other == Storage)
            return this;
        foreach (var page in ReadPages())
            other.Write(page.Id, page.Bytes);
        return this with { Storage = other };
    }

    /// <summary>Names the first entries of the services that are different in another state, for people.</summary>
    public string NameDifferences(StateSnapshot other)
    {
        try
        {
            string[] keys =
            [
                .. OpenTrees()
                    .Zip(other.OpenTrees(), static (mine, theirs) => mine.Except(theirs).Concat(theirs.Except(mine)))
                    .Skip(1)
                    .SelectMany(static entries => entries)
                    .Select(static one =>
                        Encoding.UTF8.GetString(one.Key.Span[..Math.Min(MaxNameBytes, one.Key.Length)])
                    )
                    .Distinct()
                    .Take(MaxNamed + 1),
            ];
            return string.Join(", ", keys.Take(MaxNamed)) + (keys.Length > MaxNamed ? " and others" : "");
        }
        catch (DamagedPageException)
        {
            return "pages that are damaged";
        }
    }

    public override string ToString() => $"the state at {Sequence}";

    private IEnumerable<Page> ReadPages()
    {
        var pages = new PageStore(Storage);
        return Roots.SelectMany(root =>
            Page.ReadTree(root, id => pages.Find(id) ?? throw new DamagedPageException(id))
        );
    }
}
