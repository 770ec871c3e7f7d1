namespace OrleansPbft.Core;

/// <summary>
/// Starts a job that loads the rows of a proposed batch into the tables' caches, while the replica votes on that batch,
/// runs its trial, or executes earlier batches (docs/internals/persistence.md#work-on-other-threads). The batch is
/// executed once the job has ended.
/// </summary>
/// <remarks>
/// A faulty primary can cause at most one job for each sequence number, whose keys and bytes are limited. A backup's
/// request timer runs while execution waits. Executing earlier would read half of the rows one by one on the node's
/// thread, without more throughput. Grains that arguments name are not loaded, because that would decode the arguments
/// twice.
/// </remarks>
internal sealed class Prefetcher(ReplicaContext context, ReplicatedState state) : ReplicaComponent(context)
{
    /// <summary>How many operations of a batch a job looks at, unless a draft may have more.</summary>
    public const int MaxOperations = 2048;

    /// <summary>How many batches ahead of execution rows are loaded, and how many jobs run at once.</summary>
    public const int MaxJobs = 4;

    /// <summary>How many keys RocksDB looks up together.</summary>
    public const int KeysPerRead = 32;

    /// <summary>With fewer misses than one in so many look-ups, predicting the keys costs more than it saves.</summary>
    private const int LookupsPerMiss = 4;

    private readonly List<(SequenceNumber Sequence, Job Job)> _jobs = [];
    private SequenceNumber _lastSeen;
    private SequenceNumber _activeUntil;
    private (long Lookups, long Misses) _counted;

    public bool IsLoading(SequenceNumber sequence)
    {
        foreach (var (loaded, job) in _jobs)
        {
            if (loaded == sequence && !job.IsDone)
                return true;
        }

        return false;
    }

    public override void Poll()
    {
        _jobs.RemoveAll(static entry => entry.Job.IsDone);
        var next = SequenceNumber.Max(_lastSeen, state.LastExecuted).Next;
        for (; next <= state.LastExecuted.Plus(MaxJobs) && FindBatch(next) is { } batch; next = next.Next)
        {
            _lastSeen = next;
            if (!Replica.NeedsState && IsWorthAJob(next, batch) && _jobs.Count < MaxJobs)
                _jobs.Add((next, Start(batch)));
        }
    }

    private static PrefetchResult Load(
        Batch batch,
        int maxOperations,
        IReadOnlyList<IReplicatedService> services,
        ImmutableArray<RowCache> caches,
        StateSnapshot checkpoint,
        IRowReader rows
    )
    {
        try
        {
            var byService = batch
                .Requests.SelectMany(
                    static request => request.Operations,
                    static (request, bytes) => (request.Id.Client, Bytes: bytes)
                )
                .Take(maxOperations)
                .GroupBy(operation =>
                    services.Count == 1 ? 0 : ServiceAddress.Find(operation.Bytes.Span, services.Count)
                );
            foreach (var addressed in byService)
            {
                if (addressed.Key is not { } index || services[index] is not IPrefetchedService service)
                    continue;
                var operations = addressed.Select(operation =>
                    (operation.Client, ServiceAddress.Remove(operation.Bytes, services.Count))
                );
                var keys =
                    service is IEndorsedService && batch.Outcome is { } outcome
                        ? ReplacedKeys(outcome)
                        : service.PredictKeys(operations);
                var expiring = service.PredictExpiring(batch.Timestamp, addressed.Count(), range =>
                    rows.Scan(caches[index].Table, range)
                );
                Load(caches[index], [keys, expiring], checkpoint, rows);
            }
        }
        catch (DamagedStateException)
        {
            // The storage has noted the damage. The row is not cached, so execution meets the same error.
        }

        return default;
    }

    private static void Load(
        RowCache cache,
        IEnumerable<IEnumerable<byte[]>> rounds,
        StateSnapshot checkpoint,
        IRowReader rows
    )
    {
        // All jobs together fill about half of a cache, so they do not evict each other's rows.
        var room = cache.MaxBytes / (2 * MaxJobs);
        foreach (var keys in rounds)
        {
            // Neighbouring keys share the storage's blocks of filters and indexes.
            var missing = keys.Where(key => key.Length is > 0 and <= Row.MaxKeyBytes && !cache.Contains(key)).ToArray();
            Array.Sort(missing, static (left, right) => left.SequenceCompareTo(right));
            foreach (var chunk in missing.Chunk(KeysPerRead))
            {
                if ((room -= cache.LoadAll(chunk, checkpoint, rows)) < 0)
                    return;
            }
        }
    }

    /// <summary>A replica that has not run the calls reads only these rows.</summary>
    private static IEnumerable<byte[]> ReplacedKeys(BatchOutcome outcome) =>
        outcome.Writes.Where(static write => !write.IsKnown).Select(static write => write.Key.ToArray());

    private Batch? FindBatch(SequenceNumber sequence) =>
        Replica.RunningJob is Trial trial && trial.Sequence == sequence
            ? trial.Draft
            : Replica.FindSlot(sequence)?.Proposal?.Batch;

    /// <summary>
    /// Returns true for a large batch, if recent batches have missed the caches often. So a state that fits into the
    /// caches causes no jobs.
    /// </summary>
    private bool IsWorthAJob(SequenceNumber sequence, Batch batch)
    {
        if (batch.Requests.Sum(static request => request.Operations.Length) < Options.MinPrefetchedRows)
            return false;
        var counts = (
            Lookups: state.Caches.Sum(static cache => cache.Counts.Lookups),
            Misses: state.Caches.Sum(static cache => cache.Counts.Misses)
        );
        var (lookups, misses) = (counts.Lookups - _counted.Lookups, counts.Misses - _counted.Misses);
        if (misses >= Math.Max(Options.MinPrefetchedRows, lookups / LookupsPerMiss))
            _activeUntil = sequence.Plus(MaxJobs); // several proposals may arrive before another row is read
        _counted = counts;
        return sequence <= _activeUntil;
    }

    private Job<PrefetchResult> Start(Batch batch)
    {
        var checkpoint = state.Checkpoint;
        var caches = state.Caches;
        var services = state.Services;
        var operations = Math.Max(MaxOperations, Options.MaxDraftCalls);
        return Context.StartJob(checkpoint, rows => Load(batch, operations, services, caches, checkpoint, rows));
    }
}

/// <summary>The empty result that identifies a job of the <see cref="Prefetcher"/>.</summary>
internal readonly record struct PrefetchResult;
