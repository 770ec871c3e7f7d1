namespace OrleansPbft.Node;

/// <summary><see cref="FaultMode.Silent"/>: sends nothing to others, so nothing is even authenticated.</summary>
internal class Silent(BehaviourContext context) : Behaviour(context)
{
    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes) => Act();

    public override void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, ICollection<PeerEnvelope> envelopes) =>
        Act();

    protected override Reply? Distort(Reply reply)
    {
        Act();
        return null;
    }

    protected override ReadReply? Distort(ReadReply reply)
    {
        Act();
        return null;
    }
}
