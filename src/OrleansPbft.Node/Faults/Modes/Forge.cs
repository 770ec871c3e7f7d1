namespace OrleansPbft.Node;

/// <summary><see cref="FaultMode.Forge"/>: sends invented votes and results in the names of others.</summary>
internal sealed class Forge(BehaviourContext context) : Behaviour(context)
{
    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        base.Distort(to, effect, envelopes);
        if (!effect.IsVote || Context.Cluster.Replicas == 1)
            return;
        foreach (var peer in to)
        {
            if (!Context.Random.Chance(SomePerMille))
                continue;
            Act();
            var forged = effect.Vote with { Sender = Victim(), Digest = ValueCorruptor.Of(effect.Vote.Digest) };
            Post(peer, Context.Signer.Forge(forged), envelopes);
        }
    }

    protected override void AddReplies(ReadOnlySpan<Reply> sent, ICollection<ClientEnvelope> envelopes)
    {
        if (Context.Cluster.Replicas == 1)
            return;
        foreach (var reply in sent)
        {
            Act();
            var forged = reply.With(ValueCorruptor.Of(reply.Results)) with { Sender = Victim() };
            envelopes.Add(new(reply.Request.Client, Context.Signer.Forge(forged)));
        }
    }

    private ReplicaId Victim() =>
        new((Context.Self.Index + Context.Random.Between(1, Context.Cluster.Replicas - 1)) % Context.Cluster.Replicas);
}
