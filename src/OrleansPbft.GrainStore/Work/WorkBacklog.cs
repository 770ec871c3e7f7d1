namespace OrleansPbft.GrainStore;

/// <summary>Requests the polls for scheduled work, wakes held work during them, and reports all work to the operator.</summary>
internal sealed class WorkBacklog(ServiceState state) : BatchFeature
{
    private readonly WorkStore _scheduled = new(state);
    private readonly HeldWork _held = new(state);
    private volatile WaitingWork? _oldest;
    private volatile WaitingWork? _oldestHeld;
    private volatile FailedWorkCount _failed = new(0, 0);
    private volatile string? _retried;

    public WaitingWork? Oldest => _oldest;

    /// <inheritdoc cref="IBacklogSource.OldestHeld"/>
    public WaitingWork? OldestHeld => _oldestHeld;

    public FailedWorkCount Failed => _failed;

    /// <inheritdoc cref="IBacklogSource.RetriedWork"/>
    public string? Retried => _retried;

    public override void OnRestored()
    {
        (_oldest, _oldestHeld) = (_scheduled.Oldest, _held.Oldest);
        (_failed, _retried) = (new FailedWorkStore(state).Count, new RetriedWork(state).Example);
    }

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
