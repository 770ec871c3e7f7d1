namespace OrleansPbft.ReplicatedGrains;

/// <summary>Tracks when this process should poll the cluster for reminders. Its replicas share it.</summary>
internal sealed class ReminderClock
{
    private readonly Lock _gate = new();
    private Instant _due = Instant.Never;
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>When the first reminder is due, and a task that ends when that changes.</summary>
    public (Instant Due, Task Changed) Next
    {
        get
        {
            lock (_gate)
                return (_due, _changed.Task);
        }
    }

    /// <summary>
    /// Notes when a replica's first work is due. It only moves the time earlier, because that replica may lag behind others.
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
    /// <param name="hasRun">False if nothing was due by the agreed time. An unchanged time then wakes nobody.</param>
    public void OnPolled(long? microseconds, bool hasRun)
    {
        var due = microseconds is { } next ? new Instant(next) : Instant.Never;
        lock (_gate)
        {
            if (hasRun || due != _due)
                SetDue(due);
        }
    }

    private void SetDue(Instant due)
    {
        _due = due; // perhaps the same as before, if several are due at once
        _changed.SetResult();
        _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
