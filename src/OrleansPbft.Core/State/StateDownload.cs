namespace OrleansPbft.Core;

/// <summary>Makes sure that the storage has every page of one state. The donors need not be trusted.</summary>
/// <remarks>
/// It walks the trees from the header down, and wants the pages that are missing or damaged. Each is verified against
/// the id that its parent names, up to the checkpoint's own digest, and is stored at once. So what was fetched also
/// serves a later target, or this replica after a restart. Not thread-safe.
/// </remarks>
internal sealed class StateDownload
{
    /// <summary>The walk waits while so many pages are wanted. That bounds the memory.</summary>
    private const int MaxWanted = 4096;

    private readonly ReplicatedState _local;
    private readonly Stack<PageReference> _unvisited = [];
    private readonly Dictionary<PageId, bool> _wants = []; // true for those that are outstanding
    private readonly Stack<PageId> _ready = []; // may still name pages that have arrived

    /// <summary>Begins with the header.</summary>
    /// <param name="local">The replica's own state. It may go on, and is not changed.</param>
    /// <param name="completeUpTo">
    /// An earlier checkpoint whose pages are all there. Pages that have not changed since are not even read. Null to
    /// verify every page.
    /// </param>
    public StateDownload(CheckpointId target, ReplicatedState local, SequenceNumber? completeUpTo = null)
    {
        (Sequence, Digest, _local, CompleteUpTo) = (target.Sequence, target.Digest, local, completeUpTo);
        Want(PageId.Header);
    }

    public SequenceNumber Sequence { get; }

    public Digest Digest { get; }

    /// <summary>The earlier checkpoint that it builds on; null for none.</summary>
    public SequenceNumber? CompleteUpTo { get; }

    /// <summary>The target, once its header has come. Its pages are there when <see cref="IsComplete"/>.</summary>
    public StateSnapshot? Target { get; private set; }

    public bool IsComplete => _wants.Count == 0 && _unvisited.Count == 0;

    /// <summary>True if <see cref="Walk"/> has something to do.</summary>
    public bool CanWalk => _unvisited.Count > 0 && _wants.Count < MaxWanted;

    public long ChunksTaken { get; private set; }

    public long BytesTaken { get; private set; }

    /// <summary>How many of the target's <see cref="StateSnapshot.Bytes"/> are known to be there.</summary>
    public long BytesPresent { get; private set; }

    /// <summary>Looks for the next pages in the storage. Returns how many it has tried to read.</summary>
    public int Walk(int maxPages)
    {
        var read = 0;
        while (read < maxPages && CanWalk)
        {
            var next = _unvisited.Pop();
            if (next.Id.Sequence <= CompleteUpTo)
            {
                BytesPresent += next.Size;
                continue;
            }

            read++;
            if (_local.Pages.Find(next.Id) is { } page)
                Visit(page);
            else
                Want(next.Id);
        }

        return read;
    }

    /// <summary>Gets the next chunk to request. False if all that are known to be missing are outstanding.</summary>
    public bool TryNextWanted(out PageId id)
    {
        while (_ready.TryPop(out id))
        {
            if (_wants.TryGetValue(id, out var isOutstanding) && !isOutstanding)
                return _wants[id] = true;
        }

        return false;
    }

    /// <summary>Returns true when a chunk is missing, whether it is outstanding or not.</summary>
    public bool Wants(PageId id) => _wants.ContainsKey(id);

    /// <summary>Lets another donor be asked for a chunk. A late answer is still accepted.</summary>
    public void Release(PageId id)
    {
        if (!_wants.GetValueOrDefault(id))
            return;
        _wants[id] = false;
        _ready.Push(id);
    }

    /// <summary>Verifies and stores a chunk. Never throws. A bad chunk changes nothing.</summary>
    public ChunkOutcome Offer(PageId id, ReadOnlyMemory<byte> bytes)
    {
        if (!Wants(id))
            return ChunkOutcome.NotWanted;
        if (!(id.IsHeader ? TryTakeHeader(bytes) : TryTakePage(id, bytes)))
        {
            Release(id);
            return ChunkOutcome.Bad;
        }

        _wants.Remove(id);
        ChunksTaken++;
        BytesTaken += bytes.Length;
        return ChunkOutcome.Accepted;
    }

    /// <summary>Takes the header from the replica's own copy of the target.</summary>
    public void Begin(StateHeader header)
    {
        Target = new(Sequence, Digest, header, _local.Pages.Storage);
        _wants.Remove(PageId.Header);
        foreach (var root in header.Roots)
            _unvisited.Push(root);
    }

    private bool TryTakeHeader(ReadOnlyMemory<byte> bytes)
    {
        if (
            !StateHeader.TryRead(bytes, out var header)
            || header.ComputeDigest(_local.Configuration, Sequence) != Digest
        )
            return false;
        Begin(header);
        return true;
    }

    private bool TryTakePage(PageId id, ReadOnlyMemory<byte> bytes)
    {
        if (Page.Read(id, bytes.ToArray()) is not { } page)
            return false;
        _local.Pages.Storage.Write(id, page.Bytes);
        Visit(page);
        return true;
    }

    private void Visit(Page page)
    {
        BytesPresent += page.IsLeaf ? page.Size : 0;
        foreach (var child in page.References)
            _unvisited.Push(child);
    }

    private void Want(PageId id)
    {
        if (_wants.TryAdd(id, false))
            _ready.Push(id);
    }
}

/// <summary>What became of a chunk that a donor sent.</summary>
internal enum ChunkOutcome
{
    /// <summary>The chunk was wanted and is verified. It was taken.</summary>
    Accepted,

    /// <summary>
    /// The chunk does not match its digest, so the donor is faulty. It is wanted again, from another donor.
    /// </summary>
    Bad,

    /// <summary>
    /// The chunk is not wanted, or no longer. It was not verified, so this says nothing about its sender.
    /// </summary>
    NotWanted,
}
