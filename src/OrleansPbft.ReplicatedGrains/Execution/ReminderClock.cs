namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Knows when this process should ask the cluster to run a reminder. All replicas of the process share it.
/// </summary>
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
    /// A replica has executed a call, after which this reminder is the first. Another replica may be further, so it
    /// only counts if it is sooner.
    /// </summary>
    public void OnScheduled(ScheduledWork? first)
    {
        if (first is null)
            return;
        lock (_gate)
        {
            if (first.Due < _due.Microseconds)
                SetDue(new(first.Due));
        }
    }

    /// <summary>The cluster was asked for reminders, and this one comes next.</summary>
    /// <param name="next">The next one; null if there is none.</param>
    /// <param name="hasRun">False if none was due yet by the agreed time. Then there is no hurry to ask again.</param>
    public void OnPolled(ScheduledWork? next, bool hasRun)
    {
        var due = next is null ? Instant.Never : new Instant(next.Due);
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
