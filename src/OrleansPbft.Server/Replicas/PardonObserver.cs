namespace OrleansPbft.Server;

/// <summary>Reports executed batches to the <see cref="CallQuarantine"/>, which may then clear a suspect.</summary>
/// <remarks>
/// A crash during a trial (a tentative run of grain calls) is blamed on the running call. If the batch executed at
/// that sequence number shows that the peers survived the trial, the crash is <em>pardoned</em>: it is forgotten.
/// </remarks>
internal sealed class PardonObserver(CallQuarantine quarantine, Replica replica) : ILoopObserver
{
    public void OnStepped(Instant now, in Arrival arrival, ReadOnlySpan<Effect> effects)
    {
        if (!quarantine.HasOpenTrials)
            return;
        foreach (ref readonly var effect in effects)
        {
            if (effect.Kind == EffectKind.Report && effect.Event is { Kind: ProtocolEventKind.Executed } executed)
                quarantine.OnExecuted(executed.Sequence, executed.Batch);
        }

        quarantine.OnExecuted(replica.LastExecuted, batch: null); // covers batches skipped by a state transfer
    }

    public void OnHalted(Exception reason) { }
}
