namespace OrleansPbft.Node;

/// <summary><see cref="FaultMode.Drop"/>: loses a fraction of the replica's outgoing messages at random.</summary>
internal sealed class Drop(BehaviourContext context, double rate) : Behaviour(context)
{
    protected override ReadOnlyMemory<byte>? OnLeaving(ReadOnlyMemory<byte> envelope)
    {
        if (!Context.Random.Happens(rate))
            return envelope;
        Act();
        return null;
    }
}
