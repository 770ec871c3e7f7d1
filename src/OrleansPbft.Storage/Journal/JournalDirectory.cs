using System.Text;
using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>
/// This process's ownership of one replica's journal. It lasts until this is disposed of, or the process ends.
/// </summary>
/// <remarks>
/// Another process that wants the journal is refused, and told who has it. This process can open the journal again. The
/// fencing token in the journal's head then goes up by one, and whoever holds the earlier opening can no longer append,
/// and so can send nothing more. Thread-safe.
/// </remarks>
internal sealed class JournalDirectory : IDisposable
{
    private const int FirstSegmentBytes = 256 << 10; // of an epoch: callers wait while it is filled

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

    /// <summary>
    /// Takes ownership of a journal in a directory of the file system. The directory is made if it does not exist.
    /// </summary>
    /// <exception cref="JournalInUseException">Another process has it.</exception>
    /// <exception cref="JournalMismatchException">The journal has another version. Nothing was changed.</exception>
    public static JournalDirectory Acquire(
        string path,
        ClusterId cluster,
        ReplicaId replica,
        JournalOptions? options = null
    )
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        return Acquire(new DirectoryStorage(path), cluster, replica, options);
    }

    /// <summary>Takes ownership of a journal in any storage.</summary>
    /// <param name="sharedState">
    /// The storage that a member has for all its epochs. By default it is in this directory.
    /// </param>
    /// <exception cref="ArgumentException">The options contradict themselves.</exception>
    /// <exception cref="JournalInUseException">Another process has it.</exception>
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
            RequireFormat(storage); // before the first write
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
    /// Opens the journal: reads what is there, cuts off what a crash left unfinished, and increments the fencing
    /// token. Whoever opened it earlier can no longer append.
    /// </summary>
    /// <exception cref="JournalDamagedException">
    /// Something that was durable is missing or damaged. Nothing was changed.
    /// </exception>
    /// <exception cref="JournalMismatchException">
    /// It is the journal of another replica or another cluster. Nothing was changed.
    /// </exception>
    /// <exception cref="JournalOutOfSpaceException">There is no room to write the new fencing token.</exception>
    public RecoveredJournal Open()
    {
        lock (_opening)
        {
            var before = _newest?.FencingToken;
            _newest?.Fence(before!.Value + 1); // also ends what that opening was writing, before anything is read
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
                isNew: summary.Records == 0 && layout.Snapshot is null,
                layout.Torn
            );
        }
    }

    /// <summary>
    /// Says which application code executed the journal's requests. Empty if there was none. Setting it is durable.
    /// </summary>
    public string Program
    {
        get => _storage.ReadText(FileNames.Program) ?? "";
        set => _storage.WriteText(FileNames.Program, value);
    }

    /// <summary>
    /// Loads the newest state, unless a start would execute requests again. Changes nothing. Call it before
    /// <see cref="Open"/>.
    /// </summary>
    /// <param name="storage">Has the rows of this directory.</param>
    /// <param name="state">The state after everything that was committed; null if nothing was.</param>
    /// <returns>False if something was prepared after the newest snapshot, because it may have been answered.</returns>
    /// <exception cref="JournalException">The journal is damaged, or not that of this replica.</exception>
    public bool TryLoadFinalState(IStateStorage storage, out StateSnapshot? state)
    {
        var (layout, summary) = Read();
        var stored = new StateStore(storage).State;
        var saved = stored?.Sequence ?? SequenceNumber.Zero;
        var isFinal = summary.HighestPrepared <= saved && !(layout.Snapshot?.Sequence > saved);
        state = isFinal ? stored : null;
        return isFinal;
    }

    /// <summary>Writes a new journal that has nothing but a state, and makes it durable.</summary>
    /// <param name="storage">An empty directory.</param>
    /// <param name="state">The state at which the epoch starts; null if the replica does not have it.</param>
    /// <param name="rows">The member's storage. The state is saved there, unless it is already.</param>
    /// <exception cref="JournalException">There is no room, or the disk has failed.</exception>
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
        // The first flush writes the state, and the second reports a failure.
        for (var flushes = 0; flushes < 2; flushes++)
            journal.Flush();
        if (!isSaved)
            throw new JournalOutOfSpaceException(storage.Name, new StorageFullException());
    }

    /// <summary>Reads a journal without changing it or taking its lock.</summary>
    /// <returns>Its owner, and its records with the newest state first; null if there is no journal.</returns>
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

    /// <summary>
    /// Gives up the ownership. If an opening was not disposed of by then, it can append nothing more.
    /// </summary>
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

    /// <summary>Reads the stored checkpoint, and makes it durable: an earlier opening may have left it in memory.</summary>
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
            return Unknown; // it holds the lock already
        }
    }

    private void WriteOwner()
    {
        using var file = _storage.Create(FileNames.Owner);
        file.Write(0, Encoding.UTF8.GetBytes(_options.Owner + "\n"));
    }

    /// <summary>Refuses a journal of another version. It must not pass for a damaged one, which people would replace.</summary>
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
                $"The journal in {_storage.Name} is of cluster {first.Cluster}, and this is cluster {_cluster}. Use the keys, replicas and service that it was begun with. "
                    + "A new cluster needs another directory. Nothing was changed."
            );
        }

        if (first.Replica != _replica)
        {
            throw new JournalMismatchException(
                $"The journal in {_storage.Name} is of {first.Replica}, and this is {_replica}. Each replica needs a directory of its own."
            );
        }
    }

    /// <summary>Makes durable what was read, and deletes what is not needed.</summary>
    /// <remarks>
    /// Unfinished files are deleted first, because the others need their room and their names. Old segments are
    /// deleted only when the record that makes them unnecessary can no longer be lost.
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
