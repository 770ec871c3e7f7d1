namespace OrleansPbft.Node;

/// <summary>
/// <see cref="FaultMode.Equivocate"/>: every second peer receives a conflicting batch in DRAFTs and PRE-PREPAREs. For
/// about half of the sequence numbers, the replica also sends those peers votes for the conflicting batch.
/// </summary>
internal sealed class Equivocate(BehaviourContext context) : Behaviour(context)
{
    private const int MaxRemembered = 1024;

    private readonly Dictionary<(View View, SequenceNumber Sequence), ConflictingBatch> _conflicts = [];
    private readonly Queue<(View View, SequenceNumber Sequence)> _order = [];

    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        if (
            effect.IsVote
            && _conflicts.TryGetValue((effect.Vote.View, effect.Vote.Sequence), out var other)
            && other.IsVotedFor
        )
        {
            var vote = effect.Vote with { Digest = other.Digest };
            Split(to, Context.Signer.Sign(effect), Context.Signer.Sign(vote), envelopes);
        }
        else if (!effect.IsVote && effect.Message is PrePrepare proposal)
        {
            var batch = AnotherBatch(proposal.Batch);
            Remember((proposal.View, proposal.Sequence), new(batch.Digest, Context.Random.Chance(500)));
            var conflicting = new PrePrepare(proposal.View, proposal.Sequence, batch, proposal.Sender);
            Split(to, Context.Signer.Sign(effect), Context.Signer.Sign(conflicting), envelopes);
        }
        else if (!effect.IsVote && effect.Message is Draft draft)
        {
            var conflicting = draft with { Batch = AnotherBatch(draft.Batch) };
            Split(to, Context.Signer.Sign(effect), Context.Signer.Sign(conflicting), envelopes);
        }
        else
        {
            base.Distort(to, effect, envelopes);
        }
    }

    private void Split(ReplicaSet to, byte[] original, byte[] another, ICollection<PeerEnvelope> envelopes)
    {
        foreach (var peer in to)
        {
            // Counted from this replica, so that any primary divides the others into halves.
            var isOnOtherSide = DistanceTo(peer) % 2 == 1;
            if (isOnOtherSide)
                Act();
            Post(peer, isOnOtherSide ? another : original, envelopes);
        }
    }

    /// <summary>A valid batch with another digest: its requests are reversed, or its time is 1 µs later.</summary>
    private static Batch AnotherBatch(Batch batch) =>
        batch.Requests.Length > 1
            ? BatchEncoding.Encode(batch.Timestamp, [.. batch.Requests.Reverse()])
            : BatchEncoding.Encode(new(batch.Timestamp.Microseconds + 1), batch.Requests);

    private void Remember((View View, SequenceNumber Sequence) slot, ConflictingBatch other)
    {
        if (!_conflicts.TryAdd(slot, other))
            return;
        _order.Enqueue(slot);
        if (_order.Count > MaxRemembered)
            _conflicts.Remove(_order.Dequeue());
    }

    private readonly record struct ConflictingBatch(Digest Digest, bool IsVotedFor);
}
