namespace OrleansPbft.Node;

/// <summary>
/// <see cref="FaultMode.Crash"/>: the host stops driving the machines. What was about to leave is lost.
/// </summary>
internal sealed class Crash(BehaviourContext context) : Silent(context)
{
    public override bool IsPaused => true;
}
