namespace OrleansPbft.GrainStore;

/// <summary>
/// The part of a feature that runs after ordering, at every replica and in every replay
/// (docs/internals/features.md#the-seam).
/// </summary>
/// <remarks>
/// Its writes are not endorsed, so they must follow from the state and the agreed outcomes alone, and may change only with
/// a new <see cref="GrainFormat"/>. The class is closed, so that no feature can use a grain class. An instance serves one table.
/// </remarks>
internal closed class BatchFeature
{
    /// <summary>What one feature may visit after a batch with a poll: about 400 small rows.</summary>
    protected const int SweepBytes = 512 << 10;

    /// <summary>Counts the feature's state growth per member. Expired rows are credited to their payer.</summary>
    public GrowthCounters Growth { get; } = new();

    public virtual void OnRestored() { }

    /// <summary>The rows of one call's outcome were written. Work that several calls can share belongs in <see cref="EndBatch"/>.</summary>
    public virtual void OnApplied(in OperationContext context, RowChange[] changes) { }

    /// <summary>Ends a batch whose operations have had these effects. Returns the feature's own effects.</summary>
    /// <param name="now">The agreed time of the last call.</param>
    public abstract OperationEffects EndBatch(OperationEffects effects, Instant now);

    /// <summary>When the feature needs a poll, in microseconds of agreed time; null for never. It changes no result.</summary>
    public virtual long? NextDue(MemberKeys members) => null;

    /// <summary>Returns a step that runs no grain, and takes a poll's operation in place of scheduled work; null for none.</summary>
    /// <remarks>The runner runs the step. The applier asks too, to tell which item a failed operation has tried.</remarks>
    public virtual Func<OperationEffects>? FindCleanup(MemberKeys members, Instant now) => null;
}
