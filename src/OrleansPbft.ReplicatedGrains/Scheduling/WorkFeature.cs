using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Wakes the work that was held under other classes, or other approved removals.</summary>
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
}

/// <summary>Requests the polls for scheduled work, wakes held work during them, and reports both to the operator.</summary>
internal sealed class WorkBacklog(ServiceState state) : BatchFeature
{
    private readonly WorkStore _scheduled = new(state);
    private readonly HeldWork _held = new(state);
    private volatile WaitingWork? _oldest;
    private volatile WaitingWork? _oldestHeld;

    public WaitingWork? Oldest => _oldest;

    /// <inheritdoc cref="IBacklogSource.OldestHeld"/>
    public WaitingWork? OldestHeld => _oldestHeld;

    public override void OnRestored() => (_oldest, _oldestHeld) = (_scheduled.Oldest, _held.Oldest);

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
