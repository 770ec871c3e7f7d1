using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>At the primary: collects the endorsements of its leader's draft, and makes the batch that the leader proposes.</summary>
internal sealed class EndorsementCollector(ReplicaContext context, EndorsedServices services)
    : ReplicaComponent(context)
{
    private readonly List<Endorsement> _endorsements = []; // the first of each replica
    private readonly SequenceNumber[] _lastLate = new SequenceNumber[context.Options.Cluster.Replicas];
    private SequenceNumber _lastDrafted;
    private Draft? _draft;
    private Verdict? _verdict; // while this replica lacks its outcomes

    public override bool HasOpenWork => _draft is not null;

    public void OnOwnDraft(Draft draft)
    {
        (_draft, _verdict) = (draft, null);
        _endorsements.Clear();
        _lastDrafted = draft.Sequence;
    }

    public void OnEndorsement(Endorsement endorsement)
    {
        if (
            _draft is not { } draft
            || endorsement.Sequence != draft.Sequence
            || endorsement.Draft != draft.Batch.Digest
        )
        {
            // Most endorsements come after the first f + 1. They were asked for, so each replica's first does not count against it.
            if (endorsement.Sequence > _lastDrafted || endorsement.Sequence <= _lastLate[endorsement.Sender.Index])
                Ignore(IgnoreReason.NotWanted, endorsement.Sender);
            else
                _lastLate[endorsement.Sender.Index] = SequenceNumber.Max(endorsement.Sequence, LowWatermark);
            return;
        }

        if (HasEndorsed(endorsement.Sender))
        {
            Ignore(IgnoreReason.Duplicate, endorsement.Sender);
            return;
        }

        // Ours comes first, so that between two accepted outcomes the verdict takes the one that need not be fetched.
        _endorsements.Insert(endorsement.Sender == Self ? 0 : _endorsements.Count, endorsement);
        _verdict = Verdict.Decide(Cluster, _endorsements, services.CountTried(draft.Batch));
        if (_verdict is null)
            return;
        if (_verdict.Accepted == 0)
            Complete([]);
        else if (Replica.LastTrial is { } own && own.Endorsement.After(_verdict.Accepted) == _verdict.Chain)
            Complete(own.Outcomes);
        else if (HasEndorsed(Self))
            FetchOutcomes(); // otherwise our own trial will probably bring them sooner
    }

    public void OnOutcomes(FetchedOutcomes fetched)
    {
        if (
            _verdict is { } verdict
            && BatchOutcome.ChainOf(verdict.Proof[0].Base, fetched.Outcomes.Take(verdict.Accepted)) == verdict.Chain
        )
            Complete(fetched.Outcomes);
        else
            Ignore(IgnoreReason.NotWanted, fetched.Sender);
    }

    /// <summary>Repeats the draft to the replicas that have not answered, or the question for the accepted outcomes.</summary>
    public void OnStalled()
    {
        if (_draft is not { } draft)
            return;
        FetchOutcomes();
        foreach (var peer in Cluster.All.Without(Self))
        {
            if (!HasEndorsed(peer))
                Emit(Effect.Send(peer, draft));
        }
    }

    public override void Poll()
    {
        if (
            _draft is { } draft
            && (draft.View != Replica.View || draft.Sequence <= Replica.LastExecuted || Replica.IsDiverged)
        )
            (_draft, _verdict) = (null, null);
    }

    private bool HasEndorsed(ReplicaId replica) => _endorsements.Exists(endorsement => endorsement.Sender == replica);

    /// <summary>Asks all endorsers of the accepted outcomes. They are at least f + 1, so a correct one answers.</summary>
    private void FetchOutcomes()
    {
        foreach (var endorsement in _verdict?.Proof.Where(endorsement => endorsement.Sender != Self) ?? [])
            Emit(Effect.Send(endorsement.Sender, new FetchOutcomes(endorsement.Sequence, endorsement.Draft, Self)));
    }

    private void Complete(ImmutableArray<ReadOnlyMemory<byte>> outcomes)
    {
        var (accepted, failsNext, proof) = _verdict!;
        var envelopes = proof
            .OrderBy(static endorsement => endorsement.Sender.Index)
            .Select(static endorsement => endorsement.Envelope);
        var outcome = new BatchOutcome(proof[0].Base, outcomes[..accepted], failsNext, [.. envelopes]);
        Raise(new ReplicaEvent.DraftEndorsed(BatchEncoding.Encode(_draft!.Batch, outcome)));
        (_draft, _verdict) = (null, null);
    }
}
