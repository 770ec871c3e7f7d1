namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The part of a feature that runs before ordering, and may use application classes
/// (docs/internals/features.md#the-seam).
/// </summary>
/// <remarks>An instance serves one snapshot, import or check, so its fields may cache what it has read.</remarks>
internal abstract class CallFeature
{
    /// <summary>True if <see cref="Reconcile"/> has work that must not wait for a call. It writes and caches nothing.</summary>
    public virtual bool IsOutdated(
        ServiceState state,
        GrainClasses classes,
        RemovalConsent removals,
        GrainFormat format
    ) => false;

    /// <summary>Fits the feature's rows to the classes, before the first ordered calls of a version. No grain runs.</summary>
    /// <remarks>
    /// It is repeated before each call until it writes nothing. Its writes share that call's outcome, so they must be
    /// small. Larger work is scheduled.
    /// </remarks>
    public virtual void Reconcile(RunningCall call) { }

    /// <summary>Deletes one item of a removed grain type that other rows refer to. Returns false if none is left.</summary>
    /// <remarks>The rows that are <see cref="RowKind.IsByType"/> are deleted afterwards.</remarks>
    public virtual bool TryDeleteOneOf(RunningCall call, string type) => false;

    /// <summary>A grain's record was loaded, and none of its code has run yet.</summary>
    /// <remarks>A history needs the record from before the constructor ran.</remarks>
    public virtual void OnLoaded(GrainActivation grain) { }

    /// <summary>A grain that has deleted itself is being saved, and its record still exists.</summary>
    public virtual void OnDeleting(GrainActivation grain) { }

    /// <summary>A grain call has returned, and its grain was saved. The call's savepoint covers what this writes.</summary>
    public virtual void OnSaved(GrainActivation grain, Invocation call) { }

    /// <summary>A transaction has succeeded so far. This is the last chance to charge it for <see cref="AfterCall"/>.</summary>
    public virtual void Charge(RunningCall call) { }

    /// <summary>A call or a read has returned. What this writes is part of the outcome, and is exempt from the quota.</summary>
    /// <exception cref="OperationRejectedException">The call must fail.</exception>
    public virtual void AfterCall(RunningCall call) { }

    /// <summary>An ordered call has recorded that these members of a class's records now have another form or meaning.</summary>
    /// <remarks>The feed depends on schemas, so schemas must not call it directly.</remarks>
    public virtual void OnSchemaChanged(RunningCall call, GrainClass grain, string[] members) { }

    /// <summary>The scan could not migrate a grain, so its stored values are not those that its class describes.</summary>
    public virtual void OnMigrationFailed(GrainTransaction transaction, GrainClass grain, string key) { }

    /// <summary>Names the <see cref="Hold.Cause"/> of scheduled work that has failed; null if the feature knows none.</summary>
    public virtual string? FindHoldCause(RunningCall call) => null;

    /// <summary>True if the scan lists a grain as one that it could not migrate.</summary>
    public virtual bool HasFailedMigration(RunningCall call, GrainPath grain) => false;

    /// <summary>The outcome of a call that must not fail is too large. The feature may drop details of its rows.</summary>
    /// <remarks>Only the encoded outcome shows whether a history's entry would fail the call.</remarks>
    public virtual void Abridge(RunningCall call, RowChange[] changes, int excessBytes) { }

    /// <summary>Returns the result of one of the feature's built-in calls; null for other calls.</summary>
    public virtual byte[]? TryAnswer(BuiltInCall call) => null;

    /// <summary>See <see cref="MigrationSource.FindRetired"/>.</summary>
    public virtual SchemaLine? FindRetired(RunningCall call, GrainClass grain, Type owner, string key) => null;
}
