namespace OrleansPbft.Node;

/// <summary>
/// <see cref="FaultMode.Lie"/>: each peer receives a different false message, the true message, or both. Each client
/// receives a different wrong result.
/// </summary>
internal sealed class Lie(BehaviourContext context) : Behaviour(context)
{
    private const int ResultVariants = 255;

    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        if (NumberOf(effect) is not { } number)
        {
            base.Distort(to, effect, envelopes);
            return;
        }

        byte[]? truth = null;
        foreach (var peer in to)
        {
            // The peers that get the lie change with the sequence number or view, so that no fixed quorum always agrees
            // with the faulty replica.
            var side = (DistanceTo(peer) + number) % 3;
            if (side != 0)
                Post(peer, truth ??= Context.Signer.Sign(effect), envelopes);
            if (side == 1)
                continue;
            Act();
            Post(peer, SignLie(effect, peer), envelopes);
        }
    }

    protected override Reply? Distort(Reply reply)
    {
        Act();
        var variant = (int)((ulong)reply.Request.Client.Value % ResultVariants);
        return reply.With(ValueCorruptor.Of(reply.Results, variant));
    }

    protected override ReadReply? Distort(ReadReply reply)
    {
        Act();
        var variant = (int)((ulong)reply.Client.Value % ResultVariants);
        return reply
            .At(reply.Executed.Plus(variant), SequenceNumber.Zero)
            .With(ValueCorruptor.Of(reply.Results, variant));
    }

    /// <summary>The sequence number or view of a message. Null for a message in which this mode does not lie.</summary>
    private static long? NumberOf(in Effect effect)
    {
        if (effect.IsVote)
            return effect.Vote.Sequence.Value;
        return effect.Message switch
        {
            Checkpoint checkpoint => checkpoint.Sequence.Value,
            Endorsement endorsement => endorsement.Sequence.Value,
            ViewChange viewChange => viewChange.View.Number,
            _ => null,
        };
    }

    private byte[] SignLie(in Effect effect, ReplicaId peer)
    {
        if (effect.IsVote)
            return Context.Signer.Sign(effect.Vote with { Digest = ValueCorruptor.Of(effect.Vote.Digest, peer.Index) });
        if (effect.Message is Endorsement endorsement)
            return Context.Signer.Sign(ValueCorruptor.Of(endorsement, Context.Self.Index));
        return effect.Message is Checkpoint checkpoint
            ? Context.Signer.Sign(checkpoint with { Digest = ValueCorruptor.Of(checkpoint.Digest, peer.Index) })
            : Context.Signer.Sign(Falsify((ViewChange)effect.Message, peer));
    }

    /// <summary>
    /// Creates a VIEW-CHANGE with a false log. Every second peer is told that the replica has prepared nothing, and the
    /// other peers get wrong digests.
    /// </summary>
    private ViewChange Falsify(ViewChange truth, ReplicaId peer)
    {
        var forgets = DistanceTo(peer) % 2 == 0;
        return new(
            truth.View,
            truth.Certificate,
            forgets ? [] : Falsify(truth.Prepared, peer),
            forgets ? [] : Falsify(truth.PrePrepared, peer),
            truth.Sender
        );
    }

    private static ImmutableArray<LogEntry> Falsify(ImmutableArray<LogEntry> truth, ReplicaId peer) =>
        [
            .. truth
                .Select(entry => entry with { Digest = ValueCorruptor.Of(entry.Digest, peer.Index) })
                // The wire format requires this order.
                .OrderBy(static entry => entry.Sequence)
                .ThenBy(static entry => entry.Digest),
        ];
}
