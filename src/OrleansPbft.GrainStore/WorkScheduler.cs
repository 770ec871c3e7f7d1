namespace OrleansPbft.GrainStore;

/// <summary>
/// Chooses the <see cref="ScheduledWork"/> item for one operation of a <em>scheduler poll</em>, the request that runs
/// due work, and updates the queues (docs/internals/fairness.md#scheduled-work). The
/// scheduler runs no grain, so a replica that only applies outcomes can determine which item a failed operation tried.
/// </summary>
/// <remarks>
/// A <see cref="Lane"/> queues the items that one client has caused for one grain method. Lanes are served round-robin,
/// in <em>turns</em> of up to <see cref="FairQueue.ItemsPerTurn"/> items. Items that must stay in order first wait in a
/// FIFO <em>channel</em> (<see cref="WorkStore"/>), and only a channel's first item is in a lane. If the replicas reach
/// no agreed outcome for an item, its lane is on <em>probation</em> until later items are agreed. An item that fails in
/// that way during a probation is <em>postponed</em> to a separate lane. Both kinds of lane are <em>suspect</em>.
/// </remarks>
internal sealed class WorkScheduler(
    ServiceState state,
    BatchFeature[] features,
    MemberKeys members,
    OperationContext context
)
{
    /// <summary>The number of operations in a scheduler poll, unless the backlog is very short or long. Each runs at most one item.</summary>
    public const int MaxPollItems = 100;

    private const int MaxPostponedBytes = 1 << 20; // limits the arguments of the calls that one failure postpones

    private static readonly byte[] EncodedPoll = GrainCall.Remind.Encode();

    private readonly WorkStore _scheduled = new(state);

    private Instant Now => context.Timestamp;

    public static bool IsPoll(ReadOnlySpan<byte> operation) => operation.SequenceEqual(EncodedPoll);

    /// <summary>Returns the item to run next; null if none is due, or <see cref="FindCleanup"/> goes first.</summary>
    /// <remarks>
    /// An item without an agreed outcome ends its scheduler poll. So while other work is due, suspect lanes may use
    /// only the first operation of every second poll.
    /// </remarks>
    public ScheduledWork? FindNext()
    {
        if (context.IndexInRequest == 0 && !_scheduled.WasLastPollSuspect && _scheduled.FindSuspect(Now) is { } suspect)
            return suspect;
        if (context.IndexInRequest < MaxPollItems / 2 && FindCleanup() is not null)
            return null;
        return _scheduled.FindDue(Now) ?? _scheduled.FindSuspect(Now);
    }

    /// <inheritdoc cref="BatchFeature.FindCleanup"/>
    /// <remarks>One such step handles an <em>orphan</em>: an outbox request that waits for a former member.</remarks>
    public Func<OperationEffects>? FindCleanup() =>
        features.Select(feature => feature.FindCleanup(members, Now)).FirstOrDefault(static found => found is not null);

    /// <summary>Dequeues the item that <see cref="FindNext"/> returned, and may end its lane's turn.</summary>
    /// <inheritdoc cref="Dequeue" path="/returns"/>
    public ScheduledWork Take(ScheduledWork work)
    {
        if (context.IndexInRequest % FairQueue.ItemsPerTurn == 0) // includes the first item, so every poll ends a turn
            EndTurn(Lane.Of(work));
        return Dequeue(work);
    }

    /// <summary>Schedules what follows a failure on which the replicas agree: a retry, a report, or nothing.</summary>
    /// <remarks>Work in a channel keeps its <see cref="Hold"/>, so that it stays ahead of later work.</remarks>
    public void Retry(ScheduledWork? work)
    {
        if (work is not null)
            _scheduled.Add(work with { Postponements = 0, Hold = work.Channel is null ? null : work.Hold }, Now);
    }

    /// <summary>Handles an item without an agreed outcome. Returns true if the item was postponed.</summary>
    /// <remarks>
    /// The item may be valid, because one faulty replica and one restart are enough to fail it. So the first such
    /// failure in a lane only starts a <see cref="Probation"/>, and the item keeps its position.
    /// </remarks>
    public bool Discard(ScheduledWork failed)
    {
        var lane = Lane.Of(failed);
        EndTurn(lane);
        if (lane.IsPostponed)
        {
            _scheduled.PostponeAgain(failed, Postponed(failed));
            return true;
        }

        var probation = _scheduled.Lanes.ProbationOf(lane);
        if (probation is null)
            _scheduled.Lanes.SetProbation(lane, new(ItemsLeft: 1, Failures: 0));
        else
            Postpone(failed, lane, probation.Failures);
        return probation is not null;
    }

    /// <remarks>The error is written after ordering, so its text is part of the format.</remarks>
    private ScheduledWork Postponed(ScheduledWork work) =>
        work.Postponed(Now)
            .WithError("The replicas did not agree on an outcome, or could not finish.", GrainFormat.Of(context));

    private void EndTurn(Lane lane)
    {
        if (context.IndexInRequest == 0)
            _scheduled.WasLastPollSuspect = _scheduled.Lanes.IsSuspect(lane);
        _scheduled.Lanes.EndTurn(lane, Now);
    }

    /// <remarks>
    /// A grain's one-way calls run in order, so serving lanes round-robin does not help that sender's later calls. When
    /// calls keep failing, the sender's next calls in that lane are therefore postponed too, without being tried. Their
    /// number doubles with each failure.
    /// </remarks>
    private void Postpone(ScheduledWork failed, Lane lane, int earlierFailures)
    {
        _scheduled.Add(Postponed(Dequeue(failed)));
        var (count, bytes) = (0, 0);
        while (
            count < earlierFailures
            && bytes < MaxPostponedBytes
            && _scheduled.FindFirstInChannelOf(failed) is OneWayCall next
            && Lane.Of(next) == lane
            && next.Origin == failed.Origin
        )
        {
            _scheduled.Add(Postponed(Dequeue(next)));
            bytes += next.Args.Sum(static argument => argument.Bytes.Length);
            count++;
        }

        _scheduled.Lanes.SetProbation(
            lane,
            new(FairQueue.ProbationItems, Math.Min(earlierFailures + count + 1, MaxPollItems))
        );
    }

    /// <summary>Removes work from its queue, with the effects that last whether or not the work succeeds.</summary>
    /// <returns>The work in the form in which it may be scheduled again.</returns>
    private ScheduledWork Dequeue(ScheduledWork work)
    {
        if (work.FindSuccessor(state) is { } next)
            _scheduled.Add(next, Now);
        _scheduled.Take(work, Now);
        // Answered requests are removed at once, so this one has timed out. No late answer may count, even if the callback fails.
        if (work is OutboxCallback callback && new OutboxStore(state).Find(callback.Id) is { } expired)
            new OutboxStore(state).Remove(expired);
        work = work with { LastError = null };
        return work is StreamItem item ? item with { SubscribersAsOf = null } : work;
    }
}
