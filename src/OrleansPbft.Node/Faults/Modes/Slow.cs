namespace OrleansPbft.Node;

/// <summary><see cref="FaultMode.Slow"/>: delays everything by 90 % of the request time-out.</summary>
internal sealed class Slow(BehaviourContext context) : Behaviour(context)
{
    public override TimeSpan Delay => Context.Timeout * 0.9;

    protected override ReadOnlyMemory<byte>? OnLeaving(ReadOnlyMemory<byte> envelope)
    {
        Act();
        return envelope;
    }
}
