using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Endorsements;

/// <summary>A Byzantine replica that falsifies or withholds drafts, endorsements, outcomes and their proofs.</summary>
/// <param name="signerOf">Returns a signer that uses this replica's key in the name of any replica.</param>
internal sealed class EndorsementLiar(
    BehaviourContext context,
    WireLimits limits,
    Func<ReplicaId, IFaultSigner> signerOf,
    EpochReport report
) : OtherBatches(context)
{
    // A primary whose drafts are always false never gets to propose, so the two rates are independent.
    private readonly int _messagesPerMille = context.Random.Pick(0, 300, 1000);
    private readonly int _proposalsPerMille = context.Random.Pick(100, 500, 1000);

    private Prng Random => Context.Random;

    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        if (
            effect.IsVote
            || effect.Message is not (Draft or Endorsement or FetchedOutcomes)
            || !Random.Chance(_messagesPerMille)
        )
        {
            base.Distort(to, effect, envelopes);
            return;
        }

        // Each peer gets nothing, one lie, or two lies that contradict each other.
        foreach (var peer in to)
        {
            for (var left = Random.Pick(0, 1, 1, 2); left > 0; left--)
                Post(peer, Context.Signer.Sign(Falsify(effect.Message)), envelopes);
        }
    }

    protected override Batch? Change(Batch batch)
    {
        if (batch.Outcome is not { } truth || !Random.Chance(_proposalsPerMille))
            return null;
        report.Count(EndorsementWitness.FalseProposals);
        var draft = BatchEncoding.Encode(batch.Timestamp, batch.Requests);
        var proof = truth.ReadEndorsements(limits, static (in _) => true)!;
        var prefix = truth.Outcomes[..Random.Between(0, Math.Max(0, truth.Outcomes.Length - 1))];
        return Random.Between(0, 5) switch
        {
            // These two proposals are valid, and censor requests by leaving them without an outcome.
            0 => draft,
            1 => BatchEncoding.Encode(draft, new(truth.Base, prefix, FailsNext: false, truth.Endorsements)),
            2 => BatchEncoding.Encode(BatchEncoding.Encode(batch.Timestamp, [.. batch.Requests.Reverse()]), truth),
            3 => BatchEncoding.Encode(draft, ClaimFailure(prefix, proof)),
            _ => BatchEncoding.Encode(draft, Forge(truth, proof[0])),
        };
    }

    /// <summary>Changes the last byte of each outcome. The outcome stays readable.</summary>
    private static ImmutableArray<ReadOnlyMemory<byte>> Corrupt(ImmutableArray<ReadOnlyMemory<byte>> outcomes) =>
        [
            .. outcomes.Select(static outcome =>
                outcome.Span is [.. var start, var last] ? (byte[])[.. start, (byte)(last ^ 1)] : outcome
            ),
        ];

    [System.Diagnostics.CodeAnalysis.SuppressMessage(
        "Performance",
        "CA1859",
        Justification = "It returns three types."
    )]
    private IPeerMessage Falsify(IPeerMessage message)
    {
        switch (message)
        {
            case Draft draft:
                report.Count(EndorsementWitness.FalseDrafts);
                var time = new Instant(draft.Batch.Timestamp.Microseconds + Random.Between(0, 2));
                return draft with
                {
                    Sequence = draft.Sequence.Plus(Random.Pick(0, 0, 0, 1)),
                    Batch = BatchEncoding.Encode(
                        time,
                        Random.Pick(draft.Batch.Requests, draft.Batch.Requests.Add(draft.Batch.Requests[0]))
                    ),
                };
            case FetchedOutcomes fetched:
                report.Count(EndorsementWitness.FalseFetchedOutcomes);
                return fetched with { Outcomes = Random.Chance(700) ? Corrupt(fetched.Outcomes) : [] };
            default:
                report.Count(EndorsementWitness.FalseEndorsements);
                var truth = (Endorsement)message;
                return Random.Pick(
                    truth with
                    {
                        Base = ValueCorruptor.Of(truth.Base),
                    },
                    truth with
                    {
                        Draft = ValueCorruptor.Of(truth.Draft),
                    },
                    truth with
                    {
                        Chain = truth.Chain[..Random.Between(0, truth.Chain.Length)],
                    },
                    truth with
                    {
                        Chain = truth.Chain.Add(truth.Base),
                    },
                    truth with
                    {
                        Chain = [.. truth.Chain.Select(link => Random.Pick(link, ValueCorruptor.Of(link)))],
                    }
                );
        }
    }

    /// <summary>Claims that the request after a prefix has failed, and that this replica could not finish it.</summary>
    private BatchOutcome ClaimFailure(ImmutableArray<ReadOnlyMemory<byte>> prefix, List<Endorsement> proof)
    {
        var own = proof[0] with { Chain = proof[0].Chain[..prefix.Length], Sender = Context.Self, Envelope = default };
        var envelopes = proof
            .Where(endorsement => endorsement.Sender != Context.Self)
            .Append(own with { Envelope = Context.Signer.Sign(own) })
            .OrderBy(static endorsement => endorsement.Sender.Index)
            .Select(static endorsement => endorsement.Envelope);
        return new(own.Base, prefix, FailsNext: true, [.. envelopes]);
    }

    /// <summary>
    /// Invents outcomes. Their proof is the true endorsements, or this replica's own endorsement: once, repeated, or in
    /// the names of its peers.
    /// </summary>
    private BatchOutcome Forge(BatchOutcome truth, Endorsement model)
    {
        var outcomes = Corrupt(truth.Outcomes);
        var needed = Context.Cluster.WeakQuorum;
        var forged = model with
        {
            Chain = [.. outcomes.Select((_, index) => BatchOutcome.ChainOf(truth.Base, outcomes[..(index + 1)]))],
            Envelope = default,
        };
        var proof = Random.Between(0, 3) switch
        {
            0 => truth.Endorsements,
            1 => [SignAs(Context.Self)],
            2 => [.. Enumerable.Repeat(SignAs(Context.Self), needed)],
            _ => [.. Enumerable.Range(0, needed).Select(index => SignAs(new(index)))],
        };
        return new(truth.Base, outcomes, FailsNext: false, proof);

        ReadOnlyMemory<byte> SignAs(ReplicaId sender) => signerOf(sender).Sign(forged with { Sender = sender });
    }
}
