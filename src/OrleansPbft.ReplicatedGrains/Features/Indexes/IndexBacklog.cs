using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Counts the unindexed grains, and asks for the poll that begins a fill, because nobody may call.</summary>
/// <remarks>It writes nothing, so it may compare the state with the classes.</remarks>
internal sealed class IndexBacklog(ServiceState state, IndexCatalog catalog) : BatchFeature
{
    private long _unindexed;
    private Instant _notBefore;

    /// <inheritdoc cref="IBacklogSource.UnindexedGrains"/>
    public long Unindexed => Volatile.Read(ref _unindexed);

    public override void OnRestored()
    {
        _notBefore = default;
        Volatile.Write(ref _unindexed, catalog.CountUnindexed(state));
    }

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        // The delay keeps a silo that was upgraded before the others from polling without a pause.
        _notBefore = now.Plus(TimeSpan.FromSeconds(1));

        // A fill runs in polls, and any call may repair a grain.
        if (effects.HasFlag(OperationEffects.Polled) || Unindexed > 0)
            Volatile.Write(ref _unindexed, catalog.CountUnindexed(state));
        return catalog.NeedsFill(state) ? OperationEffects.Scheduled : OperationEffects.None;
    }

    public override long? NextDue(MemberKeys members) => catalog.NeedsFill(state) ? _notBefore.Microseconds : null;
}
