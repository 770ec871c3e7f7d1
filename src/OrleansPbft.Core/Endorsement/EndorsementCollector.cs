namespace OrleansPbft.Core;

/// <summary>
/// Runs at the primary. Collects the replicas' endorsements of the current draft. Once there is a
/// <see cref="Verdict"/>, adds the outcomes and their proof to the draft.
/// </summary>
internal sealed class EndorsementCollector(ReplicaContext context, EndorsedServices services)
    : ReplicaComponent(context)
{
    private readonly List<Endorsement> _endorsements = []; // the first of each replica
    private readonly SequenceNumber[] _lastLate = new SequenceNumber[context.Options.Cluster.Replicas];
    private readonly ExecutorRotation _rotation = new(
        context.Options.Cluster.All.Without(context.Self),
        context.Options.Cluster.MaxFaulty,
        turn: 2 * context.Options.RequestTimeout
    );
    private ReplicaSet _unasked; // the peers that were not sent the draft
    private ReplicaSet _endorsers;
    private ReplicaSet _slow; // were chosen, and were as late as our own trial
    private Instant _askAllAt;
    private SequenceNumber _lastDrafted;
    private Draft? _draft;
    private Verdict? _verdict; // set while this replica lacks the accepted outcomes
    private Instant _draftedAt;
    private Instant _waitEnds;
    private bool _isWaiting; // the endorsements so far would fail a call, but further ones may save it
    private ReplicaSet _silent; // were waited for in vain, and have endorsed nothing since

    public override Instant NextDue =>
        IsPartial ? _askAllAt
        : _isWaiting ? _waitEnds
        : Instant.Never;

    public override bool HasOpenWork => _draft is not null;

    /// <summary>True while only f + 1 replicas have the draft.</summary>
    private bool IsPartial => _unasked.Count > 0;

    /// <summary>The replicas that have the draft, and have not endorsed it.</summary>
    private ReplicaSet Awaited => Cluster.All.Except(_unasked).Except(_endorsers);

    private TimeSpan Timeout => TimeSpans.Min(Options.RequestTimeout, Options.ViewChangeTimeout);

    /// <summary>Begins to collect. The leader has broadcast a small draft, and has sent a large draft only to us.</summary>
    public void OnOwnDraft(Draft draft)
    {
        Reset();
        _draft = draft;
        _draftedAt = Now;
        _lastDrafted = draft.Sequence;
        if (!services.IsLarge(draft.Batch, Options))
            return;
        var peers = Cluster.All.Without(Self);
        var asked = Replica.NeedsState ? peers : _rotation.Next();
        _unasked = peers.Except(asked);
        // Only a trial pauses a backup's time-outs, so all backups must receive a slow draft well before they suspect
        // us.
        _askAllAt = Now.Plus(Timeout / 4);
        Send(draft, asked);
    }

    public void OnEndorsement(Endorsement endorsement)
    {
        _silent = _silent.Without(endorsement.Sender);
        if (FindDraft(endorsement) is not { } draft)
        {
            if (!TryDropLate(endorsement))
                Ignore(IgnoreReason.NotWanted, endorsement.Sender);
            return;
        }

        if (HasEndorsed(endorsement.Sender))
        {
            Ignore(IgnoreReason.Duplicate, endorsement.Sender);
            return;
        }

        // The verdict prefers earlier endorsements. Our own goes first, because its outcomes need no fetch.
        _endorsements.Insert(endorsement.Sender == Self ? 0 : _endorsements.Count, endorsement);
        _endorsers = _endorsers.With(endorsement.Sender);
        LimitWait();
        if (IsPartial)
            ScheduleAskingAll(draft, endorsement);
        Decide(draft);
    }

    /// <summary>Returns true for a replica's first endorsement after the verdict, which can change nothing.</summary>
    /// <remarks>
    /// Most endorsements are late, so the host asks before it verifies one. Only the first for each replica and slot is
    /// free. Further ones are verified and ignored, and so are charged to their sender's share of our time.
    /// </remarks>
    public bool TryDropLate(Endorsement endorsement)
    {
        if (!Cluster.Contains(endorsement.Sender))
            return false;
        ref var lastLate = ref _lastLate[endorsement.Sender.Index];
        if (
            FindDraft(endorsement) is not null
            || _silent.Contains(endorsement.Sender)
            || endorsement.Sequence > _lastDrafted
            || endorsement.Sequence <= lastLate
        )
            return false;
        lastLate = SequenceNumber.Max(endorsement.Sequence, LowWatermark);
        return true;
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
        Send(draft, Awaited.Without(Self));
    }

    public override void Poll()
    {
        if (_draft is not { } draft)
            return;
        if (draft.View != Replica.View || draft.Sequence <= Replica.LastExecuted || Replica.IsDiverged)
        {
            Reset();
        }
        else if (IsPartial && Now >= _askAllAt)
        {
            // While our own trial takes as long, the choice was not wrong. Asking all for the next drafts too would only
            // add to an overload, and so prolong it.
            if (HasEndorsed(Self))
                _rotation.OnFailed(Awaited, Now.Since(_draftedAt));
            else
                _slow = Awaited.Without(Self);
            Send(draft, _unasked);
            _unasked = ReplicaSet.Empty;
        }
        else if (Now >= NextDue)
        {
            _silent = Awaited;
            Decide(draft);
        }
    }

    private void Send(Draft draft, ReplicaSet to)
    {
        foreach (var peer in to)
            Emit(Effect.Send(peer, draft));
    }

    /// <summary>
    /// Asks all peers at once if a trial is unfinished, or if the last chosen replica brings no verdict. Otherwise the
    /// chosen peers are allowed three times as long as our own trial took, because they may be busy with a checkpoint.
    /// </summary>
    private void ScheduleAskingAll(Draft draft, Endorsement endorsement)
    {
        var waited = Now.Since(_draftedAt);
        var calls = services.CountTried(draft.Batch);
        _rotation.OnAnswered(endorsement.Sender, waited);
        if (endorsement.After(calls) is null || Awaited.Count == 0)
            _askAllAt = Now;
        else if (endorsement.Sender == Self)
            _askAllAt = Instant.Min(_askAllAt, Now.Plus(TimeSpans.Max(3 * waited, Timeout / 16)));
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
        if (_endorsements.Count == 1)
            _waitEnds = Now.Plus(Timeout / 2);
        if (_endorsements.Count == Cluster.Replicas - Cluster.MaxFaulty)
            _waitEnds = Instant.Min(_waitEnds, Now.Plus(TimeSpans.Max(Now.Since(_draftedAt), Timeout / 20)));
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
        _unasked = _endorsers = _slow = ReplicaSet.Empty;
        _endorsements.Clear();
    }

    private Draft? FindDraft(Endorsement endorsement) =>
        _draft is { } open && open.Sequence == endorsement.Sequence && open.Batch.Digest == endorsement.Draft
            ? open
            : null;

    private bool HasEndorsed(ReplicaId replica) => _endorsers.Contains(replica);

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
        if (IsPartial)
            _rotation.OnSufficed();
        else if (_slow.Except(_endorsers) is { Count: > 0 } overtaken)
            _rotation.OnFailed(overtaken, Now.Since(_draftedAt));
        Raise(new ReplicaEvent.DraftEndorsed(BatchEncoding.Encode(_draft!.Batch, outcome)));
        Reset();
    }
}
