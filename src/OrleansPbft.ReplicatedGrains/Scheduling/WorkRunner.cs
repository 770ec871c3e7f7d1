using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Runs the operations of scheduler polls. Each item of work is one transaction, with one outcome.</summary>
internal sealed class WorkRunner(GrainRunner runner)
{
    private const OperationEffects Ran =
        OperationEffects.Polled | OperationEffects.RanScheduled | OperationEffects.Privileged;

    private static readonly byte[] True = [.. "true"u8];
    private static readonly byte[] False = [.. "false"u8];

    private readonly ServiceState _state = runner.State;
    private readonly BatchFeature[] _features = GrainFeatures.ForBatches(new(runner.State, runner.Classes));

    /// <summary>Runs the next due item. Any client may poll, so only the observer learns of the item's failure.</summary>
    public TriedCall Run(RunningCall call, GrainOperation ordered)
    {
        runner.Clock?.OnPollBegan();
        // This poll runs no item, because the applier must find the item of a failed poll in the committed state.
        if (runner.Reconcile(call))
        {
            ordered.Effects = Ran;
            return runner.Complete(call, runner.Done(True), name: default);
        }

        var scheduler = new WorkScheduler(_state, _features, runner.Settings.Members, ordered.Context);
        if (scheduler.FindNext() is { } due)
            return RunItem(call, ordered, scheduler, due);
        var cleanup = scheduler.FindCleanup();
        ordered.Effects = cleanup is null ? OperationEffects.Polled : Ran | cleanup();
        var tried = runner.Complete(call, runner.Done(cleanup is null ? False : True), name: default);
        return tried with { IsIdle = tried.Changes is [] };
    }

    private TriedCall RunItem(RunningCall call, GrainOperation ordered, WorkScheduler scheduler, ScheduledWork due)
    {
        ordered.ChargeTo(WorkOrigin.Parse(due.Origin)?.Member);
        var size = _state.Size;
        var work = scheduler.Take(due);
        var (taken, savepoint) = (new TakenWork(call, due, work, size - _state.Size), _state.Save());
        var effects = ordered.Effects = Ran | work.Effects;
        if (TryGiveUpRemoved(work) || new HeldWork(_state).TryAppend(taken))
            return Complete(call, work);
        try
        {
            if ((work as Reminder)?.AfterSuccess(ordered.Context.Timestamp) is { } next)
                new WorkStore(_state).Add(next);
            var quota = new GrainQuota(call);
            call.WasAccepted = work is not Reminder;
            call.InTransaction(caller: null, transaction => transaction.Run(work));
            if (work is Reminder) // all other work was accepted earlier, so it is exempt from the quota
                quota.Require();
            return Complete(call, work);
        }
        catch (OperationRejectedException failure)
        {
            _state.RollbackTo(savepoint);
            var cause = FindHoldCause(call, work);
            _state.RollbackTo(savepoint); // reading arguments may have run constructors
            call.Reset(effects);
            call.Steps += GrainPrices.StepsPerFailure;
            var fate = FollowUp(scheduler, taken, cause, ordered.OnFailed(failure));
            // An index or a migration that is under way is not a fault, and a failed one is reported separately.
            if (ordered.WaitsFor is null)
                runner.Observer?.OnFailed(fate is null ? work.Title() : $"{work.Title()}, which is {fate},", failure);
            return Complete(call, work);
        }
    }

    /// <summary>Holds, retries, keeps or gives up work that has failed.</summary>
    /// <param name="cause">See <see cref="FindHoldCause"/>.</param>
    /// <returns>What has become of the work, for the log; null if it is tried again, or goes to an error handler.</returns>
    private string? FollowUp(WorkScheduler scheduler, TakenWork taken, string? cause, string error)
    {
        var (work, ordered) = (taken.Work, taken.Call.Ordered!);
        if (
            cause == HeldWork.Unreadable
            && work.Hold is not null
            && runner.Settings.Removals.Allows(HeldWork.RemovalOf(work))
        )
        {
            scheduler.Retry(work.GiveUp(error));
            return "given up";
        }

        if (cause is not null)
            new HeldWork(_state).Hold(taken, cause, FindFailedGrain(taken));
        else if (work.AfterFailure(ordered.Context.Timestamp, error) is { } next)
            scheduler.Retry(next);
        else if (ordered.KeepsWork)
            return new FailedWorkStore(_state).Keep(taken, error) ? "kept" : "part of a gap";
        return null;
    }

    /// <summary>Finds the grain other than the receiver whose failed migration has stopped the work; null for none.</summary>
    private GrainPath? FindFailedGrain(TakenWork taken) =>
        taken.Call is { Ordered.KeepsWork: true, Unmigrated: var (grain, hasFailed) }
        && grain != taken.Work.Path
        && (hasFailed || Array.Exists(runner.Features, feature => feature.HasFailedMigration(taken.Call, grain)))
            ? grain
            : null;

    /// <summary>Returns true if an approved upgrade has removed the type of the work's grain.</summary>
    private bool TryGiveUpRemoved(ScheduledWork work)
    {
        var isRemoved =
            new RemovedTypes(_state, runner.Classes).IsGone(work.Grain)
            && runner.Settings.Removals.Allows(RemovedTypes.NameOf(work.Grain));
        if (isRemoved && work is QueuedWork) // its sender may still exist
        {
            var reason = $"It is given up, because an upgrade has removed the grain type {work.Grain}.";
            runner.Observer?.OnFailed(work.Title(), new OperationRejectedException(reason));
        }

        return isRemoved;
    }

    /// <summary>Names what failed work must wait for; null if it has failed by itself.</summary>
    /// <remarks>Calls go on after the check of an upgrade, so that check cannot rule out work that this version cannot read.</remarks>
    private string? FindHoldCause(RunningCall call, ScheduledWork work) =>
        call.Ordered!.WaitsFor
        ?? runner.Features.Select(feature => feature.FindHoldCause(call)).OfType<string>().FirstOrDefault()
        ?? call.InTransaction(caller: null, transaction =>
            work.FindLoss(new(transaction, runner.Options)) is not null && work.WasReadable(transaction)
                ? HeldWork.Unreadable
                : null
        );

    private TriedCall Complete(RunningCall call, ScheduledWork work) =>
        runner.Complete(call, runner.Done(True), (work.Path, work.Name));
}
