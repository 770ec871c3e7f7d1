using OrleansPbft.Core;

namespace OrleansPbft.Faults.Modes;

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
            Post(
                peer,
                Context.Signer.Forge(
                    effect.Vote with
                    {
                        Sender = Victim(),
                        Digest = ValueCorruptor.Of(effect.Vote.Digest),
                    }
                ),
                envelopes
            );
        }
    }

    protected override void AddReplies(ReadOnlySpan<Reply> told, ICollection<ClientEnvelope> envelopes)
    {
        if (Context.Cluster.Replicas == 1)
            return;
        foreach (var reply in told)
        {
            Act();
            var forged = new Reply(
                reply.View,
                reply.Request,
                reply.Sequence,
                reply.Status,
                ValueCorruptor.Of(reply.Results),
                Victim()
            )
            {
                RequestDigest = reply.RequestDigest,
            };
            envelopes.Add(new(reply.Request.Client, Context.Signer.Forge(forged)));
        }
    }

    private ReplicaId Victim() =>
        new((Context.Self.Index + Context.Random.Between(1, Context.Cluster.Replicas - 1)) % Context.Cluster.Replicas);
}
