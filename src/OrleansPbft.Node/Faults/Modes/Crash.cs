namespace OrleansPbft.Node;

/// <summary>
/// <see cref="FaultMode.Crash"/>: the replica is paused, and handles no input. Messages that were about to be sent are
/// lost. The process does not end, because it may host several replicas.
/// </summary>
internal sealed class Crash(BehaviourContext context) : Silent(context)
{
    public override bool IsPaused => true;
}
