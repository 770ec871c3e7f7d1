namespace OrleansPbft.Services;

/// <summary>
/// The replicated state of the ledger. It holds the Merkle tree, the entries' bodies, and an index of the keys that
/// each entry changed. Not thread-safe.
/// </summary>
/// <remarks>
/// The state consists of append-only streams. The blocks of <see cref="Hashes"/> and <see cref="Leaves"/> are the tiles
/// (256 hashes each) and entry bundles (256 leaves each) of c2sp.org/tlog-tiles. docs/reference/ledger-format.md
/// describes all streams.
/// </remarks>
internal sealed class LedgerStore : MerkleLog
{
    /// <summary>The bytes that an entry needs besides its body: leaf, leaf hash, offset, position and length.</summary>
    public const int EntryOverheadBytes = LedgerLeaf.BundledBytes + Digest.Bytes + (3 * sizeof(long));

    private const int BodyBlockBytes = 16 << 10;
    private const int ChangeBytes = sizeof(long) + sizeof(uint);

    /// <summary>
    /// How much the ledger may shrink in one batch. This spreads the deletions over many batches after the ledger's
    /// size limit is lowered.
    /// </summary>
    private const int MaxShrinkBytes = 1 << 20;

    private static readonly int[] BlockBytes =
    [
        .. Enumerable.Repeat(TileWidth * Digest.Bytes, Levels),
        TileWidth * LedgerLeaf.BundledBytes,
        TileWidth * sizeof(long),
        BodyBlockBytes,
        1024 * ChangeBytes,
        TileWidth * sizeof(long),
    ];

    private static readonly int HeaderBytes = ((BlockBytes.Length * 2) + 1) * sizeof(long);

    private readonly StateTable _table;
    private readonly BlockStream[] _streams;
    private long _sizeBeforeBatch;

    private LedgerStore(StateTable table)
    {
        _table = table;
        _streams = new BlockStream[BlockBytes.Length];
        var header = new WireReader(table.Header.IsEmpty ? new byte[HeaderBytes] : table.Header.ToArray());
        for (var i = 0; i < _streams.Length; i++)
        {
            header.TryReadInt64(out var start);
            header.TryReadInt64(out var length);
            _streams[i] = new(table, (byte)i, BlockBytes[i], start, length);
        }

        header.TryReadInt64(out var used);
        UsedAllowance = used;
        _sizeBeforeBatch = table.Size;
    }

    /// <summary>The number of entries ever appended, including dropped entries.</summary>
    public long Count => Leaves.Length / LedgerLeaf.BundledBytes;

    /// <summary>
    /// The index of the oldest retained entry. Entries are dropped a tile at a time, so the index is a multiple of the
    /// tile width.
    /// </summary>
    public long First => Leaves.Start / LedgerLeaf.BundledBytes;

    /// <summary>
    /// The used part, in bytes, of the room that <see cref="LedgerService"/> allows for calls that anybody can make:
    /// calls that fail or need no right to write, from clients without a registered name.
    /// </summary>
    public long UsedAllowance { get; set; }

    /// <summary>The size of the ledger's table, in bytes.</summary>
    public long Size => _table.Size;

    /// <inheritdoc cref="BlockStream.BytesVisited"/>
    public long BytesVisited
    {
        get
        {
            var bytes = 0L;
            foreach (var stream in _streams) // without LINQ, because each command of a read asks
                bytes += stream.BytesVisited;
            return bytes;
        }
    }

    /// <summary>Writes the streams' partial blocks and positions to the table, and returns the table.</summary>
    public StateTable State
    {
        get
        {
            Span<byte> header = stackalloc byte[Count == 0 ? 0 : HeaderBytes];
            var writer = new WireWriter(header);
            foreach (var stream in Count == 0 ? [] : _streams)
            {
                stream.Flush();
                writer.WriteInt64(stream.Start);
                writer.WriteInt64(stream.Length);
            }

            if (Count > 0)
                writer.WriteInt64(UsedAllowance);
            _table.SetHeader(header);
            return _table;
        }
    }

    /// <summary>The length-prefixed leaves. Each block is one entry bundle.</summary>
    public BlockStream Leaves => _streams[Levels];

    /// <summary>Where each entry's record begins in <see cref="Records"/> (i64).</summary>
    private BlockStream Offsets => _streams[Levels + 1];

    /// <summary>Each entry's record: length (i64) ‖ body ‖ the changed key, if any. An erased record is all zeroes.</summary>
    private BlockStream Records => _streams[Levels + 2];

    /// <summary>The history index. For each change of the key-value store: the entry's index (i64) ‖ CRC-32C of the key (u32).</summary>
    private BlockStream Changes => _streams[Levels + 3];

    /// <summary>Each entry's <see cref="OperationContext.Position"/> (i64). Some operations of a batch have no entry.</summary>
    private BlockStream Positions => _streams[Levels + 4];

    /// <summary>
    /// Opens the ledger in a table, and takes ownership of the table. Returns null if the table does not hold a ledger.
    /// </summary>
    /// <exception cref="DamagedStateException">The table's stored data cannot be read.</exception>
    public static LedgerStore? Open(StateTable table) =>
        table.Header.Length == (table.Count == 0 ? 0 : HeaderBytes) ? new(table) : null;

    /// <summary>
    /// The stream of the Merkle tree's hashes at one level. Level 0 has the leaf hashes, and each higher level has the
    /// roots of the full tiles below it.
    /// </summary>
    public BlockStream Hashes(int level) => _streams[level];

    public void BeginRequest() => Array.ForEach(_streams, static stream => stream.BeginRequest());

    public void Append(in OperationContext context, ReadOnlySpan<byte> body)
    {
        var leaf = new LedgerLeaf(context.Sequence, context.Timestamp, context.Client, Digest.Of(body)).Encode();
        AppendLeaf(Count, leaf);
        Leaves.Append(LedgerLeaf.BundlePrefix);
        Leaves.Append(leaf);
        Positions.Append(context.Position);
        Offsets.Append(Records.Length);
        Records.Append(body.Length);
        Records.Append(body);
    }

    /// <summary>Notes that the last entry has changed a key of the key-value store.</summary>
    public void AppendChange(ReadOnlySpan<byte> key)
    {
        Span<byte> checksum = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(checksum, Crc32C.Of(key));
        Records.Append(key);
        Changes.Append(Count - 1);
        Changes.Append(checksum);
    }

    /// <summary>
    /// Drops the oldest data until the ledger fits in <paramref name="maxBytes"/>, or has shrunk by
    /// <see cref="MaxShrinkBytes"/>. The bodies of a tile are dropped before its leaves.
    /// </summary>
    public void Prune(long maxBytes)
    {
        var target = Math.Max(maxBytes, _sizeBeforeBatch - MaxShrinkBytes);
        while (
            State.Size > target
            && (TryDropStaleChanges() || Records.TryDropFirstBlock(OffsetOf(First + TileWidth)) || TryDropFirstTile())
        ) { }
        _sizeBeforeBatch = Size;
    }

    /// <summary>Reads the leaf of a retained entry.</summary>
    public byte[] ReadLeaf(long index)
    {
        var leaf = new byte[LedgerLeaf.Bytes];
        Leaves.Read((index * LedgerLeaf.BundledBytes) + sizeof(ushort), leaf);
        return leaf;
    }

    /// <summary>Binary-searches the retained entries for an operation; null if it has none.</summary>
    public long? Find(FindEntry call)
    {
        for (var (low, high) = (First, Count); low < high; )
        {
            var middle = (low + high) / 2;
            var leaf = new WireReader(ReadLeaf(middle));
            var order = (
                LedgerLeaf.Read(ref leaf).Sequence.Value,
                Positions.ReadInt64(middle * sizeof(long))
            ).CompareTo((call.Sequence, call.Operation));
            if (order == 0)
                return middle;
            (low, high) = order < 0 ? (middle + 1, high) : (low, middle);
        }

        return null;
    }

    /// <summary>Reads the <see cref="OperationContext.Position"/> of a retained entry.</summary>
    public int ReadPosition(long index) => (int)Positions.ReadInt64(index * sizeof(long));

    /// <summary>Reads the body of a retained entry; empty if it was erased or dropped.</summary>
    public byte[] ReadBody(long index)
    {
        var start = OffsetOf(index);
        var body = new byte[start < Records.Start ? 0 : Records.ReadInt64(start)];
        if (body.Length > 0)
            Records.Read(start + sizeof(long), body);
        return body;
    }

    /// <summary>Erases the body of an entry, and the key that the entry changed.</summary>
    /// <remarks>
    /// The oldest block may still contain records of dropped entries, whose offsets are no longer known. Erasing any
    /// dropped entry erases all of those records.
    /// </remarks>
    public void Erase(long index)
    {
        var (from, to) = index < First ? (0, OffsetOf(First)) : (OffsetOf(index), OffsetOf(index + 1));
        Records.Clear(Math.Max(Records.Start, from), to);
    }

    /// <summary>Finds the entries before an index that changed a key, the newest first.</summary>
    /// <param name="maxBytesVisited">The page ends early once the search has read about this many bytes.</param>
    public HistoryPage FindChanges(ReadOnlySpan<byte> key, ReadHistory query, long maxBytesVisited)
    {
        var checksum = Crc32C.Of(key);
        var next = query.Before;
        var found = new List<long>();
        Span<byte> change = stackalloc byte[ChangeBytes];
        for (var at = FindFirstChange(query.Before) - ChangeBytes; at >= Changes.Start; at -= ChangeBytes)
        {
            var index = BinaryPrimitives.ReadInt64LittleEndian(Changes.Read(at, change));
            if (index < First)
                break;
            var isOverBudget = Changes.BytesVisited + Offsets.BytesVisited + Records.BytesVisited > maxBytesVisited;
            if (next < query.Before && (isOverBudget || found.Count == query.Limit))
                return new([.. found], next);
            next = index;
            var isCandidate = BinaryPrimitives.ReadUInt32LittleEndian(change[sizeof(long)..]) == checksum;
            if (isCandidate && HasChanged(index, key))
                found.Add(index);
        }

        return new([.. found], Next: null);
    }

    protected override Digest ReadHash(int level, long index) =>
        new(Hashes(level).Read(index * Digest.Bytes, stackalloc byte[Digest.Bytes]));

    protected override void AppendHash(int level, in Digest hash)
    {
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        hash.CopyTo(bytes);
        Hashes(level).Append(bytes);
    }

    private long OffsetOf(long index) => index < Count ? Offsets.ReadInt64(index * sizeof(long)) : Records.Length;

    /// <summary>
    /// Binary-searches <see cref="Changes"/> for the offset of the first item whose entry index is at least
    /// <paramref name="index"/>.
    /// </summary>
    private long FindFirstChange(long index)
    {
        var (low, high) = (Changes.Start / ChangeBytes, Changes.Length / ChangeBytes);
        while (low < high && index < Count)
        {
            var middle = (low + high) / 2;
            (low, high) = Changes.ReadInt64(middle * ChangeBytes) < index ? (middle + 1, high) : (low, middle);
        }

        return high * ChangeBytes;
    }

    /// <summary>
    /// Confirms a matching checksum by comparing the key in the entry's record. An erased record has no key left, and
    /// counts as a match. A dropped record does not.
    /// </summary>
    private bool HasChanged(long index, ReadOnlySpan<byte> key)
    {
        var start = OffsetOf(index);
        if (start < Records.Start)
            return false;
        if (Records.ReadInt64(start) is not (> 0 and var bodyBytes))
            return true;
        start += sizeof(long) + bodyBytes;
        return Records.Read(start, new byte[OffsetOf(index + 1) - start]).SequenceEqual(key);
    }

    /// <summary>
    /// Drops the oldest full tile of leaves, and the hash tiles that cover only dropped leaves. An inclusion proof
    /// needs only the tiles above its own leaf, so the retained entries stay provable.
    /// </summary>
    private bool TryDropFirstTile()
    {
        if (!Leaves.TryDropFirstBlock(Leaves.Length))
            return false;
        Offsets.TryDropFirstBlock(Offsets.Length);
        Positions.TryDropFirstBlock(Positions.Length);
        for (var level = 0; level < Levels; level++)
            Hashes(level).TryDropFirstBlock((First >> (level * TileHeight)) * Digest.Bytes);
        return true;
    }

    /// <summary>Drops the oldest block of the history index if it refers only to dropped entries.</summary>
    private bool TryDropStaleChanges() =>
        Changes.FirstBlockEnd <= Changes.Length
        && Changes.ReadInt64(Changes.FirstBlockEnd - ChangeBytes) < First
        && Changes.TryDropFirstBlock(Changes.Length);
}
