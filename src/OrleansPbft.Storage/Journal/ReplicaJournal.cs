using System.Diagnostics;

namespace OrleansPbft.Storage;

/// <summary>The journal of one replica, as opened by <see cref="JournalDirectory.Open"/>. Thread-safe.</summary>
/// <remarks>
/// An append only copies the record into memory. A flush is a group commit: it writes all appended records and flushes
/// the disk once, on the calling thread. The state's rows are in a separate database. In the background, the journal
/// saves snapshots, so that older records can be deleted.
/// </remarks>
internal sealed class ReplicaJournal(
    IJournalStorage storage,
    LogWriter log,
    BufferedStateStorage rows,
    SnapshotManager snapshots,
    ClusterId cluster,
    ReplicaId replica,
    JournalOptions options
) : IReplicaJournal, IDisposable
{
    private readonly JournalMetrics _metrics = new JournalMetrics(replica).Declare();
    private readonly RecordCodec _codec = new(cluster);
    private readonly LogWriter _log = log; // guarded by _writing
    private readonly Lock _writing = new(); // serializes disk writes; always taken before _gate
    private readonly Lock _gate = new();
    private RecordBuffer _appending = new(); // guarded by _gate
    private RecordBuffer _flushing = new(); // guarded by _writing; the swap also holds _gate
    private bool _hasFetchedState; // true if the next flush must also flush the state database; guarded by _gate
    private JournalPositions? _positions;
    private JournalState _state; // guarded by _gate, as are all fields below
    private Exception? _cause; // the exception that led to _state
    private long _recordsAppended;

    /// <summary>The journal's path, for error messages.</summary>
    public string Directory => storage.Name;

    /// <summary>Identifies this instance. The token starts at 1, and increases each time the journal is opened.</summary>
    public long FencingToken => _log.FencingToken;

    /// <summary>Where the replica keeps its state.</summary>
    public IStateStorage Rows => rows;

    /// <summary>The journal's positions, and those of the peers. Ask for them before the replica runs.</summary>
    /// <exception cref="JournalException">Their file cannot be read.</exception>
    public JournalPositions Positions =>
        _positions ??= JournalAccessException.Guard(Directory, () =>
            new JournalPositions(storage, _log, options, Fail)
        );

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
                return new(_recordsAppended, _log.Flushes, snapshots.Written);
        }
    }

    public Action<SequenceNumber> OnStateSaved { get; set; } = static _ => { };

    public bool HasUnwrittenRows => !rows.IsEmpty;

    public void Append(in JournalRecord record)
    {
        if (record.Kind == JournalRecordKind.None)
            throw new ArgumentException("The record is empty.", nameof(record));
        Invariant.Require(
            record.Subject is not StateSnapshot state || state.Storage == rows,
            "a journal saves the state of its own storage"
        );
        var message = _codec.MessageOf(record, out var bodyBytes);
        // A new view re-proposes the batches since the stable checkpoint, as proposals without their own signatures. If
        // the journal already has the batch, a reference avoids writing the batch again in every view.
        var isReference = message is PrePrepare { Envelope.IsEmpty: true } && snapshots.HasBatch(record);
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
            if (record.Kind == JournalRecordKind.StatesDiffer)
                _appending.SplitAt = record.Sequence.Value;
            _hasFetchedState |= record.Kind == JournalRecordKind.StateFetched;
            _recordsAppended++;
        }

        snapshots.OnAppended(record, _log.UsedBytes);
    }

    public void Flush()
    {
        if (TryFlush(writesRows: true) is { } refusal)
            throw refusal;
    }

    /// <summary>Flushes the appended records, writes a mark, and closes the files.</summary>
    public void Dispose() => End(JournalState.Closed, cause: null);

    /// <summary>
    /// Closes this instance, because the instance with the fencing token <paramref name="newest"/> takes over.
    /// Unflushed records are discarded.
    /// </summary>
    internal void Fence(long newest) => End(JournalState.Fenced, new JournalFencedException(FencingToken, newest));

    /// <summary>Flushes the appended records. Returns null on success, and otherwise the exception to throw.</summary>
    /// <param name="writesRows">
    /// True to pass the queued rows to the state database too. Only the replica's own loop may do that. Another thread
    /// could run after a checkpoint's rows are queued but before its certificate is appended, and would store a state
    /// without its certificate.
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
                    && (!writesRows || (rows.IsEmpty && !_hasFetchedState))
                )
                    return null;
            }

            // A failure in AfterFlush does not fail this call, because the records are durable by then. The next flush
            // reports that failure.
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

    /// <summary>Appends the record that says that a snapshot is durable in the state database.</summary>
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

    /// <summary>Records a failure of background work. Every later flush then fails.</summary>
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

    /// <summary>
    /// Runs a write, and updates the journal's state from the outcome. Returns null if the journal is healthy, and
    /// otherwise the exception to throw.
    /// </summary>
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
        if (!_flushing.IsDone) // records left over from a flush that found the disk full
            Write();
        lock (_gate)
            Swap();
        Write();
    }

    private void WriteRows()
    {
        if (options.Inline)
            rows.WriteOut();
        else
            rows.BeginWriteOut();
        lock (_gate)
        {
            if (!_hasFetchedState)
                return;
        }

        // The rows that a state transfer has fetched are flushed here, because a snapshot might not flush them. If the
        // transfer only replaced damaged rows, the snapshot of the same checkpoint may already be saved, or may have
        // started before these rows were written.
        rows.Flush();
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
            _log.WriteDivergedCopy(rows);
            _flushing.NeedsDivergedCopy = false;
        }

        if (_flushing.SplitAt is { } checkpoint)
        {
            storage.WriteText(
                FileNames.StatesDiffer,
                $"No quorum could agree on the state at sequence number {checkpoint}. Run 'pbft doctor' before you delete this file.\n"
            );
            _flushing.SplitAt = null;
        }

        var (began, before) = (JournalMetrics.Begin(), _log.WrittenBytes);
        var snapshot = _log.Write(_flushing);
        if (_log.WrittenBytes > before)
            _metrics.OnFlushed(began, _log.WrittenBytes - before);
        if (snapshot is { } named)
            snapshots.OnRecordDurable(named);
    }

    /// <summary>
    /// Writes a mark, deletes obsolete segments, and starts a due snapshot. With <see cref="JournalOptions.Inline"/>,
    /// the snapshot is saved on this thread.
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
        if (snapshots.TakeDurable() is { } named)
            _log.DeleteCovered(named);
        snapshots.OnFlushed();
        if (options.Inline && snapshots.WriteInline())
        {
            WriteAll();
            AfterFlush();
        }
    }

    private void End(JournalState state, Exception? cause)
    {
        // Wait for the background writes, so that they cannot overlap with the next instance of the journal.
        Task.WhenAll(snapshots.StopAsync(), rows.Writing).GetAwaiter().GetResult();
        _positions?.Close(saves: state == JournalState.Closed && State == JournalState.Healthy);
        lock (_writing) // waits for a flush under way
        {
            if (State is JournalState.Fenced or JournalState.Closed)
                return;
            var isDurable = state == JournalState.Closed && TryFlush() is null;
            lock (_gate)
                (_state, _cause) = (state, cause);
            rows.Discard();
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
