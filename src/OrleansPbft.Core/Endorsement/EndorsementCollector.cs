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
    private Instant _draftedAt;
    private Instant _waitEnds;
    private bool _isWaiting; // the endorsements so far would fail a call, but further ones may save it
    private ReplicaSet _silent; // were waited for in vain, and have endorsed nothing since

    public override Instant NextDue => _isWaiting ? _waitEnds : Instant.Never;

    public override bool HasOpenWork => _draft is not null;

    public void OnOwnDraft(Draft draft)
    {
        Reset();
        _draft = draft;
        _draftedAt = Now;
        _lastDrafted = draft.Sequence;
    }

    public void OnEndorsement(Endorsement endorsement)
    {
        _silent = _silent.Without(endorsement.Sender);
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
        LimitWait();
        Decide(draft);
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
        if (_draft is not { } draft)
            return;
        if (draft.View != Replica.View || draft.Sequence <= Replica.LastExecuted || Replica.IsDiverged)
        {
            Reset();
        }
        else if (Now >= NextDue)
        {
            _silent = _endorsements.Aggregate(Cluster.All, static (rest, endorsement) =>
                rest.Without(endorsement.Sender)
            );
            Decide(draft);
        }
    }

    /// <summary>Sets how long a failure that is avoidable waits for further endorsements.</summary>
    /// <remarks>
    /// <para>A replica that refuses a call answers at once, and replicas that run the call need its duration. So the
    /// first 2f + 1 endorsements may fail a call that f + 1 replicas can finish.</para>
    /// <para>The last f replicas may never answer. They get as long again as the others took, and at least a twentieth
    /// of the time-out. A replica's time-out for the primary runs once that replica has answered. So the wait always
    /// ends half a time-out after the first endorsement. A replica that is down is waited for only once.</para>
    /// </remarks>
    private void LimitWait()
    {
        var timeout = TimeSpans.Min(Options.RequestTimeout, Options.ViewChangeTimeout);
        if (_endorsements.Count == 1)
            _waitEnds = Now.Plus(timeout / 2);
        if (_endorsements.Count == Cluster.Replicas - Cluster.MaxFaulty)
            _waitEnds = Instant.Min(_waitEnds, Now.Plus(TimeSpans.Max(Now.Since(_draftedAt), timeout / 20)));
    }

    private void Decide(Draft draft)
    {
        var verdict = Verdict.Decide(Cluster, _endorsements, services.CountTried(draft.Batch));
        var missing = Cluster.Replicas - _endorsements.Count - _silent.Count;
        _isWaiting = Now < _waitEnds && verdict?.IsFailureAvoidable(Cluster, _endorsements, missing) == true;
        _verdict = _isWaiting ? null : verdict;
        if (_verdict is null)
            return;
        if (_verdict.Accepted == 0)
            Complete([]);
        else if (Replica.LastTrial is { } own && own.Endorsement.After(_verdict.Accepted) == _verdict.Chain)
            Complete(own.Outcomes);
        else if (HasEndorsed(Self) || Replica.NeedsState)
            FetchOutcomes(); // otherwise our own trial will probably yield the outcomes sooner
    }

    private void Reset()
    {
        _draft = null;
        _verdict = null;
        _isWaiting = false;
        _endorsements.Clear();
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
        Reset();
    }
}
