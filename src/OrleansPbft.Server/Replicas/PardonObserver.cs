using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>Tells the <see cref="CallQuarantine"/> what has become of the trials in which a process has ended.</summary>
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

        quarantine.OnExecuted(replica.LastExecuted, batch: null);
    }

    public void OnHalted(Exception reason) { }
}
