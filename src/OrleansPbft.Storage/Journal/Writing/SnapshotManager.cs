using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>
/// Decides when a state is saved, and saves one at a time beside the records. Thread-safe.
/// </summary>
/// <remarks>
/// To save a state is to make the engine durable once it has that state, and then to append a record that names it. A fetched state is saved at
/// once, because no records lead to it. The state of a stable checkpoint is saved if the records do not lead to it from
/// the last snapshot, or after <see cref="JournalOptions.MinSnapshotLogBytes"/>.
/// </remarks>
[SuppressMessage(
    "Design",
    "CA1001:Types that own disposable fields should be disposable",
    Justification = "Stopping ends the writer, and the source has neither a timer nor a wait handle."
)]
internal sealed class SnapshotManager(BufferedStateStorage storage, JournalOptions options, JournalSummary summary)
{
    // After a full disk.
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new(); // guards what is marked "gate"
    private readonly ReplayCoverage _coverage = summary.Coverage; // gate
    private readonly CancellationTokenSource _stopping = new();
    private ReplicaJournal? _journal;

    // Gate: how many bytes of segments were used when its checkpoint became stable.
    private long _newestAt = summary.SnapshotAt;
    private PendingSnapshot? _current; // gate: the one being written, until a durable record names it
    private bool _isWritten; // gate: the current one is durable, but its record is not
    private PendingSnapshot? _next; // gate: to be written after the current one
    private SnapshotReference? _durable; // gate: durable, but the segments that it covers are not deleted yet
    private Task _task = Task.CompletedTask; // gate

    /// <summary>How many snapshots became durable.</summary>
    public long Written { get; private set; }

    /// <summary>Sets the journal, which is told of durable snapshots.</summary>
    public void Attach(ReplicaJournal journal) => _journal = journal;

    /// <summary>Notes an appended record, and whether its state is due.</summary>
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

        _journal!.OnStateSaved(record.Sequence); // that state, or a later one, is kept already
    }

    /// <summary>Begins to save the state that is due, if the engine has it now.</summary>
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

    /// <summary>True if the state at <paramref name="sequence"/>, or a later one, is durable.</summary>
    public bool Has(SequenceNumber sequence)
    {
        lock (_gate)
            return _coverage.Snapshot >= sequence.Value;
    }

    /// <summary>
    /// Writes a state, due or not. Nothing may be appended meanwhile. Only for journals with threads.
    /// </summary>
    /// <returns>Completes when the state is durable, or could not be written.</returns>
    public async Task SaveAsync(StateSnapshot snapshot, long usedBytes)
    {
        await IdleAsync().ConfigureAwait(false);
        lock (_gate)
        {
            if (_coverage.Snapshot >= snapshot.Sequence.Value)
                return;
            _next = new(snapshot.Id, IsFetched: false, usedBytes, storage.Queued);
            BeginNext();
        }

        await IdleAsync().ConfigureAwait(false);
    }

    /// <summary>For journals without threads: saves the state that is due, after a flush.</summary>
    /// <returns>True if a replica waits for it, so that the record that names it must be flushed at once.</returns>
    public bool WriteInline() => Unwritten is { } due && !Write() && (due.IsFetched || _next is not null);

    /// <summary>Notes that the record that names a snapshot is durable.</summary>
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

    /// <summary>
    /// Returns the last snapshot that <see cref="OnRecordDurable"/> reported, but only once; otherwise null.
    /// </summary>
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
            task = _task; // no other begins from now on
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

    /// <summary>Completes when no state is being written. One that ends may begin the next.</summary>
    private async Task IdleAsync()
    {
        while (true)
        {
            Task task;
            lock (_gate)
                task = _task;
            if (task.IsCompleted)
                return;
            await task.ConfigureAwait(false);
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
        (_current, _next, _isWritten) = (_next, null, false);
        if (!options.Inline)
            _task = Task.Run(WriteAllAsync);
    }

    private async Task WriteAllAsync()
    {
        while (!_stopping.IsCancellationRequested && Write())
            await Task.Delay(RetryDelay, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The record that names the snapshot needs a flush. A replica that waits for this very state may flush nothing
        // else, so try until there is room.
        while (!_stopping.IsCancellationRequested)
        {
            if (_journal!.TryFlush() is not JournalOutOfSpaceException)
                return; // the replica's next flush reports any other failure
            await Task.Delay(RetryDelay, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Saves the state under way.</summary>
    /// <returns>True if there was no room, and it must be tried again.</returns>
    private bool Write()
    {
        try
        {
            var (state, isFetched, _, _) = Unwritten!;
            storage.Flush();
            // A salvage may have dropped rows. Its original is of use only with the records that a snapshot would delete.
            if (!isFetched && storage.IsDamaged)
                return ShouldRetry();
            AppendRecord(new(state.Sequence, state.Digest));
            return false;
        }
        catch (StorageFullException)
        {
            return ShouldRetry();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            _journal!.Fail(failure);
            return false;
        }
    }

    private void AppendRecord(SnapshotReference reference)
    {
        lock (_gate)
            _isWritten = true;
        _journal!.AppendReference(reference);
    }

    /// <summary>
    /// Handles that a state was not saved. A replica waits for a fetched one, so that is tried until it is kept. For
    /// others, a later checkpoint will do.
    /// </summary>
    /// <remarks>What must be durable are the records. These still find room, or report that there is none.</remarks>
    private bool ShouldRetry()
    {
        lock (_gate)
        {
            if (_current!.IsFetched)
            {
                if (_next?.Writes <= storage.Released)
                    (_current, _next) = (_next with { IsFetched = true }, null);
                return true;
            }

            _current = null;
            BeginNext();
            return false;
        }
    }

    /// <summary>A state that is to be written.</summary>
    /// <param name="IsFetched">True if it was fetched, so that the replica waits for it.</param>
    /// <param name="UsedBytes">How many bytes of segments were used when it was appended.</param>
    /// <param name="Writes">How many writes the engine must have got to have it.</param>
    private sealed record PendingSnapshot(CheckpointId State, bool IsFetched, long UsedBytes, long Writes);
}
