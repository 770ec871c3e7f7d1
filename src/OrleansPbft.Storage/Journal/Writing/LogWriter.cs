namespace OrleansPbft.Storage;

/// <summary>Writes records into segments, flushes them, begins new segments and deletes old ones. One thread at a time.</summary>
/// <remarks>
/// After a <see cref="StorageFullException"/>, the call can be repeated, and continues where it stopped. After any
/// other failure, the writer must not be used again.
/// </remarks>
internal sealed class LogWriter : IDisposable
{
    private readonly IJournalStorage _storage;
    private readonly SegmentAllocator _allocator;

    // The segments in order, each with the highest sequence number among its records. New records go to the last
    // segment.
    private readonly List<(long Segment, long Highest)> _segments;
    private readonly ViewRecords _views;
    private IJournalFile _file;
    private SegmentHead _head;
    private long _offset;
    private long _flushedOffset; // how far the current segment is flushed
    private long _next; // the number of the next record
    private long _durable; // all records below this number are durable
    private long _closedBytes; // the total length of the segments before the current segment
    private Action<Exception> _onFailed = static _ => { };
    private SnapshotReference? _snapshot; // the newest Snapshot record that Write has yet to return
    private bool _isMarked; // the last record says that everything before it is durable

    /// <summary>
    /// Continues the last segment, or creates the first segment. Reusing the last segment keeps frequent restarts from
    /// growing the journal.
    /// </summary>
    /// <exception cref="StorageFullException">There is no disk space for a segment.</exception>
    public LogWriter(
        IJournalStorage storage,
        SegmentAllocator allocator,
        JournalLayout layout,
        JournalSummary summary,
        long fencingToken
    )
    {
        _storage = storage;
        _allocator = allocator;
        _views = summary.Views;
        _segments = [.. summary.Segments];
        FencingToken = fencingToken;
        _next = _durable = layout.Next;
        if (layout.Segments is [.., var last])
        {
            // A crash may have come between creating the last segment and sealing the previous segment. Only a new
            // record in the last segment proves that the seal was flushed, so without such a record the seal is written
            // again.
            if (layout.Segments is [.., var previous, _] && _next == last.First + last.Repeats)
                allocator.Seal(previous.Segment, last.First);
            (_file, _head, _offset) = allocator.Reopen(last.Segment, FencingToken, _next);
            _closedBytes = layout.Segments.Sum(static segment => segment.Length) - last.Length;
            _flushedOffset = _offset;
            _isMarked = summary.EndsWithMark;
        }
        else
        {
            (_file, _head, _offset) = allocator.Make(number: 1, FencingToken, _next, _views, bytes: 0);
            OnSegmentBegun();
        }
    }

    /// <summary>
    /// Starts to preallocate segments in the background. Failures are reported to <paramref name="onFailed"/>, on any
    /// thread.
    /// </summary>
    public void Start(Action<Exception> onFailed)
    {
        _onFailed = onFailed;
        BeginSpare();
    }

    public long FencingToken { get; }

    /// <summary>How many records are durable. No crash lowers it. Any thread may ask.</summary>
    public long DurableRecords => Volatile.Read(ref _durable);

    /// <summary>How many bytes of segments were used so far. The unused rest of a closed segment counts as used.</summary>
    public long UsedBytes => _closedBytes + _offset;

    /// <summary>How many bytes of records were written.</summary>
    public long WrittenBytes { get; private set; }

    public long Flushes { get; private set; }

    /// <summary>Writes the unwritten records of <paramref name="buffer"/>, and flushes them.</summary>
    /// <returns>The newest Snapshot record in the buffer, or null if there is none.</returns>
    /// <exception cref="StorageFullException">The disk is full. The buffer keeps the unwritten records for a retry.</exception>
    public SnapshotReference? Write(RecordBuffer buffer)
    {
        while (!buffer.IsDone)
        {
            var from = buffer.Written;
            if (buffer[from].FrameBytes > End - _offset)
                Roll(buffer[from].FrameBytes);
            var to = from;
            for (var end = _offset; to < buffer.Count && end + buffer[to].FrameBytes <= End; to++)
            {
                if (SnapshotReference.Read(buffer[to].Kind, buffer.BodyOf(to)) is { } named)
                    _snapshot = SetOldestSegment(named, buffer, to);
                buffer.WriteHead(to, _next + to - from, _durable, _head.Nonce);
                end += buffer[to].FrameBytes;
            }

            Invariant.RequireAbove(to, from, "a new segment has room for the record that began it");
            var frames = buffer.Frames(from, to);
            _file.Write(_offset, frames);
            for (var i = from; i < to; i++)
                OnWritten(buffer[i], buffer.BodyOf(i));
            _offset += frames.Length;
            WrittenBytes += frames.Length;
            _next += to - from;
            _isMarked = false;
            buffer.Written = to;
            Invariant.RequireAtMost(_offset, End, "records leave room for a mark and the seal");
        }

        Flush();
        Invariant.RequireEqual(_durable, _next, "a write ends with all its records durable");
        BeginSpare();
        var snapshot = _snapshot;
        _snapshot = null;
        return snapshot;
    }

    /// <summary>Appends a <see cref="RecordKinds.Mark"/>. The mark itself becomes durable with the next flush.</summary>
    /// <remarks>
    /// Without a mark, later damage to the last records would look like a write that a crash had interrupted. The
    /// records would be truncated, and the replica would forget votes that it has sent.
    /// </remarks>
    public void Mark()
    {
        if (_isMarked)
            return;
        Invariant.RequireEqual(_durable, _next, "a mark follows only durable records");
        Span<byte> frame = stackalloc byte[RecordHead.Bytes];
        new RecordHead(RecordKinds.Mark, Length: 0, Crc32C.Of([]), _next, _durable).Write(frame, _head.Nonce);
        _file.Write(_offset, frame);
        _offset += frame.Length;
        _next++;
        _isMarked = true;
    }

    /// <summary>Makes everything written durable.</summary>
    public void Flush()
    {
        if (_flushedOffset == _offset)
            return;
        Invariant.RequireAbove(_next, _durable, "the durable records are a prefix of the written ones");
        _file.Flush();
        Flushes++;
        _flushedOffset = _offset;
        _durable = _next;
    }

    /// <summary>
    /// Deletes the segments that a snapshot makes obsolete. The state and its Snapshot record must both be durable, or
    /// a crash could leave neither the state nor the records to rebuild it.
    /// </summary>
    public void DeleteCovered(in SnapshotReference snapshot)
    {
        var oldest = snapshot.OldestSegment;
        Invariant.RequireAtMost(oldest, _head.Segment, "the current segment is never deleted");
        while (_segments[0].Segment < oldest)
        {
            Invariant.RequireAtMost(_segments[0].Highest, snapshot.Sequence.Value, "only covered segments are deleted");
            _segments.RemoveAt(0);
        }

        _storage.DeleteUnneeded(
            _storage.List().Where(name => FileNames.IsSegment(name, out var number) && number < oldest),
            _head.Replica
        );
    }

    /// <summary>Copies the journal as it is now into a subdirectory, where nothing deletes it.</summary>
    /// <exception cref="StorageFullException">The disk is full.</exception>
    public void WriteDivergedCopy(BufferedStateStorage state) =>
        DivergedCopy.Write(_storage, state, _segments[0].Segment);

    public void Dispose()
    {
        _file.Dispose();
        _allocator.Dispose();
    }

    /// <summary>
    /// The offset at which the records of the current segment must end. The rest is reserved for the seal and for a
    /// final <see cref="Mark"/>.
    /// </summary>
    private long End => _head.Length - SegmentHead.ReservedBytes;

    private void Roll(int bytes)
    {
        Flush();
        Invariant.RequireEqual(_durable, _next, "a segment begins after all earlier records are durable");
        var (file, head, offset) = _allocator.Make(_head.Segment + 1, FencingToken, _next, _views, bytes);
        try
        {
            // The old segment is sealed only after the new segment has its durable name. In the opposite order, a crash
            // would leave a seal without a successor, which looks like a lost segment.
            _file.Write(_head.SealOffset, _head.MakeSeal());
            _file.Flush();
        }
        catch (IOException)
        {
            file.Dispose();
            throw;
        }

        _file.Dispose();
        _closedBytes += _head.Length;
        _file = file;
        _head = head;
        _offset = offset;
        OnSegmentBegun();
        BeginSpare();
    }

    /// <summary>
    /// Preallocates the next segment. Each epoch begins a new journal with a short first segment. In that segment, this
    /// waits until the segment is half full, so that the preallocation does not slow down the handover.
    /// </summary>
    private void BeginSpare()
    {
        if (_head.Length >= _allocator.SegmentBytes || _offset > _head.Length / 2)
            _allocator.BeginSpare(_onFailed);
    }

    private void OnSegmentBegun()
    {
        Invariant.Require(_segments is [] || _segments[^1].Segment + 1 == _head.Segment, "segments have no gaps");
        Invariant.RequireEqual(_head.First, _next, "a segment continues the numbers of the records");
        _segments.Add((_head.Segment, 0));
        _next += _head.Repeats;
        _durable = _next;
        _flushedOffset = _offset;
    }

    private void OnWritten(in RecordBuffer.Pending record, ReadOnlySpan<byte> body)
    {
        if (RecordKinds.IsOfSequence(record.Kind) && record.Sequence > _segments[^1].Highest)
            _segments[^1] = (_head.Segment, record.Sequence);
        _views.Note(record.Kind, body);
    }

    /// <summary>
    /// Completes a Snapshot record with the oldest segment that is still needed. That is the first segment with a
    /// sequence number above the snapshot, or else the current segment.
    /// </summary>
    private SnapshotReference SetOldestSegment(SnapshotReference reference, RecordBuffer buffer, int index)
    {
        var oldest = _segments[^1].Segment;
        foreach (var (segment, highest) in _segments)
        {
            if (highest <= reference.Sequence.Value)
                continue;
            oldest = segment;
            break;
        }

        reference = reference with { OldestSegment = oldest };
        reference.Write(buffer.BodyOf(index));
        buffer.ComputeChecksum(index);
        return reference;
    }
}
