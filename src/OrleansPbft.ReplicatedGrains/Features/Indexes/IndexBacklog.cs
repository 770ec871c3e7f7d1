using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Counts the unindexed grains, and asks for the polls that begin a fill or delete a removed type, because nobody may call.</summary>
/// <remarks>It writes nothing, so it may compare the state with the classes.</remarks>
internal sealed class IndexBacklog(ServiceState state, GrainClasses classes) : BatchFeature
{
    private long _unindexed;
    private Instant _notBefore;
    private bool _hasNoRemovals; // a type without a class gets no new rows, so this stays true

    /// <inheritdoc cref="IBacklogSource.UnindexedGrains"/>
    public long Unindexed => Volatile.Read(ref _unindexed);

    public override void OnRestored()
    {
        (_notBefore, _hasNoRemovals) = (default, false);
        Volatile.Write(ref _unindexed, classes.Indexes.CountUnindexed(state));
    }

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        // The delay keeps a silo that was upgraded before the others from polling without a pause.
        _notBefore = now.Plus(TimeSpan.FromSeconds(1));

        // A fill runs in polls, and any call may repair a grain.
        if (effects.HasFlag(OperationEffects.Polled) || Unindexed > 0)
            Volatile.Write(ref _unindexed, classes.Indexes.CountUnindexed(state));
        return NeedsPoll() ? OperationEffects.Scheduled : OperationEffects.None;
    }

    public override long? NextDue(MemberKeys members) => NeedsPoll() ? _notBefore.Microseconds : null;

    private bool NeedsPoll()
    {
        _hasNoRemovals = _hasNoRemovals || new RemovedTypes(state, classes).FindApproved(Removals) is null;
        return !_hasNoRemovals || classes.Indexes.NeedsFill(state);
    }
}
