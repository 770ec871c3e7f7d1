using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// Has a job load the rows of a proposed batch into the tables' caches, while the replica votes on that batch or tries
/// its grain calls (ADR 0067).
/// </summary>
/// <remarks>
/// Nothing waits for the job: execution reads whichever rows are not cached yet. A faulty primary can cause at most one
/// job for each sequence number, whose keys and bytes are limited.
/// </remarks>
internal sealed class Prefetcher(ReplicaContext context, ReplicatedState state) : ReplicaComponent(context)
{
    /// <summary>How many operations of a batch a job looks at.</summary>
    public const int MaxOperations = 2048;

    /// <summary>How many batches ahead of execution rows are loaded, and how many jobs run at once.</summary>
    public const int MaxJobs = 4;

    private SequenceNumber _lastSeen;
    private SequenceNumber _activeUntil;
    private long _misses;

    private int RunningJobs => Context.Jobs.Count(static job => job is Job<PrefetchResult> { IsDone: false });

    public override void Poll()
    {
        var next = SequenceNumber.Max(_lastSeen, state.LastExecuted).Next;
        for (; next <= state.LastExecuted.Plus(MaxJobs) && FindBatch(next) is { } batch; next = next.Next)
        {
            _lastSeen = next;
            if (!Replica.NeedsState && IsWorthAJob(next, batch) && RunningJobs < MaxJobs)
                Start(batch);
        }
    }

    private static IEnumerable<(int Service, byte[] Key)> PredictKeys(
        Batch batch,
        IReadOnlyList<IStateMachine> services
    )
    {
        foreach (var operation in batch.Requests.SelectMany(static request => request.Operations).Take(MaxOperations))
        {
            if (
                (services.Count == 1 ? 0 : ServiceAddress.Find(operation.Span, services.Count)) is { } index
                && services[index] is IPrefetchedService service
                && service.PredictKey(ServiceAddress.Remove(operation, services.Count).Span)
                    is { Length: > 0 and <= StateEntry.MaxKeyBytes } key
            )
                yield return (index, key);
        }
    }

    private static PrefetchResult Load(
        IEnumerable<(int Service, byte[] Key)> predicted,
        ImmutableArray<RowCache> caches,
        StateSnapshot checkpoint,
        IRowReader rows
    )
    {
        // The storage finds sorted keys faster. And execution takes the keys in another order, so the two threads
        // seldom read the same row at the same time.
        var keys = predicted.ToArray();
        Array.Sort(keys, static (left, right) => left.Key.SequenceCompareTo(right.Key));
        var bytes = 0L;
        try
        {
            foreach (var (service, key) in keys)
            {
                if (caches[service].Find(key) is null)
                    bytes += RowCache.MemoryOf(caches[service].Load(key, checkpoint, rows));
                // All jobs together fill about half of a cache, so they do not evict each other's rows.
                if (bytes > caches[service].MaxBytes / (2 * MaxJobs))
                    break;
            }
        }
        catch (DamagedStateException)
        {
            // The storage has noted the damage. The row is not cached, so execution meets the same error.
        }

        return default;
    }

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
        var misses = state.Caches.Sum(static cache => cache.Misses);
        if (misses - _misses >= Options.MinPrefetchedRows)
            _activeUntil = sequence.Plus(MaxJobs); // several proposals may arrive before another row is read
        _misses = misses;
        return sequence <= _activeUntil;
    }

    private void Start(Batch batch)
    {
        var checkpoint = state.Checkpoint;
        var caches = state.Caches;
        var services = state.Services;
        Context.StartJob(checkpoint, rows => Load(PredictKeys(batch, services), caches, checkpoint, rows));
    }
}

/// <summary>The empty result that identifies a job of the <see cref="Prefetcher"/>.</summary>
internal readonly record struct PrefetchResult;
