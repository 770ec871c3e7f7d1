namespace OrleansPbft.Node;

/// <summary><see cref="FaultMode.Corrupt"/>: flips one bit in some of the envelopes that the replica sends or forwards.</summary>
internal sealed class Corrupt(BehaviourContext context) : Behaviour(context)
{
    protected override ReadOnlyMemory<byte>? OnLeaving(ReadOnlyMemory<byte> envelope)
    {
        if (envelope.IsEmpty || !Context.Random.Chance(SomePerMille))
            return envelope;
        Act();
        var damaged = envelope.ToArray(); // a copy, because other receivers may share the original bytes
        damaged[Context.Random.Between(0, damaged.Length - 1)] ^= (byte)(1 << Context.Random.Between(0, 7));
        return damaged;
    }
}
