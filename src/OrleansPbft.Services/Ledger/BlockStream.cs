namespace OrleansPbft.Services;

/// <summary>
/// An append-only byte stream that is stored as fixed-size blocks in a table of the replicated state, with one block in
/// each row. Old blocks can be dropped. Not thread-safe.
/// </summary>
/// <remarks>
/// The key of a block is the stream's id (u8) ‖ the block's number (i64, big-endian). One row holds the data of
/// hundreds of operations, which is much cheaper than a row for each operation.
/// </remarks>
internal sealed class BlockStream
{
    private readonly StateTable _table;
    private readonly byte _id;
    private readonly byte[] _tail; // the block that is not full yet
    private bool _isTailChanged;
    private (long Number, ReadOnlyMemory<byte> Bytes)? _lastRead;
    private long _bytesLoaded;
    private long _bytesRead;

    /// <exception cref="DamagedStateException">The stream's last block cannot be read.</exception>
    public BlockStream(StateTable table, byte id, int blockBytes, long start, long length)
    {
        _table = table;
        _id = id;
        _tail = new byte[blockBytes];
        Start = start;
        Length = length;
        if (length % blockBytes > 0)
            Load(length / blockBytes).CopyTo(_tail);
    }

    /// <summary>The stream offset of the oldest retained block.</summary>
    public long Start { get; private set; }

    /// <summary>How many bytes were ever appended.</summary>
    public long Length { get; private set; }

    /// <summary>The stream offset at which the oldest retained block ends, or will end when the block is full.</summary>
    public long FirstBlockEnd => Start + _tail.Length;

    /// <summary>
    /// The cost of the reads since <see cref="BeginRequest"/>, in bytes. It counts against the limit on a request's
    /// work, so it must be equal at all replicas.
    /// </summary>
    /// <remarks>
    /// The cost is the larger of the bytes loaded and the bytes returned. So a small read pays for its whole block, and
    /// repeated reads of the cached block are not free.
    /// </remarks>
    public long BytesVisited => Math.Max(_bytesLoaded, _bytesRead);

    public void BeginRequest()
    {
        _lastRead = null;
        _bytesLoaded = 0;
        _bytesRead = 0;
    }

    public void Append(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var room = _tail.AsSpan((int)(Length % _tail.Length));
            var count = Math.Min(room.Length, bytes.Length);
            bytes[..count].CopyTo(room);
            bytes = bytes[count..];
            Length += count;
            _isTailChanged = count < room.Length;
            if (!_isTailChanged)
                Store((Length / _tail.Length) - 1, _tail);
        }
    }

    public void Append(long number)
    {
        Span<byte> bytes = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, number);
        Append(bytes);
    }

    /// <summary>Reads bytes between <see cref="Start"/> and <see cref="Length"/>.</summary>
    public Span<byte> Read(long offset, Span<byte> destination)
    {
        Invariant.Require(offset >= Start && destination.Length <= Length - offset, "only retained bytes are read");
        _bytesRead += destination.Length;
        for (var rest = destination; !rest.IsEmpty; )
        {
            var source = GetBlock(offset / _tail.Length).Span[(int)(offset % _tail.Length)..];
            var count = Math.Min(source.Length, rest.Length);
            source[..count].CopyTo(rest);
            rest = rest[count..];
            offset += count;
        }

        return destination;
    }

    public long ReadInt64(long offset) =>
        BinaryPrimitives.ReadInt64LittleEndian(Read(offset, stackalloc byte[sizeof(long)]));

    /// <summary>Overwrites retained bytes with zeroes.</summary>
    public void Clear(long from, long to)
    {
        for (var number = from / _tail.Length; number * _tail.Length < to; number++)
        {
            var (isTail, begin) = (number == Length / _tail.Length, number * _tail.Length);
            var block = isTail ? _tail : GetBlock(number).ToArray();
            block.AsSpan((int)Math.Max(0, from - begin)..(int)Math.Min(block.Length, to - begin)).Clear();
            if (isTail)
                _isTailChanged = true;
            else
                Store(number, block);
        }
    }

    /// <summary>Drops the first block, if it ends at or before an offset.</summary>
    public bool TryDropFirstBlock(long upTo)
    {
        if (FirstBlockEnd > upTo)
            return false;
        _table.Apply(Row.Removal(KeyOf(Start / _tail.Length)));
        Start = FirstBlockEnd;
        return true;
    }

    /// <summary>Writes the last block to the table.</summary>
    public void Flush()
    {
        if (_isTailChanged)
            Store(Length / _tail.Length, _tail.AsSpan(0, (int)(Length % _tail.Length)));
        _isTailChanged = false;
    }

    private ReadOnlyMemory<byte> GetBlock(long number)
    {
        if (number == Length / _tail.Length)
            return _tail;
        if (_lastRead?.Number != number)
        {
            _lastRead = (number, Load(number));
            _bytesLoaded += _tail.Length;
        }

        return _lastRead!.Value.Bytes;
    }

    private ReadOnlyMemory<byte> Load(long number) => _table.Get(KeyOf(number))!.Value.Value;

    private void Store(long number, ReadOnlySpan<byte> block)
    {
        var row = new Row(KeyOf(number), version: 0, block);
        _table.Apply(row);
        _lastRead = (number, row.Value);
    }

    private byte[] KeyOf(long number)
    {
        var key = new byte[sizeof(byte) + sizeof(long)];
        key[0] = _id;
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(1), number);
        return key;
    }
}
