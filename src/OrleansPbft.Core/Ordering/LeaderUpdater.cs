namespace OrleansPbft.Core;

/// <summary>The stage that the primary's last draft of this view has reached.</summary>
internal enum DraftPhase
{
    /// <summary>The draft's batch is executed, or there was no draft.</summary>
    Executed,

    /// <summary>Replicas are running the draft's calls.</summary>
    Open,

    /// <summary>Its batch is proposed. If a view change lost that batch, a second trial would cost little.</summary>
    Proposed,

    /// <summary>The draft's batch is proposed, but the draft is so old that a second trial could take long.</summary>
    Slow,
}

/// <summary>
/// Keeps the replica's own <see cref="Leader"/> informed. The leader learns here whether it may propose, and what
/// became of its proposals.
/// </summary>
internal sealed class LeaderUpdater(ReplicaContext context, ReplicatedState state) : ReplicaComponent(context)
{
    private SequenceNumber _firstFree; // the leader proposes from here on
    private SequenceNumber _nextUnused; // follows the last proposal that was accepted from any leader of this view

    // The view in which this replica's state diverged. The replica does not lead that view again, even after the
    // repair, because it cannot be sure which sequence numbers it had used.
    private View? _divergedIn;
    private View? _resignsIn;
    private SequenceNumber _lastDrafted; // in this view
    private SequenceNumber _requestedByHost; // a checkpoint
    private Instant _draftedAt;
    private LeaderUpdate? _sent;
    private Draft? _draft; // the last draft that was accepted from any leader, with its outcome once that is endorsed
    private List<RequestId>? _evicted;
    private HashSet<RequestId>? _deferred;

    /// <inheritdoc cref="IReplicaState.LastDraft"/>
    public DraftPhase LastDraft =>
        _lastDrafted <= Replica.LastExecuted ? DraftPhase.Executed
        : Replica.FindSlot(_lastDrafted)?.Proposal is null ? DraftPhase.Open
        : Now.Since(_draftedAt) < Options.RequestTimeout / 4 ? DraftPhase.Proposed
        : DraftPhase.Slow;

    /// <summary>The draft for the next proposal; null if no leader has sent such a draft.</summary>
    private Draft? OpenDraft => _draft?.View == Replica.View && _draft.Sequence == _nextUnused ? _draft : null;

    private bool Leads =>
        IsPrimary && Replica.IsActive && !Replica.IsDiverged && _divergedIn != Replica.View && !Replica.HasEnded;

    /// <summary>Tells the leader to continue after what it proposed before a restart, so that no number is proposed twice.</summary>
    public void Start() =>
        _nextUnused = _firstFree = SequenceNumber.Max(Replica.HighestOpen, Replica.LastExecuted).Next;

    /// <summary>Tells the leader to begin after the re-proposals, because the NEW-VIEW has fixed the batches up to there.</summary>
    public void OnViewEntered()
    {
        _nextUnused = _firstFree = SequenceNumber.Max(Replica.LastNewView!.Decision.Last, LowWatermark).Next;
        _lastDrafted = SequenceNumber.Zero;
    }

    public void OnResigning() => (_resignsIn, _sent) = (Replica.View, null);

    public void OnCheckpointRequested(SequenceNumber covered) =>
        (_requestedByHost, _sent) = (
            SequenceNumber.Max(_requestedByHost, covered.RoundUp(Options.CheckpointInterval)),
            null
        );

    public void OnStateDiverged() => _divergedIn = Replica.View;

    /// <summary>Tells a new leader to continue after the last accepted proposal of its predecessor.</summary>
    public void OnLeaderReplaced() => (_firstFree, _sent) = (_nextUnused, null);

    /// <summary>
    /// Accepts the proposals among a leader's effects if they are for the view that this replica leads, and have the
    /// next unused sequence numbers. Otherwise it accepts none, and the host must perform none of the effects.
    /// </summary>
    /// <remarks>
    /// A leader that has lost its state, or a second leader, proposes at numbers that are taken. Signing such a
    /// proposal would make a correct primary equivocate. The replica exists only once, and after a restart its journal
    /// says which numbers are taken. So this check alone ensures one proposal for each view and sequence number. A
    /// draft is checked likewise, because the backups would ignore a second draft for the same number.
    /// </remarks>
    public bool TryAcceptProposals(ReadOnlySpan<Effect> effects)
    {
        var (next, open) = (_nextUnused, OpenDraft);
        foreach (ref readonly var effect in effects)
        {
            if (effect is { Kind: EffectKind.Broadcast or EffectKind.Send, Message: Draft draft })
            {
                if (!Leads || draft.View != Replica.View || draft.Sequence != next || open is not null)
                    return false;
                open = draft;
            }
            else if (effect is { Kind: EffectKind.Broadcast, Message: PrePrepare proposal })
            {
                if (!Leads || proposal.View != Replica.View || proposal.Sequence != next)
                    return false;
                (next, open) = (next.Next, null);
            }
        }

        (_nextUnused, _draft) = (next, open);
        if (open is not null && open.Sequence != _lastDrafted)
            (_lastDrafted, _draftedAt) = (open.Sequence, Now);
        return true;
    }

    /// <summary>Has the leader propose its draft, to which the outcome and its endorsements are now attached.</summary>
    public void OnEndorsed(Batch batch)
    {
        if (OpenDraft is { } open && open.Batch.Digest == batch.DraftDigest)
            (_draft, _sent) = (open with { Batch = batch }, null);
    }

    public void OnExecuted(ReplicaEvent.BatchExecuted executed)
    {
        if (!Leads)
            return;
        if (executed.Deferred.Count > 0)
            (_deferred ??= []).UnionWith(executed.Deferred);
        if (executed.Sequence >= _firstFree)
            return;

        // The leader did not propose this batch, so its requests may still be in the leader's queue.
        foreach (var request in executed.Batch.Requests)
        {
            if (!executed.Deferred.Contains(request.Id))
                OnEvicted(request.Id);
        }
    }

    public void OnEvicted(RequestId id)
    {
        if (Leads)
            (_evicted ??= []).Add(id);
    }

    /// <summary>Repeats the last update, in case the leader missed that it leads.</summary>
    public void OnStalled()
    {
        if (Leads)
            _sent = null;
    }

    public override void Poll()
    {
        var leads = Leads;
        var isKnown =
            _sent is { } sent
            && sent.View == Replica.View
            && sent.IsPrimary == leads
            && (!leads || (sent.LastExecuted == Replica.LastExecuted && sent.StableCheckpoint == LowWatermark))
            && (!leads || sent.NullRequested >= Replica.NullRequested)
            && (!leads || sent.HighestPrepared >= _lastDrafted || Replica.HighestPrepared < _lastDrafted);
        if (isKnown && _evicted is null)
            return;
        Invariant.Require(!(_sent?.View > Replica.View), "the leader is told of views in order");
        Invariant.Require(!leads || _firstFree > SequenceNumber.Zero, "the leader knows where to begin");
        _sent = new(Replica.View, leads, leads ? _firstFree : SequenceNumber.Zero, Replica.LastExecuted, LowWatermark)
        {
            Evicted = _evicted,
            Deferred = _deferred,
            Services = state.Endorsed,
            Draft = leads ? OpenDraft : null,
            RequestedCheckpoint = SequenceNumber.Max(state.RequestedCheckpoint, _requestedByHost),
            HighestPrepared = Replica.HighestPrepared,
            NullRequested = Replica.NullRequested,
            DefersUntil = state.DefersUntil,
            IsResigning = _resignsIn == Replica.View,
        };
        (_evicted, _deferred) = (null, null);
        Emit(Effect.InformLeader(_sent));
    }
}
