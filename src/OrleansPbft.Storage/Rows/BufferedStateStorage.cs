namespace OrleansPbft.Storage;

/// <summary>The state storage of a durable replica: a database engine with a queue of pending writes in front. Thread-safe.</summary>
/// <remarks>
/// The engine may make a write durable at any time. So a checkpoint's rows stay queued until the journal has the
/// checkpoint's certificate, and only then are released to the engine. Otherwise a crash could leave a state without
/// its certificate. If the disk is full, the writes stay queued too.
/// </remarks>
internal sealed class BufferedStateStorage(IStorageEngine engine) : IStateStorage, IDisposable
{
    private readonly Lock _writing = new(); // serializes writes to the engine; always taken before _gate
    private readonly Lock _gate = new(); // guards the next three fields
    private readonly Queue<(IReadOnlyList<WriteBatch> Batches, RowOverlay Rows)> _queue = [];
    private readonly List<IEngineSnapshot> _snapshots = [];
    private IRowReader? _current; // null if the queue is empty and the next read needs a new engine snapshot
    private long _reportedDamage;
    private long _queued;
    private long _released;
    private long _written; // guarded by _writing
    private volatile bool _hasFailed; // true after a background write has failed, until a retry succeeds

    /// <inheritdoc/>
    /// <exception cref="IOException">The engine cannot be opened.</exception>
    public IRowReader Current
    {
        get
        {
            lock (_gate)
                return _current ??= TakeSnapshot();
        }
    }

    public long Damage => engine.Damage + Volatile.Read(ref _reportedDamage);

    public string? DamageReport => engine.DamageReport;

    public long RepairedDamage { get; set; }

    /// <summary>
    /// True from when corrupt or missing rows are found until the replica has verified its state and fetched any lost
    /// rows from its peers.
    /// </summary>
    public bool IsDamaged => Damage != RepairedDamage;

    /// <summary>How many writes were ever queued.</summary>
    public long Queued => Volatile.Read(ref _queued);

    /// <summary>
    /// How many of the queued writes were released to the engine. The next <see cref="Flush"/> makes all released
    /// writes durable.
    /// </summary>
    public long Released => Volatile.Read(ref _released);

    /// <summary>
    /// The latest background write of <see cref="BeginWriteOut"/>. An I/O error does not fault this task, but makes the
    /// next write retry.
    /// </summary>
    public Task Writing { get; private set; } = Task.CompletedTask;

    /// <summary>True unless writes wait for <see cref="WriteOut"/>.</summary>
    public bool IsEmpty => Released == Queued && !_hasFailed;

    public void ReportDamage() => Interlocked.Increment(ref _reportedDamage);

    public void Write(params IReadOnlyList<WriteBatch> batches)
    {
        lock (_gate)
        {
            var rows = new RowOverlay(batches, Current);
            _queue.Enqueue((batches, rows));
            _current = rows;
            _queued++;
        }
    }

    /// <summary>
    /// Releases all queued writes, and applies them to the engine. The engine is flushed only if a batch requests that.
    /// </summary>
    /// <inheritdoc cref="IStorageEngine.Write"/>
    public void WriteOut()
    {
        ReleaseQueued();
        WriteReleased();
    }

    /// <summary>Hands the queue to the engine on another thread, because a large checkpoint takes up to a second.</summary>
    /// <remarks>
    /// The call first waits for the previous background write. That bounds the queue, and reports a failure to the
    /// caller.
    /// </remarks>
    /// <inheritdoc cref="IStorageEngine.Write"/>
    public void BeginWriteOut()
    {
        if (IsEmpty)
            return;
        bool mustFlush;
        lock (_gate)
            mustFlush = _queue.Any(static write => write.Batches.Any(static batch => batch.Flushes));
        if (mustFlush || _hasFailed)
        {
            WriteOut();
            return;
        }

        WriteReleased();
        ReleaseQueued();
        Writing = LowPriority.Run(() =>
        {
            try
            {
                WriteReleased();
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                _hasFailed = true; // the journal's next flush repeats the write, and reports the error
            }
        });
    }

    /// <summary>Discards the queued writes when the journal closes, because their certificates may not have become durable.</summary>
    public void Discard()
    {
        lock (_writing)
            lock (_gate)
            {
                _queue.Clear();
                _current = null;
                _released = _written = _queued;
            }
    }

    public void Retain(IEnumerable<IRowReader> readers)
    {
        lock (_gate)
        {
            var needed = readers.Append(_current).OfType<IRowReader>().Select(RowOverlay.BottomOf).ToHashSet();
            foreach (var snapshot in _snapshots.Except(needed).Cast<IEngineSnapshot>())
                snapshot.Dispose();
            _snapshots.RemoveAll(snapshot => !needed.Contains(snapshot));
        }
    }

    /// <summary>Writes all released writes to the engine, and makes them durable.</summary>
    /// <inheritdoc cref="IStorageEngine.Write"/>
    public void Flush()
    {
        WriteReleased();
        engine.Flush();
        lock (_gate)
            _current = _queue.Count == 0 ? null : _current; // a damaged database may have been replaced
    }

    /// <summary>Creates a durable copy of the database, with all released writes, in another directory.</summary>
    /// <inheritdoc cref="IStorageEngine.Write"/>
    public void CopyTo(IJournalStorage other)
    {
        Flush();
        engine.CopyTo(other);
    }

    public void Dispose() => engine.Dispose();

    private void ReleaseQueued()
    {
        lock (_gate) // or a slower thread could lower the count again
            Volatile.Write(ref _released, Queued);
    }

    private void WriteReleased()
    {
        lock (_writing)
        {
            while (_written < Released && Peek() is var (batches, rows))
            {
                engine.Write(batches);
                if (batches.Any(static batch => batch.Flushes))
                    engine.Flush();
                lock (_gate)
                {
                    rows.ReplaceBy(TakeSnapshot());
                    _queue.Dequeue();
                    _written++;
                }
            }

            _hasFailed = false;
        }
    }

    private (IReadOnlyList<WriteBatch> Batches, RowOverlay Rows)? Peek()
    {
        lock (_gate)
            return _queue.TryPeek(out var next) ? next : null;
    }

    private IEngineSnapshot TakeSnapshot()
    {
        _snapshots.Add(engine.TakeSnapshot());
        return _snapshots[^1];
    }
}
