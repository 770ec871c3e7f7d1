namespace OrleansPbft.GrainStore;

/// <summary>Counts the grains for which a scan has failed.</summary>
internal sealed class MigrationBacklog(ServiceState state) : BatchFeature
{
    private long _failed;

    /// <inheritdoc cref="IBacklogSource.UnmigratedGrains"/>
    public long Failed => Volatile.Read(ref _failed);

    public override void OnRestored() => Count();

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        // A scan runs in polls, and any call may migrate a grain.
        if (effects.HasFlag(OperationEffects.Polled) || Failed > 0)
            Count();
        return OperationEffects.None;
    }

    private void Count() =>
        Volatile.Write(
            ref _failed,
            state.Range(MigrationProgress.Format, MigrationRows.ProgressPrefix).Sum(static entry => entry.Value.Failed)
        );
}
