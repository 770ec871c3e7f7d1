using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Chooses the scheduled work for one operation of a poll, and moves that work through its queues (ADR 0065). It runs no
/// grain, so a replica that only applies outcomes can tell which item a failed operation has tried.
/// </summary>
internal sealed class WorkScheduler(
    ServiceState state,
    BatchFeature[] features,
    MemberKeys members,
    OperationContext context
)
{
    /// <summary>The most operations in a silo's poll.</summary>
    public const int MaxPollItems = 100;

    private const int MaxPostponedBytes = 1 << 20; // of the arguments that one failure moves

    private static readonly byte[] EncodedPoll = GrainCall.Remind.Encode();

    private readonly Reminders _scheduled = new(state);

    private Instant Now => context.Timestamp;

    public static bool IsPoll(ReadOnlySpan<byte> operation) => operation.SequenceEqual(EncodedPoll);

    /// <summary>Returns the item whose turn it is; null if none is due, or <see cref="FindCleanup"/> has the turn.</summary>
    /// <remarks>
    /// An item that fails without an outcome ends its poll. So while other work is due, the suspect lanes get only the
    /// first operation of every other poll.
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
    public Func<OperationEffects>? FindCleanup() =>
        features.Select(feature => feature.FindCleanup(members, Now)).FirstOrDefault(static found => found is not null);

    /// <summary>Takes the item that <see cref="FindNext"/> has returned out of its queue.</summary>
    /// <inheritdoc cref="Dequeue" path="/returns"/>
    public ScheduledWork Take(ScheduledWork work)
    {
        if (context.IndexInRequest % FairQueue.ItemsPerTurn == 0) // includes the first item, so every poll ends a turn
            EndTurn(Lane.Of(work));
        return Dequeue(work);
    }

    /// <summary>Schedules what follows a failure on which the replicas agree, such as a retry.</summary>
    public void Fail(ScheduledWork taken, string error)
    {
        if (taken.AfterFailure(Now, error) is { } retry)
            Retry(retry);
    }

    /// <summary>Schedules the report, if any, of work that will never run.</summary>
    public void GiveUp(ScheduledWork taken, string error)
    {
        if (taken.GiveUp(error) is { } report)
            Retry(report);
    }

    /// <summary>Handles an item that has failed without an outcome. Returns true if later items will overtake it.</summary>
    /// <remarks>
    /// The item may be innocent, because a liar and one restart are enough to fail it. So after the first such failure
    /// in a lane, the item keeps its place.
    /// </remarks>
    public bool Discard(ScheduledWork failed)
    {
        var lane = Lane.Of(failed);
        EndTurn(lane);
        if (lane.IsPostponed)
        {
            _scheduled.PostponeAgain(failed, Now);
            return true;
        }

        var probation = _scheduled.Lanes.ProbationOf(lane);
        if (probation is null)
            _scheduled.Lanes.SetProbation(lane, new(ItemsLeft: 1, Failures: 0));
        else
            Postpone(failed, lane, probation.Failures);
        return probation is not null;
    }

    /// <remarks>Held work in a channel stays held, so that it keeps its place before the later work.</remarks>
    private void Retry(ScheduledWork work) =>
        _scheduled.Add(work with { Postponements = 0, Hold = work.Channel is null ? null : work.Hold }, Now);

    private void EndTurn(Lane lane)
    {
        if (context.IndexInRequest == 0)
            _scheduled.WasLastPollSuspect = _scheduled.Lanes.IsSuspect(lane);
        _scheduled.Lanes.EndTurn(lane, Now);
    }

    /// <remarks>
    /// A grain's one-way calls run in order, so taking turns does not help the later calls of the same sender. When
    /// calls keep failing, the sender's next calls in that lane are therefore postponed too, without being tried. Their
    /// number doubles with each failure.
    /// </remarks>
    private void Postpone(ScheduledWork failed, Lane lane, int earlierFailures)
    {
        _scheduled.Add(Dequeue(failed).Postponed(Now));
        var (count, bytes) = (0, 0);
        while (
            count < earlierFailures
            && bytes < MaxPostponedBytes
            && _scheduled.FindFirstInChannelOf(failed) is OneWayCall next
            && Lane.Of(next) == lane
            && next.Origin == failed.Origin
        )
        {
            _scheduled.Add(Dequeue(next).Postponed(Now));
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
        return work.OnDequeued(state);
    }
}
