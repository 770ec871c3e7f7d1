namespace OrleansPbft.ReplicatedGrains;

/// <summary>Runs the operations of scheduler polls. Each item of work is one transaction, with one outcome.</summary>
internal sealed class WorkRunner(GrainRunner runner)
{
    private const OperationEffects Ran =
        OperationEffects.Polled | OperationEffects.RanScheduled | OperationEffects.Privileged;

    private static readonly byte[] True = [.. "true"u8];
    private static readonly byte[] False = [.. "false"u8];

    private readonly ServiceState _state = runner.State;
    private readonly BatchFeature[] _features = GrainOutcomeApplier.CreateFeatures(runner.State, observer: null);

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
        if (TryGiveUpRemoved(work) || new WorkHolder(_state).TryAppend(taken))
            return Complete(call, work);
        try
        {
            if ((work as Reminder)?.AfterSuccess(ordered.Context.Timestamp) is { } next)
                new WorkStore(_state).Add(next);
            var quota = new GrainQuota(call);
            call.WasAccepted = work is not Reminder;
            call.InTransaction(caller: null, work.RunIn);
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
            var error = ordered.OnFailed(failure);
            var state = Decide(taken, cause, error);
            Store(scheduler, taken with { Work = work.WithError(error, call.Format) }, state);
            // An index or a migration that is under way is not a fault, and a failed one is reported separately.
            if (ordered.WaitsFor is null)
                runner.Observer?.OnFailed(work.Title() + Describe(state), failure);
            return Complete(call, work);
        }
    }

    /// <summary>Decides what becomes of work that has failed.</summary>
    /// <param name="cause">See <see cref="FindHoldCause"/>.</param>
    private WorkState.AfterFailure Decide(TakenWork taken, string? cause, string error)
    {
        var work = taken.Work;
        if (
            cause == HeldWork.Unreadable
            && work.Hold is not null
            && runner.Settings.Removals.Allows(HeldWork.RemovalOf(work))
        )
            return new WorkState.GivenUp(work.GiveUp(error));
        if (cause is not null)
            return FindFailedGrain(taken) is { } grain
                ? new WorkState.HeldForGrain(cause, $"{grain}")
                : new WorkState.Held(cause);
        if (work.AfterFailure(taken.Call.Ordered!.Context.Timestamp, error) is { } next)
            return new WorkState.Retried(next is StreamItem ? next : next.WithError(error, taken.Call.Format));
        if (!taken.Call.Format.KeepsWork)
            return new WorkState.GivenUp(Report: null);

        work = taken.ChargeHolder() with { Hold = null, Postponements = 0 };
        var failed = work.Keep(error)!;
        return failed.Missed > 0 ? new WorkState.InGap(failed, IsCounted: true)
            : !taken.HasRoom && work.Miss() is { } missed ? new WorkState.InGap(missed, IsCounted: false)
            : new WorkState.Failed(failed);
    }

    private void Store(WorkScheduler scheduler, TakenWork taken, WorkState.AfterFailure state)
    {
        Action store = state switch
        {
            WorkState.Held(var cause) => () => new WorkHolder(_state).Hold(taken, cause, failed: null),
            WorkState.HeldForGrain(var cause, var grain) => () => new WorkHolder(_state).Hold(taken, cause, grain),
            WorkState.Retried(var next) => () => scheduler.Retry(next),
            WorkState.Failed(var kept) => () => new FailedWorkStore(_state).Add(kept),
            WorkState.InGap(var gap, IsCounted: true) => () => new FailedWorkStore(_state).KeepGap(gap),
            WorkState.InGap(var gap, _) => () => new FailedWorkStore(_state).AddToGap(gap),
            WorkState.GivenUp(var report) => () => scheduler.Retry(report),
        };
        store();
    }

    /// <summary>Tells the log what has become of work that is not tried again.</summary>
    private static string Describe(WorkState.AfterFailure state) =>
        state switch
        {
            WorkState.Held or WorkState.HeldForGrain or WorkState.Retried => "",
            WorkState.Failed => ", which is kept for 'pbft grains failed retry',",
            WorkState.InGap => ", which is part of a gap,",
            WorkState.GivenUp => ", which is given up,",
        };

    /// <summary>Finds the grain other than the receiver whose failed migration has stopped the work; null for none.</summary>
    private GrainPath? FindFailedGrain(TakenWork taken) =>
        taken.Call is { Format.KeepsWork: true, Unmigrated: var (grain, hasFailed) }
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
            work.FindLoss(new(transaction, runner.Options)) is not null
            && (work is not StreamItem item || new StreamReceiver(item).WasReadable(transaction))
                ? HeldWork.Unreadable
                : null
        );

    private TriedCall Complete(RunningCall call, ScheduledWork work) =>
        runner.Complete(call, runner.Done(True), (work.Path, work.Name));
}
