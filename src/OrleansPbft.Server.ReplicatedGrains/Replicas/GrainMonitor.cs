namespace OrleansPbft.Server;

/// <summary>
/// Keeps the recent operations of replicated grains for this silo's operator, logs their failures, and signals changes
/// of the outbox. Thread-safe.
/// </summary>
internal sealed class GrainMonitor(FailureLog failures) : IGrainServiceObserver
{
    /// <summary>How many operations are kept.</summary>
    public const int Kept = 256;

    private readonly Lock _gate = new();
    private readonly SortedList<(long Sequence, int Position), GrainOperationTrace> _operations = [];
    private TaskCompletionSource _outboxChanged = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Ends when the outbox of a replica of this silo next changes.</summary>
    public Task OutboxChanged => Volatile.Read(ref _outboxChanged).Task;

    /// <summary>The latest operations, newest first.</summary>
    public GrainOperationTrace[] Operations
    {
        get
        {
            lock (_gate)
                return [.. _operations.Values.Reverse()];
        }
    }

    public void OnEnded(GrainOperationTrace operation)
    {
        lock (_gate)
        {
            // Each replica in this process reports the operations that it has tried, so reports repeat, in any order.
            if (_operations.TryAdd((operation.Sequence, operation.Position), operation) && _operations.Count > Kept)
                _operations.RemoveAt(0);
        }
    }

    public void OnOutboxChanged() =>
        Interlocked.Exchange(ref _outboxChanged, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

    public void OnFailed(string call, Exception failure) => failures.Report(call, failure);
}
