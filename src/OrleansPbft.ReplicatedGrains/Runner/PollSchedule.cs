namespace OrleansPbft.ReplicatedGrains;

/// <summary>Decides when a silo sends a <em>scheduler poll</em>, the request that runs due <see cref="ScheduledWork"/>.</summary>
/// <remarks>
/// The primary's silo polls as soon as work is due. The replicas replace a primary that is down, so no work waits for
/// a silo that is gone. The other silos stand by for a faulty primary, and poll only when the polls have stopped.
/// </remarks>
internal sealed class PollSchedule(WorkClock clock)
{
    private static readonly TimeSpan Recheck = TimeSpan.FromMilliseconds(100); // whether the primary has changed
    private static readonly TimeSpan MinWait = TimeSpan.FromMilliseconds(1); // timers have no finer resolution
    private static readonly TimeSpan MaxWait = TimeSpan.FromDays(1); // timers have a limit

    private int _lastItems;
    private bool _hasFailed; // an item of the last poll had no outcome
    private Task? _changed;
    private DateTimeOffset _notBefore; // when the scheduled work last changed, or when its throttling ends

    /// <summary>Returns after how many changes of the primary a replica is the primary.</summary>
    /// <param name="primary">It may still be of an earlier epoch, with more replicas.</param>
    public static int RankOf(ReplicaId replica, ReplicaId primary, int replicas) =>
        (replica.Index + replicas - (primary.Index % replicas)) % replicas;

    /// <param name="rank">The <see cref="RankOf"/> of this silo's replica.</param>
    /// <param name="throttled">
    /// How long scheduled work must pause, because it has exceeded its share of the replicas' time. The replicas would
    /// charge an earlier poll to the silo's client key, and so throttle the silo's other calls.
    /// </param>
    /// <returns>How long to wait before asking again, or zero to poll now. The task ends when the scheduled work changes.</returns>
    public (TimeSpan Wait, Task Changed) Next(DateTimeOffset now, int rank, TimeSpan throttled)
    {
        var (due, changed) = clock.Next;
        if (throttled > MinWait)
            _notBefore = now + throttled;
        else if (changed != _changed)
            _notBefore = now;
        _changed = changed;
        if (due == Instant.Never)
            return (MaxWait, changed);

        // Work in a backlog is long overdue, so standing by counts from the last poll, and not only from the due time.
        var dueAt = due.ToDateTimeOffset();
        var wait = (dueAt > _notBefore ? dueAt : _notBefore) - now;
        if (wait > TimeSpan.Zero)
            return (wait < MaxWait ? wait : MaxWait, changed);
        var standBy =
            (TimeLimits.PollStagger * rank)
            + (rank > 0 && clock.IsPollUnderWay ? TimeLimits.PollPatience : TimeSpan.Zero);
        return (-wait < standBy ? Recheck : TimeSpan.Zero, changed);
    }

    /// <summary>
    /// Chooses how many operations the next poll has. An operation that finds no work still occupies space in the
    /// batch, so polls are large only during a backlog.
    /// </summary>
    public int CountItems(ProtocolOptions options)
    {
        const int MinItems = 8;
        const int ItemsInLongBacklog = 256; // the votes on a batch cost as much as about ten items
        const int BytesPerItem = 128; // leaves room for the request's own header
        var most = Math.Min(options.MaxOperationsPerRequest, options.MaxRequestBytes / BytesPerItem);
        var items =
            _lastItems < Math.Min(most, MinItems) ? MinItems
            : _lastItems < WorkScheduler.MaxPollItems || _hasFailed ? WorkScheduler.MaxPollItems
            : ItemsInLongBacklog;
        return Math.Min(most, items);
    }

    /// <remarks>
    /// An item that fails without an outcome ends its poll, and may hide a backlog. So such a poll counts as full.
    /// Otherwise a lane that keeps failing would leave the other lanes only the small polls.
    /// </remarks>
    public void OnPolled(IReadOnlyList<OperationResult> results)
    {
        _hasFailed = results.Any(static result =>
            result.Status is ExecutionStatus.NotAgreed or ExecutionStatus.NotFinished
        );
        _lastItems = _hasFailed
            ? results.Count
            : results.Count(static result => result.Status != ExecutionStatus.NotExecuted);
    }
}
