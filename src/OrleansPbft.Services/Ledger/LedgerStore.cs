using System.Buffers.Binary;
using System.Numerics;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>The ledger's replicated state: tiles, bodies, and what each entry changed. Not thread-safe.</summary>
/// <remarks>
/// The blocks of the first streams are the tiles and entry bundles of c2sp.org/tlog-tiles.
/// docs/reference/ledger-format.md has the layout of all.
/// </remarks>
internal sealed class LedgerStore : MerkleLog
{
    /// <summary>What an entry takes besides its body: leaf, hash, offset and length.</summary>
    public const int EntryOverheadBytes = LedgerLeaf.BundledBytes + Digest.Bytes + (2 * sizeof(long));

    private const int BodyBlockBytes = 16 << 10;
    private const int ChangeBytes = sizeof(long) + sizeof(uint);

    /// <summary>How much more than it has appended a batch may drop, after the retention was lowered.</summary>
    private const int MaxShrinkBytes = 1 << 20;

    private static readonly int[] BlockBytes =
    [
        .. Enumerable.Repeat(TileWidth * Digest.Bytes, Levels),
        TileWidth * LedgerLeaf.BundledBytes,
        TileWidth * sizeof(long),
        BodyBlockBytes,
        1024 * ChangeBytes,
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

    /// <summary>How many entries it has ever had.</summary>
    public long Count => Leaves.Length / LedgerLeaf.BundledBytes;

    /// <summary>The index of the oldest entry that it retains. It is the first of a tile.</summary>
    public long First => Leaves.Start / LedgerLeaf.BundledBytes;

    /// <summary>How many bytes of the allowance for clients without rights are in use.</summary>
    public long UsedAllowance { get; set; }

    /// <summary>How many bytes it takes.</summary>
    public long Size => _table.Size;

    /// <inheritdoc cref="BlockStream.BytesVisited"/>
    public long BytesVisited => _streams.Sum(static stream => stream.BytesVisited);

    /// <summary>Its table, with everything appended so far.</summary>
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

    /// <summary>The entry bundles.</summary>
    public BlockStream Leaves => _streams[Levels];

    /// <summary>Where each entry's record begins in <see cref="Records"/> (i64).</summary>
    private BlockStream Offsets => _streams[Levels + 1];

    /// <summary>For each entry: length (i64) ‖ body ‖ any number of (length (u16) ‖ name). Zeroes if erased.</summary>
    private BlockStream Records => _streams[Levels + 2];

    /// <summary>For each name: the entry's index (i64) ‖ CRC-32C of the service's index and the name (u32).</summary>
    private BlockStream Changes => _streams[Levels + 3];

    /// <summary>Opens a table, which then belongs to the store. Null if it is not that of a ledger.</summary>
    /// <exception cref="DamagedStateException">A row cannot be read.</exception>
    public static LedgerStore? Open(StateTable table) =>
        table.Header.Length == (table.LongCount == 0 ? 0 : HeaderBytes) ? new(table) : null;

    /// <summary>The tiles of one level.</summary>
    public BlockStream Hashes(int level) => _streams[level];

    public void BeginRequest() => Array.ForEach(_streams, static stream => stream.BeginRequest());

    public void Append(in OperationContext context, ReadOnlySpan<byte> body)
    {
        var leaf = new LedgerLeaf(context.Sequence, context.Timestamp, context.Client, Digest.Of(body)).Encode();
        AppendLeaf(Count, leaf);
        Leaves.Append(LedgerLeaf.BundlePrefix);
        Leaves.Append(leaf);
        Offsets.Append(Records.Length);
        Records.Append(body.Length);
        Records.Append(body);
    }

    /// <summary>Notes that the last entry has changed a key or grain of a service.</summary>
    public void AppendChange(int service, ReadOnlySpan<byte> name)
    {
        Span<byte> number = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt16LittleEndian(number, (ushort)name.Length);
        Records.Append(number[..sizeof(ushort)]);
        Records.Append(name);
        BinaryPrimitives.WriteUInt32LittleEndian(number, ChecksumOf(service, name));
        Changes.Append(Count - 1);
        Changes.Append(number);
    }

    /// <summary>Drops the oldest bodies, and then their tile, until it takes at most so many bytes.</summary>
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

    /// <summary>Reads the body of a retained entry; empty if it was erased or dropped.</summary>
    public byte[] ReadBody(long index)
    {
        var start = OffsetOf(index);
        var body = new byte[start < Records.Start ? 0 : Records.ReadInt64(start)];
        if (body.Length > 0)
            Records.Read(start + sizeof(long), body);
        return body;
    }

    /// <summary>Erases the body of an entry, and the names of what it changed.</summary>
    /// <remarks>The first block may begin with the records of dropped entries. Those are erased together.</remarks>
    public void Erase(long index)
    {
        var (from, to) = index < First ? (0, OffsetOf(First)) : (OffsetOf(index), OffsetOf(index + 1));
        Records.Clear(Math.Max(Records.Start, from), to);
    }

    /// <summary>Finds the entries before an index that changed a key or grain, the newest first.</summary>
    /// <param name="maxBytesVisited">It stops after looking at about this much.</param>
    public HistoryPage FindChanges(int service, ReadOnlySpan<byte> name, ReadHistory query, long maxBytesVisited)
    {
        var (checksum, next, found) = (ChecksumOf(service, name), query.Before, new List<long>());
        var compared = -1L; // each entry only once, however many of its names have the checksum
        Span<byte> change = stackalloc byte[ChangeBytes];
        for (var at = FindFirstChange(query.Before) - ChangeBytes; at >= Changes.Start; at -= ChangeBytes)
        {
            var index = BinaryPrimitives.ReadInt64LittleEndian(Changes.Read(at, change));
            if (index < First)
                break;
            var isOverBudget = Changes.BytesVisited + Offsets.BytesVisited + Records.BytesVisited > maxBytesVisited;
            if (index < next && next < query.Before && (isOverBudget || found.Count == query.Limit))
                return new([.. found], next);
            next = index;
            var isCandidate = BinaryPrimitives.ReadUInt32LittleEndian(change[sizeof(long)..]) == checksum;
            if (!isCandidate || index == compared)
                continue;
            compared = index;
            if (HasChanged(index, name))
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

    // One name never has the same checksum in two services, because a CRC detects every change of one byte.
    private static uint ChecksumOf(int service, ReadOnlySpan<byte> name)
    {
        var checksum = BitOperations.Crc32C(uint.MaxValue, (byte)service);
        foreach (var one in name)
            checksum = BitOperations.Crc32C(checksum, one);
        return checksum;
    }

    private long OffsetOf(long index) => index < Count ? Offsets.ReadInt64(index * sizeof(long)) : Records.Length;

    /// <summary>Finds where the changes of the entries from an index on begin.</summary>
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

    /// <summary>Compares the names in a record. If it is erased, only the checksum is left to go by.</summary>
    /// <remarks>
    /// A dropped record does not count. Every record is dropped some day, and anybody can make up a name that has the
    /// checksum of one whose history is private.
    /// </remarks>
    private bool HasChanged(long index, ReadOnlySpan<byte> name)
    {
        var start = OffsetOf(index);
        if (start < Records.Start)
            return false;
        if (Records.ReadInt64(start) is not (> 0 and var bodyBytes))
            return true;
        start += sizeof(long) + bodyBytes;
        var names = new byte[OffsetOf(index + 1) - start];
        Records.Read(start, names);
        for (var reader = new WireReader(names); reader.TryReadUInt16(out var length); )
        {
            if (reader.TryReadBytes(length, out var one) && one.Span.SequenceEqual(name))
                return true;
        }

        return false;
    }

    /// <summary>The proofs of later entries need only the tiles above their own leaves, so those stay.</summary>
    private bool TryDropFirstTile()
    {
        if (!Leaves.TryDropFirstBlock(Leaves.Length))
            return false;
        Offsets.TryDropFirstBlock(Offsets.Length);
        for (var level = 0; level < Levels; level++)
            Hashes(level).TryDropFirstBlock((First >> (level * TileHeight)) * Digest.Bytes);
        return true;
    }

    /// <summary>Drops one block at a time, because the entries of one tile can have changed millions of names.</summary>
    private bool TryDropStaleChanges() =>
        Changes.FirstBlockEnd <= Changes.Length
        && Changes.ReadInt64(Changes.FirstBlockEnd - ChangeBytes) < First
        && Changes.TryDropFirstBlock(Changes.Length);
}
