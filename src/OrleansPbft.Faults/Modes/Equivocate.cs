using OrleansPbft.Core;

namespace OrleansPbft.Faults.Modes;

/// <summary>
/// <see cref="FaultMode.Equivocate"/>: every second peer gets another batch, and for some proposals also the votes that
/// match it.
/// </summary>
internal sealed class Equivocate(BehaviourContext context) : Behaviour(context)
{
    private const int MaxRemembered = 1024;

    private readonly Dictionary<(View View, SequenceNumber Sequence), Other> _others = [];
    private readonly Queue<(View View, SequenceNumber Sequence)> _order = [];

    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        if (
            effect.IsVote
            && _others.TryGetValue((effect.Vote.View, effect.Vote.Sequence), out var other)
            && other.IsVotedFor
        )
        {
            Split(
                to,
                Context.Signer.Sign(effect),
                Context.Signer.Sign(effect.Vote with { Digest = other.Digest }),
                envelopes
            );
        }
        else if (!effect.IsVote && effect.Message is PrePrepare proposal)
        {
            var batch = AnotherBatch(proposal.Batch);
            Remember((proposal.View, proposal.Sequence), new(batch.Digest, Context.Random.Chance(500)));
            Split(
                to,
                Context.Signer.Sign(effect),
                Context.Signer.Sign(new PrePrepare(proposal.View, proposal.Sequence, batch, proposal.Sender)),
                envelopes
            );
        }
        else
        {
            base.Distort(to, effect, envelopes);
        }
    }

    private void Split(ReplicaSet to, byte[] one, byte[] another, ICollection<PeerEnvelope> envelopes)
    {
        foreach (var peer in to)
        {
            // Counted from this replica, so that any primary divides the others into halves.
            var isOnOtherSide = DistanceTo(peer) % 2 == 1;
            if (isOnOtherSide)
                Act();
            Post(peer, isOnOtherSide ? another : one, envelopes);
        }
    }

    /// <summary>A batch that is as good as the given one, but not the same: with its requests in another order, or
    /// with another time if there is only one request.</summary>
    private static Batch AnotherBatch(Batch batch) =>
        batch.Requests.Length > 1
            ? BatchEncoding.Encode(batch.Timestamp, [.. batch.Requests.Reverse()])
            : BatchEncoding.Encode(new(batch.Timestamp.Microseconds + 1), batch.Requests);

    private void Remember((View View, SequenceNumber Sequence) place, Other other)
    {
        if (!_others.TryAdd(place, other))
            return;
        _order.Enqueue(place);
        if (_order.Count > MaxRemembered)
            _others.Remove(_order.Dequeue());
    }

    private readonly record struct Other(Digest Digest, bool IsVotedFor);
}
