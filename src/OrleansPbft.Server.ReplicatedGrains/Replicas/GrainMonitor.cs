namespace OrleansPbft.Server;

/// <summary>
/// Keeps the recent operations of replicated grains for this silo's operator, logs their failures, and signals changes
/// of the outbox. Thread-safe.
/// </summary>
internal sealed class GrainMonitor(FailureLog failures) : IGrainServiceObserver
{
    /// <summary>How many reads are kept, and how many other operations. So reads displace no write.</summary>
    public const int Kept = 256;

    private readonly Lock _gate = new();
    private readonly SortedList<(long Sequence, int Position), GrainOperationTrace> _writes = [];
    private readonly SortedList<(long Sequence, int Position), GrainOperationTrace> _reads = [];
    private TaskCompletionSource _outboxChanged = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Ends when the outbox of a replica of this silo next changes.</summary>
    public Task OutboxChanged => Volatile.Read(ref _outboxChanged).Task;

    /// <summary>The latest operations, newest first.</summary>
    public GrainOperationTrace[] Operations
    {
        get
        {
            lock (_gate)
                return
                [
                    .. _writes.Concat(_reads).OrderByDescending(static one => one.Key).Select(static one => one.Value),
                ];
        }
    }

    public void OnEnded(GrainOperationTrace operation)
    {
        lock (_gate)
        {
            // Each replica in this process reports the operations that it has tried, so reports repeat, in any order.
            var kept = operation.IsReadOnly ? _reads : _writes;
            if (kept.TryAdd((operation.Sequence, operation.Position), operation) && kept.Count > Kept)
                kept.RemoveAt(0);
        }
    }

    public void OnOutboxChanged() =>
        Interlocked.Exchange(ref _outboxChanged, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

    public void OnFailed(string call, Exception failure) => failures.Report(call, failure);
}
