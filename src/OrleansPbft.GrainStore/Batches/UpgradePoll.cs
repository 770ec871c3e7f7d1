namespace OrleansPbft.GrainStore;

/// <summary>Requests polls until a trial has adapted the state to new classes, because no call might trigger that.</summary>
/// <remarks>This feature has no access to the state, so it may depend on the classes.</remarks>
internal sealed class UpgradePoll(Func<bool> isOutdated) : BatchFeature
{
    private bool _mayBeOutdated = true; // a state that has fitted the classes does so until the table is replaced
    private Instant _notBefore;

    public override void OnRestored() => (_mayBeOutdated, _notBefore) = (true, default);

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        // The delay keeps a silo that was upgraded before the others from polling without a pause.
        _notBefore = now.Plus(TimeSpan.FromSeconds(1));
        return IsNeeded() ? OperationEffects.Scheduled : OperationEffects.None;
    }

    public override long? NextDue(MemberKeys members) => IsNeeded() ? _notBefore.Microseconds : null;

    private bool IsNeeded() => _mayBeOutdated = _mayBeOutdated && isOutdated();
}
