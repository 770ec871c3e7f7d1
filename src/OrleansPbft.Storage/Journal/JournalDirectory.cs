namespace OrleansPbft.Storage;

/// <summary>Holds the exclusive lock on one replica's journal, until disposal or the end of the process. Thread-safe.</summary>
/// <remarks>
/// Two writers of one journal could cast conflicting votes. The file lock keeps other processes out. Within this
/// process, each <see cref="Open"/> increments the fencing token and fences the previous <see cref="ReplicaJournal"/>.
/// A fenced journal refuses appends, so its replica can no longer vote.
/// </remarks>
internal sealed class JournalDirectory : IDisposable
{
    // Each epoch has its own journal. Its first segment file is small, because clients wait during an epoch change
    // while that file is preallocated.
    private const int FirstSegmentBytes = 256 << 10;

    private readonly IJournalStorage _storage;
    private readonly ClusterId _cluster;
    private readonly ReplicaId _replica;
    private readonly JournalOptions _options;
    private readonly IDisposable _lock;
    private readonly BufferedStateStorage _state;
    private readonly bool _ownsState;
    private readonly Lock _opening = new();
    private ReplicaJournal? _newest; // guarded by _opening

    private JournalDirectory(
        IJournalStorage storage,
        ClusterId cluster,
        ReplicaId replica,
        JournalOptions options,
        IDisposable held,
        BufferedStateStorage? sharedState
    )
    {
        _storage = storage;
        _cluster = cluster;
        _replica = replica;
        _options = options;
        _lock = held;
        (_state, _ownsState) = (sharedState ?? new(storage.CreateEngine()), sharedState is null);
    }

    /// <summary>Takes ownership of a journal.</summary>
    /// <param name="sharedState">
    /// The state database that the journals of all epochs share. By default, the journal has its own database in its
    /// directory.
    /// </param>
    /// <exception cref="ArgumentException">An option is out of range.</exception>
    /// <exception cref="JournalInUseException">Another process has locked the journal.</exception>
    /// <exception cref="JournalMismatchException">The journal has another version. Nothing was changed.</exception>
    public static JournalDirectory Acquire(
        IJournalStorage storage,
        ClusterId cluster,
        ReplicaId replica,
        JournalOptions? options = null,
        BufferedStateStorage? sharedState = null
    )
    {
        options ??= new();
        if (
            options.SegmentBytes is < JournalOptions.MinSegmentBytes or > 1 << 30
            || options.SegmentBytes % SegmentHead.Bytes != 0
        )
        {
            throw new ArgumentException(
                $"SegmentBytes ({options.SegmentBytes}) must be {JournalOptions.MinSegmentBytes} to {1 << 30}, and a multiple of {SegmentHead.Bytes}.",
                nameof(options)
            );
        }

        if (options.MinSnapshotLogBytes < 0)
            throw new ArgumentException(
                $"MinSnapshotLogBytes ({options.MinSnapshotLogBytes}) must be 0 or more.",
                nameof(options)
            );
        if (storage.TryLock(FileNames.Lock) is not { } held)
            throw new JournalInUseException(storage.Name, ReadOwner(storage));
        var directory = new JournalDirectory(storage, cluster, replica, options, held, sharedState);
        try
        {
            RequireFormat(storage); // before any write, so that a journal of another version stays unchanged
            directory.WriteOwner();
            return directory;
        }
        catch
        {
            held.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Opens the journal: reads the existing records, truncates an incomplete last write, and increments the fencing
    /// token. A journal instance from an earlier call can no longer append.
    /// </summary>
    /// <exception cref="JournalDamagedException">
    /// Something that was durable is missing or damaged. Nothing was changed.
    /// </exception>
    /// <exception cref="JournalMismatchException">
    /// It is the journal of another replica or another cluster. Nothing was changed.
    /// </exception>
    /// <exception cref="JournalOutOfSpaceException">There is no disk space to write the new fencing token.</exception>
    public RecoveredJournal Open()
    {
        lock (_opening)
        {
            var before = _newest?.FencingToken;
            _newest?.Fence(before!.Value + 1); // waits for the old instance's writes, so the read below sees them
            _newest = null;
            var (layout, summary) = Read();
            var store = OpenStore();
            var log = OpenWriter(layout, summary);
            var snapshots = new SnapshotManager(_state, _options, summary);
            _newest = new(_storage, log, _state, snapshots, _cluster, _replica, _options);
            snapshots.Attach(_newest);
            log.Start(_newest.Fail);
            return new(
                _newest,
                new RecoveredRecords(_storage, layout, store, _cluster),
                IsNew: summary.Records == 0 && layout.Snapshot is null,
                layout.Torn
            );
        }
    }

    /// <summary>Identifies the application code that last ran with this journal, or is empty. The setter writes durably.</summary>
    public string Program
    {
        get => _storage.ReadText(FileNames.Program) ?? "";
        set => _storage.WriteText(FileNames.Program, value);
    }

    /// <summary>Reads the records without changing a file. Call it before <see cref="Open"/>.</summary>
    /// <exception cref="JournalException">The journal is damaged, or not that of this replica.</exception>
    public IEnumerable<JournalRecord> ReadRecords() =>
        new RecoveredRecords(_storage, Read().Layout, new(new MemoryStateStorage()), _cluster);

    /// <summary>Creates the durable journal of a new epoch, which has the initial state and no votes.</summary>
    /// <param name="storage">An empty directory.</param>
    /// <param name="state">The state at which the epoch starts; null if the replica does not have it.</param>
    /// <param name="rows">
    /// The state database that all epochs share. The state is copied there unless the database already has it.
    /// </param>
    /// <exception cref="JournalException">There is no disk space, or the disk has failed.</exception>
    public static void Create(
        IJournalStorage storage,
        ClusterId cluster,
        ReplicaId replica,
        StateSnapshot? state,
        JournalOptions options,
        BufferedStateStorage rows
    )
    {
        options = options with { Inline = true, SegmentBytes = Math.Min(options.SegmentBytes, FirstSegmentBytes) };
        using var directory = Acquire(storage, cluster, replica, options, rows);
        var journal = directory.Open().Journal;
        if (state is null)
            return;
        var isSaved = false;
        state = state.CopyTo(rows);
        journal.OnStateSaved = _ => isSaved = true;
        journal.Append(new(JournalRecordKind.StateFetched, View.Initial, state.Sequence, state.Digest, state));
        // The first flush saves the state. A failure during that save is reported only by the second flush.
        for (var flushes = 0; flushes < 2; flushes++)
            journal.Flush();
        if (!isSaved)
            throw new JournalOutOfSpaceException(storage.Name, new StorageFullException());
    }

    /// <summary>Reads a journal without changing it or taking its lock.</summary>
    /// <returns>
    /// The journal's epoch id, replica and records. The records begin with the newest checkpoint whose state was saved
    /// in the database. Null if there is no journal.
    /// </returns>
    /// <exception cref="JournalDamagedException">Something that was durable is missing or damaged.</exception>
    public static (ClusterId Epoch, ReplicaId Replica, IEnumerable<JournalRecord> Records)? ReadOnly(
        IJournalStorage storage,
        StateStore store
    )
    {
        RequireFormat(storage);
        var layout = JournalLayout.Read(storage);
        if (layout.Segments is not [var first, ..])
            return null;
        return (first.Cluster, first.Replica, new RecoveredRecords(storage, layout, store, first.Cluster));
    }

    /// <summary>Releases the lock. A journal instance that is still open is fenced, and can no longer append.</summary>
    public void Dispose()
    {
        lock (_opening)
        {
            _newest?.Fence(_newest.FencingToken + 1);
            _newest = null;
            if (_ownsState)
                _state.Dispose();
            _lock.Dispose();
        }
    }

    private (JournalLayout Layout, JournalSummary Summary) Read()
    {
        var layout = JournalLayout.Read(_storage);
        RequireOwnJournal(layout);
        return (layout, JournalSummary.Read(_storage, layout));
    }

    /// <summary>
    /// Flushes the state database and reads its checkpoint. An earlier journal instance may have left that checkpoint
    /// only in the database's memory.
    /// </summary>
    private StateStore OpenStore()
    {
        try
        {
            _state.Flush();
            return new(_state);
        }
        catch (StorageFullException full)
        {
            throw JournalOutOfSpaceException.AtStart(_storage.Name, _options.SegmentBytes, full);
        }
    }

    internal static string ReadOwner(IJournalStorage storage)
    {
        const string Unknown = "a process that has not written its name yet";
        try
        {
            return storage.ReadOwner() is { Length: > 0 } owner ? owner : Unknown;
        }
        catch (IOException)
        {
            return Unknown; // the other process takes the lock before it writes the owner file
        }
    }

    private void WriteOwner()
    {
        using var file = _storage.Create(FileNames.Owner);
        file.Write(0, Encoding.UTF8.GetBytes(_options.Owner + "\n"));
    }

    /// <summary>
    /// Refuses a journal with another format version. Such a journal must not be reported as damaged, or an operator
    /// might discard it.
    /// </summary>
    internal static void RequireFormat(IJournalStorage storage)
    {
        foreach (var name in storage.List().Where(static name => FileNames.IsSegment(name, out _)))
        {
            using var file = storage.Open(name);
            var block = new byte[SegmentHead.Bytes];
            if (SegmentHead.FindOtherVersion(block.AsSpan(0, file.Read(0, block))) is { } other)
                throw new JournalMismatchException(
                    $"The journal in {storage.Name} cannot be used. {other} Nothing was changed."
                );
        }
    }

    private void RequireOwnJournal(JournalLayout layout)
    {
        if (layout.Segments is not [var first, ..])
            return;
        if (first.Cluster != _cluster)
        {
            throw new JournalMismatchException(
                $"The journal in {_storage.Name} belongs to cluster {first.Cluster}, but this is cluster {_cluster}. Use the keys, replicas and service that it was created with, and do not change LedgerMiB from or to 0. "
                    + "A new cluster needs another directory. Nothing was changed."
            );
        }

        if (first.Replica != _replica)
        {
            throw new JournalMismatchException(
                $"The journal in {_storage.Name} belongs to {first.Replica}, but this is {_replica}. Each replica needs a directory of its own."
            );
        }
    }

    /// <summary>Opens the log for writing, which makes the recovered records durable, and deletes leftover files.</summary>
    /// <remarks>
    /// Temporary files are deleted first, because the writer needs their space and their names. A segment is obsolete
    /// once a Snapshot record says that the database has the state after the segment's batches. Such segments are
    /// deleted last, when that record is certainly durable.
    /// </remarks>
    private LogWriter OpenWriter(JournalLayout layout, JournalSummary summary)
    {
        _storage.DeleteUnneeded(layout.Leftovers.Where(FileNames.IsUnfinished), _replica);
        try
        {
            var allocator = new SegmentAllocator(_storage, _cluster, _replica, _options);
            var log = new LogWriter(_storage, allocator, layout, summary, layout.FencingToken + 1);
            _storage.DeleteUnneeded(layout.Leftovers.Where(static name => !FileNames.IsUnfinished(name)), _replica);
            return log;
        }
        catch (StorageFullException full)
        {
            throw JournalOutOfSpaceException.AtStart(_storage.Name, _options.SegmentBytes, full);
        }
    }
}
