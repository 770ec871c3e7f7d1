using System.Collections.Concurrent;

namespace OrleansPbft.Core;

/// <summary>Where the host keeps a replica's pages. The core trusts nothing that it reads here.</summary>
/// <remarks>
/// Any thread may read, and one at a time may do the rest. A running replica's writes only fill a buffer. The host
/// empties it between two steps, and makes it durable when it saves a checkpoint.
/// </remarks>
internal interface IPageStorage
{
    /// <summary>True while the buffer is full. The replica then executes nothing.</summary>
    bool IsBacklogged => false;

    /// <summary>How often the storage has found by itself that it is damaged, whoever was reading it.</summary>
    long Damage => 0;

    /// <summary>Reads a page, which the caller must not change. Null if it is missing or cannot be read.</summary>
    byte[]? Read(PageId id);

    /// <summary>
    /// Lists the next ids in ascending order; none at the end. It may leave out pages that are still buffered.
    /// </summary>
    IReadOnlyList<PageId> List(PageId after, int limit);

    /// <summary>Keeps a page. The array never changes.</summary>
    void Write(PageId id, byte[] page);

    void Delete(PageId id);
}

/// <summary>Keeps the pages of a replica that has no disk.</summary>
internal sealed class MemoryPageStorage : IPageStorage
{
    private static readonly PageId Last = new(new(long.MaxValue), default);

    private readonly ConcurrentDictionary<PageId, byte[]> _pages = [];
    private readonly SortedSet<PageId> _ids = [];

    public byte[]? Read(PageId id) => _pages.GetValueOrDefault(id);

    public IReadOnlyList<PageId> List(PageId after, int limit) =>
        [.. _ids.GetViewBetween(after, Last).Where(id => id != after).Take(limit)];

    public void Write(PageId id, byte[] page)
    {
        _pages[id] = page;
        _ids.Add(id);
    }

    public void Delete(PageId id)
    {
        _pages.TryRemove(id, out _);
        _ids.Remove(id);
    }
}
