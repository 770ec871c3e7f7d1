namespace OrleansPbft.Core;

/// <summary>
/// Reads the rows that one table had at the last checkpoint, and keeps the recently used rows in memory. Thread-safe.
/// </summary>
/// <remarks>
/// <para>Each cached row matches the current checkpoint, or is shadowed by a change that the <see cref="TableBuffer"/>
/// still holds. So the cache changes no result. The storage is read outside the lock, and a row is cached only if the
/// checkpoint is still the same afterwards.</para>
/// <para>Small rows are packed into pages, because an object for each would double their memory and keep the garbage
/// collector busy. The pages form a queue. When the oldest page is evicted, its rows that were used get a second
/// chance in the newest. That order does not depend on hash codes, so a simulation reads the same rows in every
/// run.</para>
/// </remarks>
/// <param name="maxBytes">About how much memory the cache may use.</param>
internal sealed class RowCache(StateSnapshot checkpoint, byte table, long maxBytes)
{
    /// <summary>About how much memory a cached row takes beside its bytes.</summary>
    public const int RowOverheadBytes = 32;

    /// <summary>A larger row is a page of its own, and is not copied when it is read.</summary>
    private const int MaxPackedBytes = 1024;

    private readonly int _pageBytes = (int)Math.Min(32 << 10, maxBytes / 16);
    private readonly object _gate = new(); // guards all further fields
    private readonly KeyIndex _index = new(); // a removal stands for an absent row
    private readonly Queue<Page> _pages = [];
    private readonly List<Page?> _byNumber = [];
    private readonly Stack<int> _freeNumbers = [];
    private StateSnapshot _checkpoint = checkpoint;
    private Page? _open; // takes the next small row
    private long _bytesOfPages;
    private long _freeBytes; // in pages, where rows were removed
    private long _lookups;
    private long _misses;

    public byte Table => table;

    public long MaxBytes => maxBytes;

    /// <summary>
    /// How many rows were asked of the cache, and how many were loaded from the checkpoint. Replicas differ in both.
    /// </summary>
    public (long Lookups, long Misses) Counts
    {
        get
        {
            lock (_gate)
                return (_lookups, _misses);
        }
    }

    public static int MemoryOf(Row row) => row.Encoded.Length + RowOverheadBytes;

    /// <summary>Returns a cached row, which is a removal if the key has no row; null if the key is not cached.</summary>
    public Row? Find(HashedKey key)
    {
        lock (_gate)
        {
            _lookups++;
            if (IndexOf(key, out var slot) < 0)
                return null;
            slot.State = SlotState.Used;
            return slot.ToRow();
        }
    }

    /// <summary>Like <see cref="Find"/>, without a copy of the row.</summary>
    public bool Contains(ReadOnlySpan<byte> key)
    {
        lock (_gate)
            return IndexOf(key, out var slot) >= 0 && (slot.State = SlotState.Used) == SlotState.Used;
    }

    /// <summary>Reads a key's row in a checkpoint, and caches the row unless that checkpoint is superseded.</summary>
    /// <param name="rows">Reads the rows of <paramref name="source"/>.</param>
    /// <returns>The row, or a removal if the key has no row.</returns>
    /// <inheritdoc cref="IRowReader.Get"/>
    public Row Load(ReadOnlySpan<byte> key, StateSnapshot source, IRowReader rows) =>
        Keep(rows.Get(table, key) ?? Row.Removal(key), source);

    /// <summary>Like <see cref="Load"/>, for several keys at once. Returns the memory that their rows take.</summary>
    /// <inheritdoc cref="IRowReader.Get"/>
    public long LoadAll(byte[][] keys, StateSnapshot source, IRowReader rows)
    {
        var bytes = 0L;
        foreach (var (key, row) in keys.Zip(rows.MultiGet(table, keys)))
            bytes += MemoryOf(Keep(row ?? Row.Removal(key), source));
        return bytes;
    }

    /// <summary>Follows the table to its next checkpoint. A changed row is out of date until its <see cref="Update"/>.</summary>
    public void MoveTo(StateSnapshot next)
    {
        lock (_gate)
            _checkpoint = next;
    }

    /// <summary>Takes one of the changes that have led to the current checkpoint.</summary>
    public void Update(RowChange change, int hash)
    {
        // A new row with data stays out. Otherwise growing logs and call ids, which are hardly ever read again, would
        // displace the rows that are in use. A row that is only a key, as in an index, is read at its removal,
        // unless it is constant.
        var (before, after) = change;
        var isKept = !after.IsRemoval && (!before.IsRemoval || (after.Value.Length <= 1 && !after.IsConstant));
        lock (_gate)
        {
            if (IndexOf(new(after.KeySpan, hash), out var slot) is >= 0 and var index)
            {
                if (isKept && slot.TryOverwrite(after))
                    return;
                Remove(index, slot);
            }

            if (isKept)
                Add(after, hash);
        }
    }

    private Row Keep(Row row, StateSnapshot source)
    {
        lock (_gate)
        {
            _misses++;

            // Another thread may have loaded the same row meanwhile.
            HashedKey key = row.KeySpan;
            if (source == _checkpoint && IndexOf(key, out _) < 0)
                Add(row, key.Hash);
        }

        return row;
    }

    /// <summary>Adds a row whose key is not cached. The row stays even if it alone exceeds the limit.</summary>
    private void Add(Row row, int hash)
    {
        while (
            _bytesOfPages + ((long)_index.Count * RowOverheadBytes) + MemoryOf(row) > maxBytes
            && _pages.TryDequeue(out var oldest)
        )
            Evict(oldest, keepsAll: false);
        if (_freeBytes > _bytesOfPages / 3)
            Evict(_pages.Dequeue(), keepsAll: true);
        Append(row, hash);
    }

    private void Append(Row row, int hash)
    {
        var length = row.Encoded.Length;
        if (length > Math.Min(MaxPackedBytes, _pageBytes / 4))
        {
            _index.Add(hash, new Slot(Enqueue(new() { Large = row.Detach() }), Offset: 0).Place);
            return;
        }

        if (_open is null || _open.Filled + 1 + length > _pageBytes)
            _open = Enqueue(new() { Packed = new byte[_pageBytes] });
        var slot = new Slot(_open, _open.Filled);
        row.Encoded.CopyTo(_open.Packed.AsSpan(slot.Offset + 1));
        _open.Filled += 1 + length;
        _index.Add(hash, slot.Place);
    }

    private Page Enqueue(Page page)
    {
        _bytesOfPages += page.Memory;
        _pages.Enqueue(page);
        page.Number = _freeNumbers.TryPop(out var free) ? free : _byNumber.Count;
        if (page.Number == _byNumber.Count)
            _byNumber.Add(null);
        _byNumber[page.Number] = page;
        return page;
    }

    /// <summary>Frees a large row at once. The room of a packed row is freed with its page.</summary>
    private void Remove(int index, Slot slot)
    {
        _index.RemoveAt(index);
        slot.State = SlotState.Removed;
        _freeBytes += slot.Page.Large is null ? slot.Next.Offset - slot.Offset : 0;
        _bytesOfPages -= slot.Page.Large?.Encoded.Length ?? 0;
        slot.Page.Large = null;
    }

    /// <param name="keepsAll">True to move all rows to the newest page, only to regain the room between them.</param>
    private void Evict(Page page, bool keepsAll)
    {
        _open = _open == page ? null : _open;
        if (page.Large is not null)
            Evict(new Slot(page, Offset: 0), keepsAll);
        for (var slot = new Slot(page, Offset: 0); slot.Offset < page.Filled; slot = slot.Next)
        {
            if (slot.State != SlotState.Removed)
                Evict(slot, keepsAll);
        }

        _bytesOfPages -= page.Memory;
        _freeBytes -= page.Filled;
        _byNumber[page.Number] = null;
        _freeNumbers.Push(page.Number);
    }

    private void Evict(Slot slot, bool isKept)
    {
        Row? used = isKept || slot.State == SlotState.Used ? slot.ToRow() : null;
        HashedKey key = slot.Key;
        Remove(IndexOf(key, out _), slot);
        if (used is { } row)
            Append(row, key.Hash);
    }

    private int IndexOf(HashedKey key, out Slot slot)
    {
        slot = default;
        var index = _index.Find(key.Hash);
        for (; index >= 0; index = _index.Find(key.Hash, after: index))
        {
            slot = new(_byNumber[(int)(_index[index] >> 32)]!, (int)_index[index]);
            if (key.Bytes.SequenceEqual(slot.Key))
                break;
        }

        return index;
    }

    private enum SlotState : byte
    {
        Unused,
        Used,
        Removed,
    }

    /// <summary>Either small rows, each after its <see cref="SlotState"/>, or one large row.</summary>
    private sealed class Page
    {
        private const int OverheadBytes = 96;

        /// <summary>The page of a large row has only that row's state.</summary>
        public byte[] Packed { get; init; } = [0];

        public int Number { get; set; }

        public int Filled { get; set; }

        public Row? Large { get; set; }

        public int Memory => OverheadBytes + Packed.Length + (Large?.Encoded.Length ?? 0);
    }

    /// <summary>The location of a cached row.</summary>
    private readonly record struct Slot(Page Page, int Offset)
    {
        public SlotState State
        {
            get => (SlotState)Page.Packed[Offset];
            set => Page.Packed[Offset] = (byte)value;
        }

        public long Place => ((long)Page.Number << 32) + Offset;

        public ReadOnlySpan<byte> Key => Page.Large is { } large ? large.KeySpan : Row.KeyOf(Bytes);

        public Slot Next => new(Page, Offset + 1 + Row.LengthOf(Bytes));

        private Span<byte> Bytes => Page.Packed.AsSpan(Offset + 1);

        public Row ToRow() => Page.Large ?? Row.CopyOf(Bytes);

        public bool TryOverwrite(Row row) =>
            Page.Large is null && row.Encoded.Length == Row.LengthOf(Bytes) && row.Encoded.TryCopyTo(Bytes);
    }
}
