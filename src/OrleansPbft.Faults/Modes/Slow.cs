namespace OrleansPbft.Faults.Modes;

/// <summary>
/// <see cref="FaultMode.Slow"/>: delays everything by 90 % of the time-out, so that it is never quite too late.
/// </summary>
internal sealed class Slow(BehaviourContext context) : Behaviour(context)
{
    public override TimeSpan Delay => Context.Timeout * 0.9;

    protected override ReadOnlyMemory<byte>? OnLeaving(ReadOnlyMemory<byte> envelope)
    {
        Act();
        return envelope;
    }
}
