using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>
/// As the primary, sends its peers other batches than the ones that its own replica knows, and votes for those.
/// </summary>
internal abstract class OtherBatches(BehaviourContext context) : Behaviour(context)
{
    private readonly Dictionary<(View View, SequenceNumber Sequence), PrePrepare> _sent = [];

    /// <summary>Returns the batch to send, or null to leave it unchanged.</summary>
    protected abstract Batch? Change(Batch batch);

    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        byte[] said;
        if (effect.IsVote && _sent.TryGetValue((effect.Vote.View, effect.Vote.Sequence), out var known))
        {
            said = Context.Signer.Sign(effect.Vote with { Digest = known.Digest });
        }
        else if (!effect.IsVote && effect.Message is PrePrepare proposal && OtherFor(proposal) is { } other)
        {
            said = Context.Signer.Sign(other);
        }
        else
        {
            base.Distort(to, effect, envelopes);
            return;
        }

        foreach (var peer in to)
            Post(peer, said, envelopes);
    }

    private PrePrepare? OtherFor(PrePrepare proposal)
    {
        var place = (proposal.View, proposal.Sequence);
        if (_sent.TryGetValue(place, out var known))
            return known; // sent again
        if (Change(proposal.Batch) is not { } batch)
            return null;
        Act();
        return _sent[place] = new(proposal.View, proposal.Sequence, batch, Context.Self);
    }
}

/// <summary>
/// Proposes requests with invalid signatures. Only the replicas whose MACs are left intact accept these requests.
/// </summary>
internal sealed class SpoilRequests(BehaviourContext context) : OtherBatches(context)
{
    protected override Batch? Change(Batch batch)
    {
        if (
            batch.Requests.IsEmpty
            || !batch.Requests.All(static request => SpoiledRequest.CanBeSpoiled(request.Envelope.Span))
        )
            return null;
        var good = Context.Random.Next();
        return BatchEncoding.Encode(
            batch.Timestamp,
            [
                .. batch.Requests.Select(request => new Request(
                    request.Id,
                    request.Operations,
                    SpoiledRequest.Of(request.Envelope.Span, Context.Cluster.Replicas, good, spoilSignature: true)
                )),
            ]
        );
    }
}

/// <summary>Remembers all requests that it ever saw, and orders some of them again.</summary>
internal sealed class ReplayRequests(BehaviourContext context, int maxBatchSize) : OtherBatches(context)
{
    private readonly Dictionary<RequestId, Request> _requests = [];

    public override bool Accepts(in Input input)
    {
        if (input.Kind == InputKind.Request)
            Remember(input.Request);
        if (input.Kind == InputKind.PrePrepare)
        {
            foreach (var request in input.PrePrepare.Batch.Requests)
                Remember(request);
        }

        return true;
    }

    protected override Batch? Change(Batch batch)
    {
        if (_requests.Count == 0 || batch.Requests.Length >= maxBatchSize || !Context.Random.Chance(SomePerMille))
            return null;
        return BatchEncoding.Encode(
            batch.Timestamp,
            batch.Requests.Add(Context.Random.Pick<Request>([.. _requests.Values]))
        );
    }

    private void Remember(Request request) => _requests.TryAdd(request.Id, request);
}
