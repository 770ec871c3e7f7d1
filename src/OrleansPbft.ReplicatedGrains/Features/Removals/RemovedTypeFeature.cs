namespace OrleansPbft.ReplicatedGrains;

/// <summary>Deletes the <see cref="RemovedTypes"/> whose removal is approved.</summary>
internal sealed class RemovedTypeFeature : CallFeature
{
    public override bool IsOutdated(
        ServiceState state,
        GrainClasses classes,
        RemovalConsent removals,
        GrainFormat format
    ) => new RemovedTypes(state, classes).FindApproved(removals) is not null;

    public override void Reconcile(RunningCall call) => new RemovedTypes(call.State, call.Classes).DeleteSome(call);
}
