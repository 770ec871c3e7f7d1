using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>The journal of one replica in a storage. <see cref="JournalDirectory.Open"/>
/// opens it. Thread-safe.</summary>
/// <remarks>
/// An append only copies into memory. A flush writes everything that was appended before it, with one write and one
/// flush of the disk, and serves everybody who asked before it began. What is appended meanwhile waits for the next
/// flush. Another thread saves snapshots beside this.
/// </remarks>
[SuppressMessage(
    "Design",
    "CA1001:Types that own disposable fields should be disposable",
    Justification = "It is: asynchronously."
)]
internal sealed class ReplicaJournal : IReplicaJournal, IAsyncDisposable
{
    private readonly string _directory;
    private readonly JournalOptions _options;
    private readonly JournalMetrics _metrics;
    private readonly RecordCodec _codec;
    private readonly LogWriter _log; // writing
    private readonly BufferedPageStorage _pages;
    private readonly SnapshotManager _snapshots;
    private readonly Lock _writing = new(); // guards what is marked "writing"; taken before the gate if both are
    private readonly object _gate = new(); // guards what is marked "gate"
    private readonly Thread? _thread;
    private RecordBuffer _appending = new(); // gate
    private RecordBuffer _flushing = new(); // writing; swapped under the gate too
    private TaskCompletionSource? _nextFlush; // gate: for those who wait for the next flush
    private TaskCompletionSource? _currentFlush; // gate: for those who wait for the flush under way
    private JournalState _state; // gate
    private Exception? _cause; // gate: why it is in this state
    private bool _closing; // gate
    private long _recordsAppended; // gate
    private long _bytesAppended; // gate
    private long _flushesAsked; // gate

    internal ReplicaJournal(
        IJournalStorage storage,
        LogWriter log,
        BufferedPageStorage pages,
        SnapshotManager snapshots,
        ClusterId cluster,
        ReplicaId replica,
        JournalOptions options
    )
    {
        _directory = storage.Name;
        _options = options;
        _metrics = new(replica);
        _codec = new(cluster);
        _log = log;
        _pages = pages;
        _snapshots = snapshots;
        if (options.Inline)
            return;
        _thread = new(FlushWhenAsked) { IsBackground = true, Name = $"journal of {replica}" };
        _thread.Start();
    }

    /// <summary>Which opening of the journal this is: 1, 2, 3 ...</summary>
    public long FencingToken => _log.FencingToken;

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

    public bool HasUnwrittenPages => !_pages.IsEmpty;

    public void Append(in JournalRecord record)
    {
        if (record.Kind == JournalRecordKind.None)
            throw new ArgumentException("The record records nothing.", nameof(record));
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
            _appending.HasFetchedPages |= record.Kind == JournalRecordKind.StateFetched;
            _recordsAppended++;
            _bytesAppended += RecordHead.FrameBytesOf(bodyBytes);
        }

        _snapshots.OnAppended(record, _log.UsedBytes);
    }

    public ValueTask FlushAsync(CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        Task flush;
        lock (_gate)
        {
            if (HasEnded)
                return ValueTask.FromException(Refusal());
            _pages.HasWriter = true;
            if (_appending.Count == 0 && _state == JournalState.Healthy && _pages.IsEmpty)
            {
                if (_currentFlush is null)
                    return ValueTask.CompletedTask;
                flush = _currentFlush.Task; // everything that was appended is in the flush under way
            }
            else
            {
                _nextFlush ??= new(TaskCreationOptions.RunContinuationsAsynchronously);
                flush = _nextFlush.Task;
                if (_thread is not null)
                    Monitor.Pulse(_gate);
            }

            _flushesAsked++;
        }

        if (_thread is null)
            FlushOnce();
        return new(flush.IsCompleted ? flush : flush.WaitAsync(cancellationToken));
    }

    /// <summary>
    /// Writes the state of the last stable checkpoint now, so that the next start need not execute what led to it.
    /// </summary>
    /// <exception cref="JournalException">The journal failed, or has no room for the state.</exception>
    public async Task SaveAsync(StateSnapshot state, CancellationToken cancellationToken)
    {
        await _snapshots.SaveAsync(state, _log.UsedBytes).WaitAsync(cancellationToken).ConfigureAwait(false);
        await FlushAsync(cancellationToken).ConfigureAwait(false); // reports a failure
        if (!_snapshots.Has(state.Sequence))
            throw new JournalOutOfSpaceException(_directory, new StorageFullException());
    }

    /// <summary>Makes durable what was appended, marks that it is, and closes the files.</summary>
    public async ValueTask DisposeAsync()
    {
        await _snapshots.StopAsync().ConfigureAwait(false);
        await Task.Run(() => End(JournalState.Closed, cause: null)).ConfigureAwait(false);
    }

    /// <summary>
    /// Ends this opening, because <paramref name="newest"/> begins. What is not durable by now never will be.
    /// </summary>
    internal void Fence(long newest)
    {
        // Opening is synchronous, and must not begin before the last write of the opening that it ends.
        _snapshots.StopAsync().GetAwaiter().GetResult();
        End(JournalState.Fenced, new JournalFencedException(FencingToken, newest));
    }

    /// <summary>Appends the journal's own record that names a snapshot.</summary>
    internal void AppendReference(in SnapshotReference snapshot)
    {
        lock (_gate)
        {
            if (HasEnded)
                return;
            snapshot.Write(_appending.Add(RecordKinds.Snapshot, snapshot.Bytes, snapshot.Sequence.Value));
            _appending.ComputeChecksum();
        }
    }

    /// <summary>Notes that something failed outside the flushes. No further flush may succeed.</summary>
    internal void Fail(Exception failure)
    {
        lock (_gate)
        {
            if (HasEnded)
                return;
            (_state, _cause) = (JournalState.Failed, failure);
            Monitor.PulseAll(_gate);
        }
    }

    private bool HasEnded => _state is JournalState.Failed or JournalState.Fenced or JournalState.Closed;

    private Exception Refusal() =>
        _state switch
        {
            JournalState.Fenced => _cause!,
            JournalState.Closed => new ObjectDisposedException(nameof(ReplicaJournal)),
            JournalState.OutOfSpace => new JournalOutOfSpaceException(_directory, _cause!),
            _ => new JournalFailedException(_directory, _cause!),
        };

    private void FlushWhenAsked()
    {
        while (true)
        {
            lock (_gate)
            {
                while (_nextFlush is null && !_closing && !HasEnded)
                    Monitor.Wait(_gate);
                if (_nextFlush is null)
                    return;
            }

            try
            {
                FlushOnce();
            }
            catch (UnreachableException violation)
            {
                CompleteFlush(JournalState.Failed, violation); // halts this replica, and not the whole process
            }
        }
    }

    /// <summary>Makes one flush for everybody who asked before it began.</summary>
    private void FlushOnce()
    {
        lock (_writing)
        {
            try
            {
                WriteAll();
                CompleteFlush(JournalState.Healthy, cause: null);
                AfterFlush();
            }
            catch (StorageFullException full)
            {
                CompleteFlush(JournalState.OutOfSpace, full);
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                CompleteFlush(JournalState.Failed, failure); // never retried, see JournalFailedException
            }
        }
    }

    private void WriteAll()
    {
        var hasUnwritten = !_flushing.IsDone; // records that found no room before
        lock (_gate)
        {
            _currentFlush = _nextFlush;
            _nextFlush = null;
            if (HasEnded)
                return; // those who asked are told why
            if (!hasUnwritten)
                Swap();
        }

        Write();
        _pages.WriteOut();
        if (!hasUnwritten)
            return;
        lock (_gate)
            Swap();
        Write();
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
            _log.WriteDivergedCopy(_pages);
            _flushing.NeedsDivergedCopy = false;
        }

        // No snapshot can do this: the one of a repaired state may be saved already, or be under way without these
        // pages.
        if (_flushing.HasFetchedPages)
        {
            _pages.Flush();
            _flushing.HasFetchedPages = false;
        }

        var (began, before) = (JournalMetrics.Begin(), _log.WrittenBytes);
        var snapshot = _log.Write(_flushing);
        if (_log.WrittenBytes > before)
            _metrics.OnFlushed(began, _log.WrittenBytes - before);
        if (snapshot is { } named)
            _snapshots.OnRecordDurable(named);
    }

    private void CompleteFlush(JournalState state, Exception? cause)
    {
        TaskCompletionSource? completed;
        Exception? refusal = null;
        lock (_gate)
        {
            if (!HasEnded)
                (_state, _cause) = (state, cause);
            if (_state != JournalState.Healthy)
                refusal = Refusal();
            completed = _currentFlush;
            _currentFlush = null;
        }

        if (refusal is null)
            completed?.TrySetResult();
        else
            completed?.TrySetException(refusal);
    }

    /// <summary>
    /// Does what nobody waits for: marks that everything is durable, deletes what is no longer needed, and saves a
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
        if (_options.Inline && _snapshots.WriteInline())
            FlushOnce();
    }

    private void End(JournalState state, Exception? cause)
    {
        lock (_gate)
        {
            if (_state is JournalState.Fenced or JournalState.Closed)
                return;
            _closing = true;
            var hasUnwritten = _appending.Count > 0 || _state == JournalState.OutOfSpace;
            if (state == JournalState.Closed && !HasEnded && hasUnwritten)
                _nextFlush ??= new(TaskCreationOptions.RunContinuationsAsynchronously);

            Monitor.PulseAll(_gate);
        }

        if (state == JournalState.Closed && _thread is null)
            FlushOnce();
        if (state == JournalState.Closed)
            _thread?.Join();
        lock (_writing) // waits for a flush under way
        {
            var wasHealthy = State == JournalState.Healthy;
            CompleteFlush(state, cause);
            FailNextFlush();
            _pages.HasWriter = false;
            if (wasHealthy && state == JournalState.Closed)
                MarkAndClose();
            else
                _log.Dispose();
        }

        if (_thread != Thread.CurrentThread)
            _thread?.Join();
    }

    private void FailNextFlush()
    {
        lock (_gate)
        {
            _nextFlush?.TrySetException(Refusal());
            _nextFlush = null;
            Monitor.PulseAll(_gate);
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
