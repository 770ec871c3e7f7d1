namespace OrleansPbft.Node;

/// <summary><see cref="FaultMode.Wrong"/>: wrong or invalid results, and wrong endorsements and checkpoints.</summary>
internal sealed class Wrong(BehaviourContext context) : Behaviour(context)
{
    // An invalid encoding of results: its count is larger than the number of bytes that follow.
    private static readonly byte[] Malformed = [.. Enumerable.Repeat((byte)0xFF, 16)];

    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        if (effect.IsVote || Falsify(effect.Message) is not { } falsified)
        {
            base.Distort(to, effect, envelopes);
            return;
        }

        Act();
        var wrong = Context.Signer.Sign(falsified);
        foreach (var peer in to)
            Post(peer, wrong, envelopes);
    }

    protected override Reply? Distort(Reply reply)
    {
        Act();
        return Context.Random.Between(0, 4) switch
        {
            0 => reply with { Sequence = reply.Sequence.Plus(1) },
            1 => reply with { Status = ReplyStatus.SessionExpired, Results = default },
            2 => reply with { View = reply.View.Next, Status = ReplyStatus.NotPrimary, Results = default },
            3 => reply.With(Malformed),
            _ => reply.With(ValueCorruptor.Of(reply.Results)),
        };
    }

    protected override ReadReply? Distort(ReadReply reply)
    {
        Act();
        return Context.Random.Between(0, 4) switch
        {
            0 => reply.At(reply.Executed.Plus(1), reply.Prepared.Plus(1)), // claims to have executed more than it has
            1 => reply.At(new(WireLimits.MaxNumber), new(WireLimits.MaxNumber)),
            2 => reply.At(reply.Executed, SequenceNumber.Zero),
            3 => reply.With(Malformed),
            _ => reply.With(ValueCorruptor.Of(reply.Results)),
        };
    }

    /// <summary>All replicas with this fault tell the same lie, as colluders would.</summary>
    private static IPeerMessage? Falsify(IPeerMessage message) =>
        message switch
        {
            Checkpoint checkpoint => checkpoint with { Digest = ValueCorruptor.Of(checkpoint.Digest) },
            Endorsement endorsement => ValueCorruptor.Of(endorsement),
            _ => null,
        };
}
