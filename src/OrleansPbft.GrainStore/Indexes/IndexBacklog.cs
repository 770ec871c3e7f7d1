namespace OrleansPbft.GrainStore;

/// <summary>Counts the grains whose indexed property cannot be computed, and which no query therefore finds.</summary>
/// <remarks>This feature has no access to the state, so it may depend on the classes.</remarks>
internal sealed class IndexBacklog(Func<long> countUnindexed) : BatchFeature
{
    private long _unindexed;

    /// <inheritdoc cref="IBacklogSource.UnindexedGrains"/>
    public long Unindexed => Volatile.Read(ref _unindexed);

    public override void OnRestored() => Volatile.Write(ref _unindexed, countUnindexed());

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        // A fill runs in polls, and any call may repair a grain.
        if (effects.HasFlag(OperationEffects.Polled) || Unindexed > 0)
            OnRestored();
        return OperationEffects.None;
    }
}
