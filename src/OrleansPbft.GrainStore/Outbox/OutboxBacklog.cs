namespace OrleansPbft.GrainStore;

/// <summary>Notifies the silo of pending outbox requests, and stops waiting for former members.</summary>
internal sealed class OutboxBacklog(ServiceState state, IGrainServiceObserver? observer) : BatchFeature
{
    private readonly OutboxStore _outbox = new(state);
    private volatile ImmutableSortedDictionary<string, int> _waiting = ImmutableSortedDictionary<string, int>.Empty;
    private volatile WaitingWork? _oldest;

    /// <inheritdoc cref="IBacklogSource.Waiting"/>
    public IReadOnlyDictionary<string, int> Waiting => _waiting;

    /// <inheritdoc cref="IBacklogSource.OldestRequest"/>
    public WaitingWork? Oldest => _oldest;

    public override void OnRestored() => Refresh();

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        if (effects.HasFlag(OperationEffects.ChangedOutbox))
            Refresh();
        return OperationEffects.None;
    }

    public override long? NextDue(MemberKeys members) => _waiting.Keys.Except(members.Names).Any() ? 0 : null;

    public override Func<OperationEffects>? FindCleanup(MemberKeys members, Instant now)
    {
        if (_outbox.FindOrphan(members) is not var (orphan, member))
            return null;
        return () =>
        {
            _outbox.StopWaiting(orphan, member, now);
            return OperationEffects.ChangedOutbox;
        };
    }

    private void Refresh()
    {
        (_waiting, _oldest) = (_outbox.Waiting, _outbox.Oldest);
        observer?.OnOutboxChanged();
    }
}
