namespace OrleansPbft.Core;

/// <summary>
/// Reads pages, verifies each against its id, and keeps recently used ones in memory. Not thread-safe.
/// </summary>
/// <remarks>Nothing that replicas agree on depends on what is cached, or on when a page is written.</remarks>
/// <param name="storage">Has the pages.</param>
/// <param name="maxBytes">
/// About how much memory pages may take: half for saved ones, and half for those that are not saved yet.
/// </param>
internal sealed class PageStore(IPageStorage storage, long maxBytes = PageStore.DefaultBytes)
{
    public const long DefaultBytes = 96 << 20;

    private readonly Dictionary<PageId, LinkedListNode<Page>> _cached = [];
    private readonly LinkedList<Page> _queue = []; // the next one to be evicted first
    private long _cachedBytes;
    private long _damage = -storage.Damage; // what it has found before is the matter of an earlier replica

    public IPageStorage Storage => storage;

    /// <summary>
    /// How much memory unsaved pages may take, before they are saved without waiting for a checkpoint.
    /// </summary>
    public long MaxUnsavedBytes => maxBytes / 2;

    /// <summary>How many pages were written.</summary>
    public long Writes { get; private set; }

    /// <summary>How often a page that should be there was missing or wrong.</summary>
    public long Damage => _damage + storage.Damage;

    /// <summary>
    /// How often that has made <see cref="Load"/> throw. A service may catch the exception, but cannot hide this.
    /// </summary>
    public long FailedLoads { get; private set; }

    /// <exception cref="DamagedPageException">It cannot be read.</exception>
    public Page Load(PageId id)
    {
        if (_cached.TryGetValue(id, out var node))
        {
            node.Value.WasUsed = true;
            return node.Value;
        }

        if (Verify(id) is not { } page)
        {
            FailedLoads++;
            throw new DamagedPageException(id);
        }

        Cache(page);
        return page;
    }

    /// <summary>Copies a state from another storage. If that fails halfway, the pages here count as damaged.</summary>
    /// <exception cref="DamagedPageException">A page cannot be read there.</exception>
    public StateSnapshot Import(StateSnapshot state)
    {
        try
        {
            return state.CopyTo(storage);
        }
        catch (DamagedPageException)
        {
            _damage++;
            FailedLoads++;
            throw;
        }
    }

    /// <summary>Reads a page that should be there, without the cache. Null counts as <see cref="Damage"/>.</summary>
    public Page? Verify(PageId id)
    {
        var page = Find(id);
        _damage += page is null ? 1 : 0;
        return page;
    }

    /// <summary>Reads a page that may be there, without the cache. Null if it is not, or is wrong.</summary>
    public Page? Find(PageId id) => storage.Read(id) is { } bytes ? Page.Read(id, bytes) : null;

    public void Write(Page page)
    {
        storage.Write(page.Id, page.Bytes);
        Writes++;
        Cache(page);
    }

    /// <summary>Makes room in the cache, because a page was replaced.</summary>
    public void Evict(Page page)
    {
        if (page.UnsavedBytes == 0)
            Remove(page.Id);
    }

    /// <summary>Empties the cache, because this machine's memory may be damaged.</summary>
    public void Clear()
    {
        _cached.Clear();
        _queue.Clear();
        _cachedBytes = 0;
    }

    private void Cache(Page page)
    {
        Remove(page.Id);
        _cached.Add(page.Id, _queue.AddLast(page));
        _cachedBytes += page.MemoryBytes;
        while (_cachedBytes > maxBytes - MaxUnsavedBytes)
        {
            var oldest = _queue.First!;
            if (!oldest.Value.WasUsed)
            {
                Remove(oldest.Value.Id);
                continue;
            }

            oldest.Value.WasUsed = false; // a second chance
            _queue.RemoveFirst();
            _queue.AddLast(oldest);
        }
    }

    private void Remove(PageId id)
    {
        if (!_cached.Remove(id, out var node))
            return;
        _queue.Remove(node);
        _cachedBytes -= node.Value.MemoryBytes;
    }
}

/// <summary>A page of the state is missing from this machine's storage, or does not have its digest.</summary>
internal sealed class DamagedPageException(PageId? id = null)
    : Exception($"{(id is null ? "A page" : $"Page {id}")} of the state is missing or damaged on this machine.");
