namespace OrleansPbft.Core;

/// <summary>A batch that a view re-proposes and this replica lacks.</summary>
/// <param name="Holders">The replicas whose VIEW-CHANGE names the batch. At least one of them is correct.</param>
internal readonly record struct MissingBatch(SequenceNumber Sequence, Digest Digest, ReplicaSet Holders);

/// <summary>Moves <see cref="Agreement"/> from one view to the next, with VIEW-CHANGE and NEW-VIEW (TOCS 2002, section 4.5).</summary>
/// <remarks>
/// The <see cref="Pacemaker"/> decides when a view ends. <see cref="ViewChangeDecision"/> decides which batches the new
/// view re-proposes.
/// </remarks>
internal sealed class ViewChanger(ReplicaContext context, Agreement agreement) : ReplicaComponent(context)
{
    private readonly MessageLog _log = agreement.Log;

    // The newest VIEW-CHANGE of each replica. Keeping only one bounds the memory that a faulty replica can fill.
    private readonly ViewChange?[] _viewChanges = new ViewChange?[context.Options.Cluster.Replicas];
    private readonly SortedDictionary<SequenceNumber, MissingBatch> _missing = [];
    private NewView? _awaitingWindow; // verified, and entered once its starting checkpoint is stable here

    /// <inheritdoc cref="IReplicaState.MissingBatches"/>
    public IReadOnlyCollection<MissingBatch> MissingBatches => _missing.Values;

    public override bool HasOpenWork => !IsActive;

    private View View => agreement.View;

    private bool IsActive => agreement.IsActive;

    /// <summary>Our VIEW-CHANGE for the view that has not begun yet. Null if a view is active.</summary>
    private ViewChange? OwnViewChange =>
        !IsActive && _viewChanges[Self.Index] is { } own && own.View == View ? own : null;

    /// <summary>
    /// Permanently leaves all views before <paramref name="next"/>, and broadcasts a VIEW-CHANGE with the batches that
    /// this replica has accepted and prepared.
    /// </summary>
    public void StartViewChange(View next)
    {
        Invariant.RequireAbove(next, View, "the view only increases");
        // Stop voting first. A later vote in the old view would be missing from the VIEW-CHANGE, and could help to
        // commit a batch that the new view does not re-propose.
        agreement.LeaveView(next);
        _missing.Clear();
        Report(ProtocolEventKind.ViewChangeStarted, Replica.LastExecuted);
        Raise(new ReplicaEvent.ViewChangeStarted());
        SendViewChange();
        Resume();
    }

    /// <summary>
    /// Tries to continue the view change. Call it after something has arrived that the view change may wait for: a
    /// VIEW-CHANGE, a missing batch, a stable checkpoint, or a fetched state that replaces this replica's wrong state.
    /// </summary>
    public void Resume()
    {
        if (IsActive)
            return;

        // The new primary's time-out starts only when a quorum has left the old views, because the primary cannot act
        // earlier. VIEW-CHANGEs for later views count too: their senders will never send a VIEW-CHANGE for this view,
        // so the time-out might otherwise never start.
        if (_viewChanges.Count(viewChange => viewChange?.View >= View) < Cluster.Quorum)
            return;
        Raise(new ReplicaEvent.ViewChangeQuorumReached());
        if (IsPrimary && !Replica.IsDiverged)
            TryBeginView();
    }

    public void OnViewChange(ViewChange viewChange)
    {
        var known = _viewChanges[viewChange.Sender.Index];
        if (viewChange.View < View || known?.View > viewChange.View)
        {
            Ignore(IgnoreReason.OtherView, viewChange.Sender);
        }
        else if (known?.View != viewChange.View)
        {
            _viewChanges[viewChange.Sender.Index] = viewChange;

            // Join the latest view that f + 1 replicas have reached. One of them is correct, so faulty replicas alone
            // cannot pull this replica out of a working view.
            var later = _viewChanges
                .Select(static newest => newest?.View ?? View.Initial)
                .OrderDescending()
                .ElementAt(Cluster.MaxFaulty);
            if (later > View)
                StartViewChange(later);
            else if (!(known?.View >= View))
                Resume(); // a sender that was counted for this view before changes nothing
        }
        else if (known.HasSameContent(viewChange))
        {
            Ignore(IgnoreReason.Duplicate, viewChange.Sender);
        }
        else
        {
            Ignore(IgnoreReason.Contradiction, viewChange.Sender);
            var evidence = new Evidence(EvidenceKind.EquivocatingViewChange, viewChange.Sender, viewChange.View);
            Accuse(evidence with { FirstEnvelope = known.Envelope, SecondEnvelope = viewChange.Envelope });
        }
    }

    /// <summary>Handles a NEW-VIEW, sent by its primary or forwarded by a peer.</summary>
    /// <remarks>
    /// The replica recomputes the decision from the signed VIEW-CHANGEs in the message, and requires the same result.
    /// Otherwise a faulty primary could drop or replace a committed batch.
    /// </remarks>
    public void OnNewView(NewView newView)
    {
        if (newView.Sender != Cluster.PrimaryOf(newView.View))
        {
            Ignore(IgnoreReason.WrongSender, newView.Sender);
        }
        else if (IsPast(newView) && !Disproved(newView).Any())
        {
            Ignore(newView.View < View ? IgnoreReason.OtherView : IgnoreReason.Duplicate, newView.Sender);
        }
        else if (!newView.Decision.Equals(ViewChangeDecision.Decide(Cluster, newView.ViewChanges)))
        {
            Ignore(IgnoreReason.WrongNewView, newView.Sender);
            var (view, start) = (newView.View, newView.Decision.Start.Sequence);
            Accuse(new(EvidenceKind.WrongNewView, newView.Sender, view, start, FirstEnvelope: newView.Envelope));
            if (newView.View == View)
                Raise(new ReplicaEvent.PrimaryEquivocated());
        }
        else if (IsPast(newView))
        {
            ForgetDisproved(newView);
        }
        else if (HasWindowFor(newView.ViewChanges))
        {
            Enter(newView);
        }
        else
        {
            _awaitingWindow = newView;
        }
    }

    /// <summary>Stores a fetched batch if it is a missing re-proposal. Returns false for any other batch.</summary>
    public bool TryTakeBatch(FetchedBatch fetched)
    {
        if (!_missing.TryGetValue(fetched.Sequence, out var missing) || missing.Digest != fetched.Batch.Digest)
            return false;
        _missing.Remove(fetched.Sequence);
        var slot = _log.At(fetched.Sequence);
        slot.AddBatch(fetched.Batch);
        if (IsActive && slot.Proposal is null)
            agreement.OnReproposal(slot, fetched.Batch);
        else if (_missing.Count == 0)
            Resume();
        return true;
    }

    public void OnCheckpointStable()
    {
        foreach (var dropped in _missing.Keys.TakeWhile(n => n <= LowWatermark).ToArray())
            _missing.Remove(dropped);
        if (_awaitingWindow is not { } newView || newView.Decision.Start.Sequence > LowWatermark)
        {
            Resume();
            return;
        }

        _awaitingWindow = null;
        if (IsPast(newView))
            Resume();
        else
            Enter(newView);
    }

    public void OnStalled()
    {
        if (OwnViewChange is { } own && !Replica.IsDiverged)
            Emit(Effect.Broadcast(own));
    }

    /// <summary>Sends a lagging peer the VIEW-CHANGE or NEW-VIEW that it needs to reach our view.</summary>
    public void Retransmit(Status peer)
    {
        if (Replica.IsDiverged)
            return;
        if (!IsActive)
            RelayDisproof(peer.Sender);
        if (peer.View > View || (peer.View == View && (peer.IsActive || !IsActive)))
            return;
        if (OwnViewChange is { } own)
            Emit(Effect.Send(peer.Sender, own));
        else if (IsActive && agreement.LastNewView is { } newView)
            Relay(peer.Sender, newView);
    }

    /// <summary>Restores from the journal that a view was left or entered.</summary>
    public void Recover(in JournalRecord record)
    {
        if (record.Subject is NewView newView)
        {
            ForgetDisproved(newView);
            agreement.EnterView(newView);
        }
        else
        {
            // The restarted replica resends exactly the recorded VIEW-CHANGE. A different VIEW-CHANGE for the same view
            // would be an equivocation.
            _viewChanges[Self.Index] = (ViewChange)record.Subject!;
            agreement.LeaveView(record.View);
        }
    }

    /// <summary>Continues after a restart. The journal may end between a NEW-VIEW and its re-proposals.</summary>
    public void Start() => AcceptReproposals();

    private void SendViewChange()
    {
        Invariant.Require(!IsActive, "no vote follows a VIEW-CHANGE in the view that it ends");
        Invariant.Require(!(_viewChanges[Self.Index]?.View >= View), "a replica has one VIEW-CHANGE for a view");
        Invariant.RequireEqual(_log.LowWatermark, LowWatermark, "P and Q begin at the certificate beside them");
        var slots = _log.SlotsUpTo(_log.HighWatermark);
        var prepared = slots.Select(static slot => slot.LastPrepared).OfType<LogEntry>();
        var prePrepared = slots.SelectMany(static slot => slot.PrePrepared.OrderBy(static entry => entry.Digest));
        var own = _viewChanges[Self.Index] = new(View, Replica.Stable, [.. prepared], [.. prePrepared], Self);
        // Persist before sending. Otherwise a crash could return this replica to the old view, where it would cast
        // votes that the VIEW-CHANGE does not report.
        Emit(Effect.Persist(JournalRecordKind.ViewLeft, View, LowWatermark, default, own));
        if (!Replica.IsDiverged)
            Emit(Effect.Broadcast(own));
    }

    /// <summary>
    /// As the new primary, begins the view if the VIEW-CHANGEs decide every sequence number and this replica has every
    /// re-proposed batch.
    /// </summary>
    private void TryBeginView()
    {
        Invariant.Require(IsPrimary && !IsActive, "only its primary begins a view, and only once");
        ImmutableArray<ViewChange> set =
        [
            .. _viewChanges.OfType<ViewChange>().Where(viewChange => viewChange.View == View),
        ];
        if (ViewChangeDecision.Decide(Cluster, set) is not { } decision || !HasWindowFor(set))
            return;
        _missing.Clear();
        for (var n = LowWatermark.Next; n <= decision.Last; n = n.Next)
            FindOrRequest(_log.At(n), decision.ReproposalAt(n), set);
        if (_missing.Count > 0)
            return;

        // The NEW-VIEW is our vote for the re-proposed batches, so we must still have them after a crash. A crash may
        // keep only the first records of a flush. So the batches go into the journal before the NEW-VIEW does.
        for (var n = LowWatermark.Next; n <= decision.Last; n = n.Next)
        {
            var batch = _log.At(n).FindBatch(decision.ReproposalAt(n))!;
            if (_log.At(n).HasAccepted(batch.Digest) || batch == BatchEncoding.Null)
                continue;
            var reproposal = new PrePrepare(View, n, batch, Self);
            Emit(Effect.Persist(JournalRecordKind.PrePrepared, View, n, batch.Digest, reproposal));
        }

        Enter(new(View, set, decision, Self));
    }

    /// <summary>
    /// Returns true if our stable checkpoint has reached the view's starting checkpoint. Otherwise asks the
    /// <see cref="Checkpointer"/> to make that checkpoint stable and so move the log window, because the re-proposals
    /// could lie beyond our current window.
    /// </summary>
    private bool HasWindowFor(ImmutableArray<ViewChange> set)
    {
        var start = ViewChangeDecision.StartOf(set);
        if (start.Sequence <= LowWatermark)
            return true;
        Raise(new ReplicaEvent.StartingCheckpointChosen(start));
        return false;
    }

    /// <summary>
    /// Begins a view. The re-proposals are accepted before the messages that arrived early are handled, so that an
    /// early proposal cannot take the slot of a re-proposed batch.
    /// </summary>
    private void Enter(NewView newView)
    {
        Invariant.Require(!IsPast(newView), "a view is entered once, and never after it was left");
        Invariant.Require(newView.Sender == Cluster.PrimaryOf(newView.View), "a NEW-VIEW is from its primary");
        Invariant.RequireAtLeast(newView.ViewChanges.Length, Cluster.Quorum, "a NEW-VIEW has q VIEW-CHANGEs");
        var (start, reproposals) = newView.Decision;
        _missing.Clear();
        ForgetDisproved(newView);
        agreement.EnterView(newView);
        Emit(Effect.Persist(JournalRecordKind.ViewEntered, View, start.Sequence, start.Digest, newView));
        if (newView.Sender == Self)
            Emit(Effect.Broadcast(newView));
        Report(ProtocolEventKind.ViewEntered, start.Sequence, start.Digest, newView.Sender, reproposals.Length);
        Raise(new ReplicaEvent.ViewEntered());
        AcceptReproposals();
        agreement.HandleEarlyMessages();
    }

    private void AcceptReproposals()
    {
        foreach (var slot in _log.SlotsUpTo(_log.HighestOpen))
        {
            if (slot is not { Proposal: null, Reproposed: { } digest })
                continue;
            if (FindOrRequest(slot, digest, agreement.LastNewView!.ViewChanges) is { } batch)
                agreement.OnReproposal(slot, batch);
        }
    }

    /// <summary>Returns a re-proposed batch. If it is not here, lists it as missing, so that it is fetched.</summary>
    private Batch? FindOrRequest(Slot slot, Digest digest, ImmutableArray<ViewChange> set)
    {
        if (slot.FindBatch(digest) is { } batch)
            return batch;
        var holders = set.Where(viewChange => viewChange.Names(slot.Sequence, digest))
            .Aggregate(ReplicaSet.Empty, static (all, viewChange) => all.With(viewChange.Sender));
        Invariant.RequireAtLeast(holders.Count, Cluster.WeakQuorum, "f + 1 VIEW-CHANGEs name each re-proposal");
        _missing[slot.Sequence] = new(slot.Sequence, digest, holders);
        return null;
    }

    private bool IsPast(NewView newView) => newView.View < View || (newView.View == View && IsActive);

    /// <summary>
    /// Returns the slots whose prepared batch did not commit before <paramref name="newView"/>: that later view chose
    /// another batch there, or no batch.
    /// </summary>
    private IEnumerable<Slot> Disproved(NewView newView) =>
        _log.SlotsUpTo(_log.HighWatermark)
            .Where(slot => slot.LastPrepared is { } prepared && newView.Disproves(prepared));

    private void ForgetDisproved(NewView newView)
    {
        foreach (var slot in Disproved(newView))
            slot.ForgetPrepared();
    }

    /// <summary>Sends a peer the NEW-VIEW which proves that a batch in the peer's prepared set did not commit.</summary>
    /// <remarks>
    /// Replicas remember only the last few accepted digests of a slot. A peer that missed several views may report a
    /// prepared digest that all others have forgotten. The decision could then neither confirm that entry nor rule it
    /// out, and no later view might begin. The proof lets the peer drop the entry.
    /// </remarks>
    private void RelayDisproof(ReplicaId peer)
    {
        if (_viewChanges[peer.Index] is not { } theirs || theirs.View != View)
            return;
        foreach (var entry in theirs.Prepared)
        {
            var proof =
                _log.Find(entry.Sequence)?.AcceptedAfter is { } older && older.Disproves(entry)
                    ? older
                    : agreement.LastNewView;
            if (proof?.Disproves(entry) != true)
                continue;
            Relay(peer, proof);
            return;
        }
    }

    private void Relay(ReplicaId peer, NewView newView)
    {
        if (newView.Envelope.IsEmpty)
            Emit(Effect.Send(peer, newView)); // our own NEW-VIEW is kept unsigned, and is signed when it is sent
        else if (newView.Sender != peer)
            Emit(Effect.Relay(peer, newView));
    }
}
