using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// Runs at the primary. Collects the replicas' signed digests (endorsements) of what they have computed for the next
/// batch (the draft). Once there is a <see cref="Verdict"/>, adds the outcomes and their proof to the draft (ADR 0063).
/// </summary>
internal sealed class EndorsementCollector(ReplicaContext context, EndorsedServices services)
    : ReplicaComponent(context)
{
    private readonly List<Endorsement> _endorsements = []; // the first of each replica
    private readonly SequenceNumber[] _lastLate = new SequenceNumber[context.Options.Cluster.Replicas];
    private SequenceNumber _lastDrafted;
    private Draft? _draft;
    private Verdict? _verdict; // set while this replica lacks the accepted outcomes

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
            // Most endorsements arrive after the verdict. An ignored message is charged to its sender's share of our
            // time, so one late endorsement for each replica and slot is dropped without that report.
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

        // The verdict prefers earlier endorsements. Our own goes first, because its outcomes need no fetch.
        _endorsements.Insert(endorsement.Sender == Self ? 0 : _endorsements.Count, endorsement);
        _verdict = Verdict.Decide(Cluster, _endorsements, services.CountTried(draft.Batch));
        if (_verdict is null)
            return;
        if (_verdict.Accepted == 0)
            Complete([]);
        else if (Replica.LastTrial is { } own && own.Endorsement.After(_verdict.Accepted) == _verdict.Chain)
            Complete(own.Outcomes);
        else if (HasEndorsed(Self) || Replica.NeedsState)
            FetchOutcomes(); // otherwise our own trial will probably yield the outcomes sooner
    }

    /// <summary>Takes outcomes from any peer, if they have the digest that the verdict has accepted.</summary>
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

    /// <summary>Resends the draft to replicas that have not endorsed it, and asks again for missing outcomes.</summary>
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

    /// <summary>Asks all endorsers of the accepted outcomes. At least one of those replicas is correct.</summary>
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
