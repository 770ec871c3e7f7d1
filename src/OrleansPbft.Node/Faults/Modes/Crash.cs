namespace OrleansPbft.Node;

/// <summary>
/// <see cref="FaultMode.Crash"/>: the host stops stepping the replica. Messages that were about to be sent are lost.
/// </summary>
internal sealed class Crash(BehaviourContext context) : Silent(context)
{
    public override bool IsPaused => true;
}
