using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Counts the failed migrations, and asks for the poll that begins a scan, because nobody may call.</summary>
/// <remarks>It writes nothing, so it may compare the state with the classes.</remarks>
internal sealed class MigrationBacklog(ServiceState state, GrainClasses classes) : BatchFeature
{
    private long _failed;
    private bool _needsScan = true;
    private Instant _notBefore;

    /// <summary>How many grains the scans have listed as failed. Thread-safe.</summary>
    public long Failed => Volatile.Read(ref _failed);

    public override void OnRestored()
    {
        (_needsScan, _notBefore) = (true, default);
        Count();
    }

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        // The delay keeps a silo that was upgraded before the others from polling without a pause.
        _notBefore = now.Plus(TimeSpan.FromSeconds(1));
        if (effects.HasFlag(OperationEffects.Polled) || Failed > 0)
            Count();
        return NeedsScan() ? OperationEffects.Scheduled : OperationEffects.None;
    }

    public override long? NextDue(MemberKeys members) => NeedsScan() ? _notBefore.Microseconds : null;

    /// <remarks>Once the state has fitted the classes, it does so until the table is replaced.</remarks>
    private bool NeedsScan() =>
        _needsScan =
            _needsScan
            && classes.All.Any(grain =>
                new MigrationStore(state, grain).IsOutdated && state.Keys($"{grain.Name}/").Any()
            );

    private void Count() =>
        Volatile.Write(
            ref _failed,
            state.Range<MigrationProgress>(MigrationStore.ProgressPrefix).Sum(static entry => entry.Value.Failed)
        );
}
