using System.Diagnostics;
using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>The journal of one replica in a storage. <see cref="JournalDirectory.Open"/>
/// opens it. Thread-safe.</summary>
/// <remarks>
/// An append only copies into memory. A flush writes everything that was appended before it, with one write and one
/// flush of the disk, on the thread that asks for it. Another thread saves snapshots beside this.
/// </remarks>
internal sealed class ReplicaJournal : IReplicaJournal, IDisposable
{
    private readonly JournalOptions _options;
    private readonly JournalMetrics _metrics;
    private readonly RecordCodec _codec;
    private readonly LogWriter _log; // writing
    private readonly BufferedStateStorage _rows;
    private readonly SnapshotManager _snapshots;
    private readonly Lock _writing = new(); // guards what is marked "writing"; taken before the gate if both are
    private readonly Lock _gate = new(); // guards what is marked "gate"
    private RecordBuffer _appending = new(); // gate
    private RecordBuffer _flushing = new(); // writing; swapped under the gate too
    private bool _hasFetchedState; // gate: the next flush must make the rows durable too
    private JournalState _state; // gate
    private Exception? _cause; // gate: why it is in this state
    private long _recordsAppended; // gate
    private long _bytesAppended; // gate
    private long _flushesAsked; // gate

    internal ReplicaJournal(
        IJournalStorage storage,
        LogWriter log,
        BufferedStateStorage rows,
        SnapshotManager snapshots,
        ClusterId cluster,
        ReplicaId replica,
        JournalOptions options
    )
    {
        Directory = storage.Name;
        _options = options;
        _metrics = new(replica);
        _codec = new(cluster);
        _log = log;
        _rows = rows;
        _snapshots = snapshots;
    }

    /// <summary>Where it is, for messages.</summary>
    public string Directory { get; }

    /// <summary>Which opening of the journal this is: 1, 2, 3 ...</summary>
    public long FencingToken => _log.FencingToken;

    /// <summary>Where the replica keeps its state.</summary>
    public IStateStorage Rows => _rows;

    public JournalState State
    {
        get
        {
            lock (_gate)
                return _state;
        }
    }

    public JournalStatistics Statistics
    {
        get
        {
            lock (_gate)
                return new(_recordsAppended, _bytesAppended, _flushesAsked, _log.Flushes, _snapshots.Written);
        }
    }

    public Action<SequenceNumber> OnStateSaved { get; set; } = static _ => { };

    public bool HasUnwrittenRows => !_rows.IsEmpty;

    public void Append(in JournalRecord record)
    {
        if (record.Kind == JournalRecordKind.None)
            throw new ArgumentException("The record records nothing.", nameof(record));
        Invariant.Require(
            record.Subject is not StateSnapshot state || state.Storage == _rows,
            "a journal saves the state of its own storage"
        );
        var message = _codec.MessageOf(record, out var bodyBytes);
        // Each view proposes all batches since the stable checkpoint again, without signatures of their own.
        var isReference = message is PrePrepare { Envelope.IsEmpty: true } && _snapshots.HasBatch(record);
        if (isReference)
            bodyBytes = RecordCodec.ReferenceBytes;
        lock (_gate)
        {
            if (HasEnded)
                throw Refusal();
            var body = _appending.Add((byte)record.Kind, bodyBytes, record.Sequence.Value);
            if (isReference)
                _codec.WriteReference(body, record, message!.Sender);
            else
                _codec.Write(body, record, message);
            _appending.ComputeChecksum();
            _appending.NeedsDivergedCopy |= record.Kind == JournalRecordKind.StateDiverged;
            _hasFetchedState |= record.Kind == JournalRecordKind.StateFetched;
            _recordsAppended++;
            _bytesAppended += RecordHead.FrameBytesOf(bodyBytes);
        }

        _snapshots.OnAppended(record, _log.UsedBytes);
    }

    public void Flush()
    {
        if (TryFlush(writesRows: true) is { } refusal)
            throw refusal;
    }

    /// <summary>
    /// Writes the state of the last stable checkpoint now, so that the next start need not execute what led to it.
    /// </summary>
    /// <exception cref="JournalException">The journal failed, or has no room for the state.</exception>
    public async Task SaveAsync(StateSnapshot state, CancellationToken cancellationToken)
    {
        await _snapshots.SaveAsync(state, _log.UsedBytes).WaitAsync(cancellationToken).ConfigureAwait(false);
        Flush(); // reports a failure
        if (!_snapshots.Has(state.Sequence))
            throw _rows.IsDamaged
                ? new JournalFailedException(Directory, new DamagedStateException())
                : new JournalOutOfSpaceException(Directory, new StorageFullException());
    }

    /// <summary>Makes durable what was appended, marks that it is, and closes the files.</summary>
    public void Dispose() => End(JournalState.Closed, cause: null);

    /// <summary>
    /// Ends this opening, because <paramref name="newest"/> begins. What is not durable by now never will be.
    /// </summary>
    internal void Fence(long newest) => End(JournalState.Fenced, new JournalFencedException(FencingToken, newest));

    /// <summary>Flushes. Returns why not everything is durable; null if it is.</summary>
    /// <param name="writesRows">
    /// Only for the replica's own thread. Another one may come between a checkpoint's rows and its certificate.
    /// </param>
    internal Exception? TryFlush(bool writesRows = false)
    {
        lock (_writing)
        {
            lock (_gate)
            {
                if (HasEnded)
                    return Refusal();
                if (
                    _appending.Count == 0
                    && _state == JournalState.Healthy
                    && (!writesRows || (_rows.IsEmpty && !_hasFetchedState))
                )
                    return null;
                _flushesAsked++;
            }

            // What fails after the records are durable is reported by the next flush.
            var refusal = Attempt(() =>
            {
                WriteAll();
                if (writesRows)
                    WriteRows();
            });
            if (refusal is null)
                Attempt(AfterFlush);
            return refusal;
        }
    }

    /// <summary>Appends the journal's own record that names a snapshot.</summary>
    internal void AppendReference(in SnapshotReference snapshot)
    {
        lock (_gate)
        {
            if (HasEnded)
                return;
            snapshot.Write(_appending.Add(RecordKinds.Snapshot, SnapshotReference.Bytes, snapshot.Sequence.Value));
            _appending.ComputeChecksum();
        }
    }

    /// <summary>Notes that something failed outside the flushes. No further flush may succeed.</summary>
    internal void Fail(Exception failure) => SetState(JournalState.Failed, failure);

    private bool HasEnded => _state is JournalState.Failed or JournalState.Fenced or JournalState.Closed;

    private Exception Refusal() =>
        _state switch
        {
            JournalState.Fenced => _cause!,
            JournalState.Closed => new ObjectDisposedException(nameof(ReplicaJournal)),
            JournalState.OutOfSpace => new JournalOutOfSpaceException(Directory, _cause!),
            _ => new JournalFailedException(Directory, _cause!),
        };

    /// <summary>Writes, and notes what became of it. Returns why the journal is not healthy; null if it is.</summary>
    private Exception? Attempt(Action write)
    {
        try
        {
            write();
            return SetState(JournalState.Healthy, cause: null);
        }
        catch (StorageFullException full)
        {
            return SetState(JournalState.OutOfSpace, full);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or UnreachableException)
        {
            return SetState(JournalState.Failed, failure); // never retried, see JournalFailedException
        }
    }

    private Exception? SetState(JournalState state, Exception? cause)
    {
        lock (_gate)
        {
            if (!HasEnded)
                (_state, _cause) = (state, cause);
            return _state == JournalState.Healthy ? null : Refusal();
        }
    }

    private void WriteAll()
    {
        if (!_flushing.IsDone) // records that found no room before
            Write();
        lock (_gate)
            Swap();
        Write();
    }

    private void WriteRows()
    {
        if (_options.Inline)
            _rows.WriteOut();
        else
            _rows.BeginWriteOut();
        lock (_gate)
        {
            if (!_hasFetchedState)
                return;
        }

        // No snapshot can do this: the one of a repaired state may be saved already, or be under way without these rows.
        _rows.Flush();
        lock (_gate)
            _hasFetchedState = false;
    }

    private void Swap()
    {
        _flushing.Clear();
        (_appending, _flushing) = (_flushing, _appending);
    }

    private void Write()
    {
        if (_flushing.NeedsDivergedCopy)
        {
            _log.WriteDivergedCopy(_rows);
            _flushing.NeedsDivergedCopy = false;
        }

        var (began, before) = (JournalMetrics.Begin(), _log.WrittenBytes);
        var snapshot = _log.Write(_flushing);
        if (_log.WrittenBytes > before)
            _metrics.OnFlushed(began, _log.WrittenBytes - before);
        if (snapshot is { } named)
            _snapshots.OnRecordDurable(named);
    }

    /// <summary>
    /// Marks that everything is durable, deletes what is no longer needed, and saves a
    /// snapshot if there are no threads.
    /// </summary>
    private void AfterFlush()
    {
        bool isIdle;
        lock (_gate)
        {
            if (HasEnded)
                return;
            isIdle = _appending.Count == 0;
        }

        if (isIdle)
            _log.Mark();
        if (_snapshots.TakeDurable() is { } named)
            _log.DeleteCovered(named);
        _snapshots.OnFlushed();
        if (_options.Inline && _snapshots.WriteInline())
        {
            WriteAll();
            AfterFlush();
        }
    }

    private void End(JournalState state, Exception? cause)
    {
        // The next opening must not begin before the last write of this one.
        Task.WhenAll(_snapshots.StopAsync(), _rows.Writing).GetAwaiter().GetResult();
        lock (_writing) // waits for a flush under way
        {
            if (State is JournalState.Fenced or JournalState.Closed)
                return;
            var isDurable = state == JournalState.Closed && TryFlush() is null;
            lock (_gate)
                (_state, _cause) = (state, cause);
            _rows.Discard();
            if (isDurable)
                MarkAndClose();
            else
                _log.Dispose();
        }
    }

    private void MarkAndClose()
    {
        try
        {
            _log.Mark();
            _log.Flush();
        }
        finally
        {
            _log.Dispose();
        }
    }
}
