using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>
/// Writes records into segments, flushes them, begins new segments and deletes old ones. One thread at a time.
/// </summary>
/// <remarks>
/// If there is no room, it can be called again later, and continues where it stopped. After any other failure it must
/// not be used any more.
/// </remarks>
internal sealed class LogWriter : IDisposable
{
    private readonly IJournalStorage _storage;
    private readonly SegmentAllocator _allocator;

    // In order, each with its highest sequence number; the last is the one written to.
    private readonly List<(long Segment, long Highest)> _segments;
    private readonly ViewRecords _views;
    private IJournalFile _file;
    private SegmentHead _head;
    private long _offset;
    private long _flushedOffset; // of the current segment
    private long _next; // the number of the next record
    private long _durable; // all records below this number are durable
    private long _closedBytes; // of the segments before the current one
    private Action<Exception> _onFailed = static _ => { };
    private SnapshotReference? _snapshot; // the newest one written, and not returned yet
    private bool _isMarked; // the last record says that everything before it is durable

    /// <summary>
    /// Continues the last segment, or begins the first one. So the journal's size does not depend on how often it is
    /// opened.
    /// </summary>
    /// <exception cref="StorageFullException">There is no room for a segment.</exception>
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
            // Only a record in the last segment proves that the seal before it was flushed.
            if (layout.Segments is [.., var previous, _] && _next == last.First + last.Repeats)
                allocator.Seal(previous.Segment, last.First);
            (_file, _head, _offset) = allocator.Reopen(last.Segment, FencingToken, _next);
            _closedBytes = layout.Segments.Sum(static one => one.Length) - last.Length;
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
    /// Begins the work in the background, whose failures go to <paramref name="onFailed"/> on any thread.
    /// </summary>
    public void Start(Action<Exception> onFailed)
    {
        _onFailed = onFailed;
        BeginSpare();
    }

    public long FencingToken { get; }

    /// <summary>
    /// How many bytes of segments were used so far. The unused rest of a closed segment counts as used.
    /// </summary>
    public long UsedBytes => _closedBytes + _offset;

    /// <summary>How many bytes of records were written.</summary>
    public long WrittenBytes { get; private set; }

    public long Flushes { get; private set; }

    /// <summary>Writes what is not written yet of <paramref name="buffer"/>, and makes all of it durable.</summary>
    /// <returns>The newest snapshot that one of its records names; null if none does.</returns>
    /// <exception cref="StorageFullException">There is no room. The rest is still to be written.</exception>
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

    /// <summary>
    /// Adds a mark, which says that the last record is durable. Any later flush makes the mark durable too, so it costs
    /// no flush.
    /// </summary>
    /// <remarks>If the last record is damaged one day, the mark shows that this is damage, and no torn tail.</remarks>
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
    /// Deletes what a snapshot makes unnecessary. The snapshot and the record that names it must be durable.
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
    /// <exception cref="StorageFullException">There is no room.</exception>
    public void WriteDivergedCopy(BufferedStateStorage state) =>
        DivergedCopy.Write(_storage, state, _segments[0].Segment);

    public void Dispose()
    {
        _file.Dispose();
        _allocator.Dispose();
    }

    /// <summary>
    /// Where the records in the current segment must end. The room after that is for the seal, and for a mark: without
    /// one, damage to the last record would pass for a torn tail.
    /// </summary>
    private long End => _head.Length - SegmentHead.ReservedBytes;

    private void Roll(int bytes)
    {
        Flush();
        Invariant.RequireEqual(_durable, _next, "a segment begins after all earlier records are durable");
        var (file, head, offset) = _allocator.Make(_head.Segment + 1, FencingToken, _next, _views, bytes);
        try
        {
            // After the next segment has its name, or a crash would leave a seal without it.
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
        (_file, _head, _offset) = (file, head, offset);
        OnSegmentBegun();
        BeginSpare();
    }

    /// <summary>
    /// Preallocates the next segment. An epoch's short first segment does that only once it is half full, so that the
    /// disk is free for the handover.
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
    /// Fills in the oldest segment that is needed beside the snapshot: the first that has anything beyond what the
    /// snapshot covers.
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
