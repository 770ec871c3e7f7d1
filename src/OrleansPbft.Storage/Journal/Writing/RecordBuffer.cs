namespace OrleansPbft.Storage;

/// <summary>
/// Buffers journal records in their file layout until they are written. Each record's <see cref="RecordHead"/> is
/// filled in last, because it depends on the segment file that the record goes to.
/// </summary>
internal sealed class RecordBuffer
{
    // A larger buffer is released after use: one large batch must not cost its memory for ever.
    private const int BytesKept = 4 << 20;

    private readonly List<Pending> _records = [];
    private byte[] _bytes = new byte[64 << 10];
    private int _length;

    public int Count => _records.Count;

    public int Written { get; set; }

    /// <summary>
    /// True if a record says that the replica's state differs from a quorum's state, and will be replaced. The old
    /// journal and state must then be saved as a <see cref="DivergedCopy"/> before these records are written.
    /// </summary>
    public bool NeedsDivergedCopy { get; set; }

    /// <summary>
    /// The checkpoint on which no quorum can agree, if a record says so. The file <see cref="FileNames.StatesDiffer"/>
    /// must then be saved before these records are written.
    /// </summary>
    public long? SplitAt { get; set; }

    public bool IsDone => Written == _records.Count;

    public Pending this[int index] => _records[index];

    /// <summary>Adds a record. Write its body to the span that is returned, then call <see cref="ComputeChecksum()"/>.</summary>
    /// <exception cref="ArgumentException">The record would make the buffer exceed the maximum size of an array.</exception>
    public Span<byte> Add(byte kind, int bodyBytes, long sequence)
    {
        Invariant.RequireEqual(Written, 0, "no record is added to a buffer that is being written");
        var frameBytes = RecordHead.FrameBytesOf(bodyBytes);
        if (frameBytes + _length > Array.MaxLength)
            throw new ArgumentException($"A record of {bodyBytes} bytes is too large.", nameof(bodyBytes));
        if (_length + frameBytes > _bytes.Length)
            Array.Resize(
                ref _bytes,
                (int)Math.Min(Array.MaxLength, Math.Max(_length + frameBytes, 2L * _bytes.Length))
            );
        _records.Add(new(_length, (int)frameBytes, kind, bodyBytes, sequence, BodyChecksum: 0));
        var frame = _bytes.AsSpan(_length, (int)frameBytes);
        frame[(RecordHead.Bytes + bodyBytes)..].Clear();
        _length += (int)frameBytes;
        return frame.Slice(RecordHead.Bytes, bodyBytes);
    }

    /// <summary>Computes the checksum of the body of the record that was added last.</summary>
    public void ComputeChecksum() => ComputeChecksum(_records.Count - 1);

    public void ComputeChecksum(int index)
    {
        var record = _records[index];
        _records[index] = record with
        {
            BodyChecksum = Crc32C.Of(
                _bytes.AsSpan(record.Offset + RecordHead.Bytes, record.FrameBytes - RecordHead.Bytes)
            ),
        };
    }

    public Span<byte> BodyOf(int index) =>
        _bytes.AsSpan(_records[index].Offset + RecordHead.Bytes, _records[index].BodyBytes);

    public void WriteHead(int index, long number, long durable, ulong nonce)
    {
        Invariant.RequireAtLeast(index, Written, "a written record is never changed");
        Invariant.RequireAtMost(durable, number, "a record claims only earlier ones to be durable");
        var record = _records[index];
        new RecordHead(record.Kind, record.BodyBytes, record.BodyChecksum, number, durable).Write(
            _bytes.AsSpan(record.Offset),
            nonce
        );
    }

    /// <summary>The bytes of the records from <paramref name="from"/> up to, but without, <paramref name="to"/>.</summary>
    public ReadOnlySpan<byte> Frames(int from, int to) =>
        _bytes.AsSpan(
            _records[from].Offset,
            _records[to - 1].Offset + _records[to - 1].FrameBytes - _records[from].Offset
        );

    public void Clear()
    {
        Invariant.Require(IsDone, "no record is dropped before it is written");
        _records.Clear();
        _length = 0;
        Written = 0;
        if (_bytes.Length > BytesKept)
            _bytes = new byte[BytesKept];
    }

    public readonly record struct Pending(
        int Offset,
        int FrameBytes,
        byte Kind,
        int BodyBytes,
        long Sequence,
        uint BodyChecksum
    );
}
