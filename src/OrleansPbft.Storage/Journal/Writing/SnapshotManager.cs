using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Storage;

/// <summary>
/// Decides which checkpoints are saved as snapshots, and saves them one at a time while records are still appended.
/// Thread-safe.
/// </summary>
/// <remarks>
/// <para>A <em>saved snapshot</em> is a checkpoint whose state is durable in the state database. Saving means flushing
/// the state database once it has the checkpoint's rows, and then appending a Snapshot record. In the opposite order, a
/// crash could leave a record that names a lost state.</para>
/// <para>A state that was fetched from peers is saved at once, because the journal cannot replay it. A stable
/// checkpoint is saved if a replay from the last snapshot would not reach it, or after
/// <see cref="JournalOptions.MinSnapshotLogBytes"/> of records.</para>
/// </remarks>
[SuppressMessage(
    "Design",
    "CA1001:Types that own disposable fields should be disposable",
    Justification = "Stopping ends the writer, and the source has neither a timer nor a wait handle."
)]
internal sealed class SnapshotManager(BufferedStateStorage storage, JournalOptions options, JournalSummary summary)
{
    // The pause before another attempt while the disk is full.
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new(); // guards _coverage, and the fields from _newestAt on
    private readonly ReplayCoverage _coverage = summary.Coverage;
    private readonly CancellationTokenSource _stopping = new();
    private ReplicaJournal? _journal;

    // The position in the journal, in bytes, at which the checkpoint of the newest snapshot became stable.
    private long _newestAt = summary.SnapshotAt;
    private PendingSnapshot? _current; // the snapshot being saved, until its Snapshot record is durable
    private bool _isWritten; // true once the state of _current is durable
    private PendingSnapshot? _next; // the snapshot to save after _current
    private SnapshotReference? _durable; // a saved snapshot whose obsolete segments are not deleted yet
    private Task _task = Task.CompletedTask;

    /// <summary>How many snapshots became durable.</summary>
    public long Written { get; private set; }

    /// <summary>Sets the journal, which is told of durable snapshots.</summary>
    public void Attach(ReplicaJournal journal) => _journal = journal;

    /// <summary>Tracks an appended record. If the record carries a state, schedules a snapshot when one is due.</summary>
    public void OnAppended(in JournalRecord record, long usedBytes)
    {
        lock (_gate)
        {
            _coverage.Note(record.Kind, record.Sequence.Value, record.Digest, record.Subject is PrePrepare);
            if (record.Subject is not StateSnapshot snapshot)
                return;
            var isFetched = record.Kind == JournalRecordKind.StateFetched;
            var due = new PendingSnapshot(snapshot.Id, isFetched, usedBytes, storage.Queued);
            if (snapshot.Sequence.Value > _coverage.Snapshot)
            {
                if (!due.IsFetched && !IsDue(due))
                    return;
                _next = due;
                return;
            }

            if (!due.IsFetched)
                return;
        }

        _journal!.OnStateSaved(record.Sequence); // the fetched state, or a later state, is already durable
    }

    /// <summary>
    /// Starts the scheduled snapshot, if its rows have been released to the database. Rows are held back until the
    /// journal has flushed their checkpoint's certificate.
    /// </summary>
    public void OnFlushed()
    {
        lock (_gate)
            BeginNext();
    }

    /// <inheritdoc cref="ReplayCoverage.HasBatch"/>
    public bool HasBatch(in JournalRecord record)
    {
        lock (_gate)
            return _coverage.HasBatch(record.Sequence.Value, record.Digest);
    }

    /// <summary>
    /// Saves the due snapshot on the calling thread. Called after a flush if <see cref="JournalOptions.Inline"/> is
    /// set.
    /// </summary>
    /// <returns>
    /// True if the Snapshot record must be flushed at once, because the replica or another snapshot is waiting for it.
    /// </returns>
    public bool WriteInline() => Unwritten is { } due && TryComplete() && (due.IsFetched || _next is not null);

    public void OnRecordDurable(in SnapshotReference snapshot)
    {
        lock (_gate)
        {
            Invariant.Require(_current is not null && _isWritten, "a Snapshot record follows its durable state");
            Invariant.RequireEqual(snapshot.Sequence, _current.State.Sequence, "one state is saved at a time");
            Invariant.RequireAbove(snapshot.Sequence.Value, _coverage.Snapshot, "saved states only advance");
            _durable = snapshot;
            _newestAt = _current.UsedBytes;
            _coverage.OnSnapshot(snapshot.Sequence.Value);
            _current = null;
            Written++;
            if (_next?.State.Sequence <= snapshot.Sequence)
                _next = null;
            BeginNext();
        }

        _journal!.OnStateSaved(snapshot.Sequence);
    }

    /// <summary>Returns the last snapshot that <see cref="OnRecordDurable"/> reported, but only once; otherwise null.</summary>
    public SnapshotReference? TakeDurable()
    {
        lock (_gate)
        {
            var durable = _durable;
            _durable = null;
            return durable;
        }
    }

    /// <summary>Stops writing. Completes when nothing is being written.</summary>
    public async Task StopAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        Task task;
        lock (_gate)
            task = _task; // no new task starts after the cancellation
        await task.ConfigureAwait(false);
    }

    /// <summary>The state that is being written, or is about to be.</summary>
    private PendingSnapshot? Unwritten
    {
        get
        {
            lock (_gate)
                return _isWritten ? null : _current;
        }
    }

    private bool IsDue(PendingSnapshot due) =>
        _current is null
        && _next is null
        && (
            due.State.Sequence.Value > _coverage.ReplayableTo
            || due.UsedBytes - _newestAt >= options.MinSnapshotLogBytes
        );

    private void BeginNext()
    {
        if (
            _current is not null
            || _next is null
            || _next.Writes > storage.Released
            || _stopping.IsCancellationRequested
        )
            return;
        _current = _next;
        _next = null;
        _isWritten = false;
        if (!options.Inline)
            _task = Task.Run(WriteAllAsync);
    }

    private async Task WriteAllAsync()
    {
        while (!_stopping.IsCancellationRequested && !TryComplete())
            await Task.Delay(RetryDelay, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The Snapshot record still needs a flush. A replica that is waiting for this state may never flush on its own,
        // so the flush is retried here until the disk has space.
        while (!_stopping.IsCancellationRequested)
        {
            if (_journal!.TryFlush() is not JournalOutOfSpaceException)
                return; // the replica's next flush reports any other failure
            await Task.Delay(RetryDelay, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Flushes the state database, and appends the Snapshot record for the current snapshot.</summary>
    /// <returns>True if the snapshot was saved or dropped, or the journal failed. False if it needs a retry.</returns>
    private bool TryComplete()
    {
        try
        {
            var (state, isFetched, _, _) = Unwritten!;
            storage.Flush();
            // A damaged database may have been replaced by a copy of only its readable rows. If the original becomes
            // readable again, a restart returns to it, and must replay the records that this snapshot would let us
            // delete. So the snapshot is skipped.
            if (!isFetched && storage.IsDamaged)
                return TryDrop();
            AppendRecord(new(state.Sequence, state.Digest));
            return true;
        }
        catch (StorageFullException)
        {
            return TryDrop();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            _journal!.Fail(failure);
            return true;
        }
    }

    private void AppendRecord(SnapshotReference reference)
    {
        lock (_gate)
            _isWritten = true;
        _journal!.AppendReference(reference);
    }

    /// <summary>
    /// Drops a snapshot that could not be saved, in favour of a later checkpoint. Returns false for a fetched state,
    /// which must be retried because the replica waits for it.
    /// </summary>
    /// <remarks>Dropping a snapshot is safe, because the records remain. Their own flush reports a full disk.</remarks>
    private bool TryDrop()
    {
        lock (_gate)
        {
            if (_current!.IsFetched)
            {
                if (_next?.Writes <= storage.Released)
                    (_current, _next) = (_next with { IsFetched = true }, null);
                return false;
            }

            _current = null;
            BeginNext();
            return true;
        }
    }

    /// <summary>A checkpoint that is scheduled to be saved.</summary>
    /// <param name="IsFetched">True if the state was fetched from peers. The replica waits until such a state is saved.</param>
    /// <param name="UsedBytes">The position in the journal, in bytes, when the checkpoint's record was appended.</param>
    /// <param name="Writes">
    /// The value that <see cref="BufferedStateStorage.Released"/> must reach for a flush to include this state.
    /// </param>
    private sealed record PendingSnapshot(CheckpointId State, bool IsFetched, long UsedBytes, long Writes);
}
