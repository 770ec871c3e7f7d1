namespace OrleansPbft.Core.Tests;

/// <summary>Keeps pages in memory, counts the reads, and lets a test damage pages.</summary>
internal sealed class TestStorage : IPageStorage
{
    private readonly MemoryPageStorage _pages = new();

    public bool IsBacklogged { get; set; }

    public int Reads { get; set; }

    public IReadOnlyList<PageId> Ids => List(default, int.MaxValue);

    public byte[]? Read(PageId id)
    {
        Reads++;
        return _pages.Read(id);
    }

    public IReadOnlyList<PageId> List(PageId after, int limit) => _pages.List(after, limit);

    public void Write(PageId id, byte[] page) => _pages.Write(id, page);

    public void Delete(PageId id) => _pages.Delete(id);

    /// <summary>Flips a bit of a page's last value. The page is still well formed, and cached copies stay sound.</summary>
    public void Rot(PageId id)
    {
        byte[] page = [.. _pages.Read(id)!];
        page[^1] ^= 1;
        Write(id, page);
    }
}
