using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Counts the grains whose indexed property cannot be computed, and which no query therefore finds.</summary>
internal sealed class IndexBacklog(ServiceState state, IndexCatalog catalog) : BatchFeature
{
    private long _unindexed;

    /// <inheritdoc cref="IBacklogSource.UnindexedGrains"/>
    public long Unindexed => Volatile.Read(ref _unindexed);

    public override void OnRestored() => Volatile.Write(ref _unindexed, catalog.CountUnindexed(state));

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        // A fill runs in polls, and any call may repair a grain.
        if (effects.HasFlag(OperationEffects.Polled) || Unindexed > 0)
            OnRestored();
        return OperationEffects.None;
    }
}
