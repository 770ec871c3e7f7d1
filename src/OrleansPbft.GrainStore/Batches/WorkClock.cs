namespace OrleansPbft.GrainStore;

/// <summary>Tracks when this process should poll for scheduled work. All replicas in the process share one clock.</summary>
internal sealed class WorkClock
{
    private readonly Lock _gate = new();
    private Instant _due = Instant.Never;
    private volatile bool _isPollUnderWay;
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>When the first work is due, and a task that ends when that changes.</summary>
    public (Instant Due, Task Changed) Next
    {
        get
        {
            lock (_gate)
                return (_due, _changed.Task);
        }
    }

    /// <summary>True if a replica has begun to try a poll, and no poll has been executed since.</summary>
    public bool IsPollUnderWay => _isPollUnderWay;

    public void OnPollBegan() => _isPollUnderWay = true;

    /// <summary>
    /// Records when a replica's earliest scheduled work is due. The due time only moves earlier, because the reporting
    /// replica may lag behind the others, and not yet know of earlier work that they have reported.
    /// </summary>
    public void OnScheduled(long? microseconds)
    {
        if (microseconds is not { } due)
            return;
        lock (_gate)
        {
            if (due < _due.Microseconds)
                SetDue(new(due));
        }
    }

    /// <summary>Notes when the next work is due, after a replica has executed a poll.</summary>
    /// <param name="hasRun">
    /// False if the poll found nothing due. Replicas decide that by the batches' timestamps, which can lag behind this
    /// machine's clock. Waiters are then woken only if the due time has changed.
    /// </param>
    public void OnPolled(long? microseconds, bool hasRun)
    {
        _isPollUnderWay = false;
        var due = microseconds is { } next ? new Instant(next) : Instant.Never;
        lock (_gate)
        {
            if (hasRun || due != _due)
                SetDue(due);
        }
    }

    private void SetDue(Instant due)
    {
        _due = due; // may be unchanged, if several work items are due at the same time
        _changed.SetResult();
        _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
