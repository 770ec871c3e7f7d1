using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Wakes the work that was held under other classes or approved removals, and takes decisions on failed work.</summary>
internal sealed class WorkFeature : CallFeature
{
    public override BatchFeature ForBatches(BatchContext context) => new WorkBacklog(context.State);

    public override bool IsOutdated(ServiceState state, GrainClasses classes, RemovalConsent removals, int format) =>
        state.Get<string>(HeldWork.BuildKey) is { } build && build != HeldWork.DigestOf(classes, removals);

    public override void Reconcile(RunningCall call)
    {
        if (!IsOutdated(call.State, call.Classes, call.Runner.Settings.Removals, call.FormatVersion))
            return;
        call.State.Delete(HeldWork.BuildKey);
        new HeldWork(call.State).Wake(call.Ordered!);
    }

    public override void OnLoaded(GrainActivation grain)
    {
        if (grain.Transaction.Work is not null)
            new HeldWork(grain.Transaction.State).RequireTurn(grain.Transaction, grain.Path);
    }

    /// <remarks>Without an override of the owners, a grain that has only cleared its states goes on with the same owner.</remarks>
    public override void OnSaved(GrainActivation grain, Invocation call)
    {
        if (
            grain is { Exists: true, Record.Members: [], Transaction.Call.Ordered: { KeepsWork: true } ordered }
            && (grain.IsDeleted || grain.Class.NamesOwners)
        )
            new FailedWorkStore(grain.Transaction.State).OnEnded(grain.Path, ordered);
    }

    public override byte[]? TryAnswer(BuiltInCall call) =>
        call is { Name: nameof(GrainCall.DecideWork), MayWrite: true }
            ? ServiceJson.Encode(
                new FailedWorkCalls(call.Transaction).Decide(call.Required<WorkDecision>(0), call.Required<byte[]>(1))
            )
            : null;

    /// <remarks>An upgrade deletes no failed work, and a later build may be able to read it. So that work refuses no upgrade.</remarks>
    public override void FindLosses(StoredStateCheck check) =>
        check.Work.AddRange(
            new FailedWorkStore(check.State)
                .All.Where(failed =>
                    failed.Missed == 0
                    && (check.GoneTypes.Contains(failed.Work.Grain) || failed.Work.FindLoss(check) is not null)
                )
                .CountBy(static failed => failed.Method)
                .Select(static method =>
                    $"Nobody can retry {Removal.DescribeCount(method.Value, "failed call")} of {method.Key}. Retry or discard them first, with 'pbft grains failed'."
                )
        );
}

/// <summary>Requests the polls for scheduled work, wakes held work during them, and reports all work to the operator.</summary>
internal sealed class WorkBacklog(ServiceState state) : BatchFeature
{
    private readonly WorkStore _scheduled = new(state);
    private readonly HeldWork _held = new(state);
    private volatile WaitingWork? _oldest;
    private volatile WaitingWork? _oldestHeld;
    private volatile FailedWorkCount _failed = new(0, 0);

    public WaitingWork? Oldest => _oldest;

    /// <inheritdoc cref="IBacklogSource.OldestHeld"/>
    public WaitingWork? OldestHeld => _oldestHeld;

    public FailedWorkCount Failed => _failed;

    public override void OnRestored() =>
        (_oldest, _oldestHeld, _failed) = (_scheduled.Oldest, _held.Oldest, new FailedWorkStore(state).Count);

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        if ((effects & (OperationEffects.Polled | OperationEffects.Scheduled)) != 0)
            OnRestored();
        return OperationEffects.None;
    }

    public override long? NextDue(MemberKeys members) => _held.IsWaking ? 0 : _scheduled.FirstDue;

    public override Func<OperationEffects>? FindCleanup(MemberKeys members, Instant now) =>
        _held.IsWaking
            ? () =>
            {
                _held.WakeSome(now);
                return OperationEffects.None;
            }
            : null;
}
