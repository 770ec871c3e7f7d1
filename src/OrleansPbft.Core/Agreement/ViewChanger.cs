using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>A batch that a view re-proposes and this replica lacks.</summary>
/// <param name="Holders">The replicas whose VIEW-CHANGE names it. At least one of them is correct.</param>
internal readonly record struct MissingBatch(SequenceNumber Sequence, Digest Digest, ReplicaSet Holders);

/// <summary>
/// Moves <see cref="Agreement"/> from one view to the next, with VIEW-CHANGE and NEW-VIEW (TOCS 2002, section 4.5).
/// </summary>
/// <remarks>
/// The <see cref="Pacemaker"/> decides when. <see cref="ViewChangeDecision"/> decides what the new view re-proposes.
/// </remarks>
internal sealed class ViewChanger(ReplicaContext context, Agreement agreement) : ReplicaComponent(context)
{
    private readonly MessageLog _log = agreement.Log;

    // The newest of each replica.
    private readonly ViewChange?[] _viewChanges = new ViewChange?[context.Options.Cluster.Replicas];
    private readonly SortedDictionary<SequenceNumber, MissingBatch> _missing = [];
    private NewView? _awaitingWindow; // verified, and entered once the window has moved to its starting checkpoint

    /// <inheritdoc cref="IReplicaState.MissingBatches"/>
    public IReadOnlyCollection<MissingBatch> MissingBatches => _missing.Values;

    public override bool HasOpenWork => !IsActive;

    private View View => agreement.View;

    private bool IsActive => agreement.IsActive;

    /// <summary>Our VIEW-CHANGE for the view that has not begun yet. Null if a view is active.</summary>
    private ViewChange? OwnViewChange =>
        !IsActive && _viewChanges[Self.Index] is { } own && own.View == View ? own : null;

    /// <summary>
    /// Leaves all views before <paramref name="next"/> for good, and tells the others what this replica knows.
    /// </summary>
    public void StartViewChange(View next)
    {
        Invariant.RequireAbove(next, View, "the view only increases");
        agreement.LeaveView(next);
        _missing.Clear();
        Report(ProtocolEventKind.ViewChangeStarted, Replica.LastExecuted);
        Raise(new ReplicaEvent.ViewChangeStarted());
        SendViewChange();
        Resume();
    }

    /// <summary>Continues the view change with what this replica could not do before.</summary>
    public void Resume()
    {
        if (IsActive)
            return;

        // VIEW-CHANGEs for later views count too. Their senders will never send one for this view.
        if (_viewChanges.Count(one => one?.View >= View) < Cluster.Quorum)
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

            // Join f + 1 replicas that are in later views, because one of them is correct.
            var later = _viewChanges
                .Select(static one => one?.View ?? View.Initial)
                .OrderDescending()
                .ElementAt(Cluster.MaxFaulty);
            if (later > View)
                StartViewChange(later);
            else if (!(known?.View >= View))
                Resume(); // otherwise it changes nothing for this view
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

    /// <summary>
    /// Handles a NEW-VIEW, from its primary or relayed. Its VIEW-CHANGEs must decide exactly what it says.
    /// </summary>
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

    /// <summary>Takes a fetched batch if a view re-proposes it. Returns false if none does.</summary>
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

    /// <summary>Sends a peer what brings it to our view.</summary>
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
            // It sends exactly this one again. Another VIEW-CHANGE for the same view would be an equivocation.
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
        Emit(Effect.Persist(JournalRecordKind.ViewLeft, View, LowWatermark, default, own));
        if (!Replica.IsDiverged)
            Emit(Effect.Broadcast(own));
    }

    /// <summary>
    /// As the new primary, begins the view if its VIEW-CHANGEs leave nothing open and every batch is here.
    /// </summary>
    private void TryBeginView()
    {
        Invariant.Require(IsPrimary && !IsActive, "only its primary begins a view, and only once");
        ImmutableArray<ViewChange> set = [.. _viewChanges.OfType<ViewChange>().Where(one => one.View == View)];
        if (ViewChangeDecision.Decide(Cluster, set) is not { } decision || !HasWindowFor(set))
            return;
        _missing.Clear();
        for (var n = LowWatermark.Next; n <= decision.Last; n = n.Next)
            FindOrRequest(_log.At(n), decision.ReproposalAt(n), set);
        if (_missing.Count > 0)
            return;

        // The NEW-VIEW is our vote for these batches, and a crash may keep only the first records of a flush.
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
    /// Returns true if the window has reached the checkpoint from which a view starts. Otherwise has it moved.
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
    /// Begins a view: first its re-proposals, then the messages that came early, so that no vote contradicts them.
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
        var holders = set.Where(one => one.Names(slot.Sequence, digest))
            .Aggregate(ReplicaSet.Empty, static (all, one) => all.With(one.Sender));
        Invariant.RequireAtLeast(holders.Count, Cluster.WeakQuorum, "f + 1 VIEW-CHANGEs name each re-proposal");
        _missing[slot.Sequence] = new(slot.Sequence, digest, holders);
        return null;
    }

    private bool IsPast(NewView newView) => newView.View < View || (newView.View == View && IsActive);

    /// <summary>The slots whose entry in P never committed, as a later NEW-VIEW shows.</summary>
    private IEnumerable<Slot> Disproved(NewView newView) =>
        _log.SlotsUpTo(_log.HighWatermark)
            .Where(slot => slot.LastPrepared is { } prepared && newView.Disproves(prepared));

    private void ForgetDisproved(NewView newView)
    {
        foreach (var slot in Disproved(newView))
            slot.ForgetPrepared();
    }

    /// <summary>Sends a peer the NEW-VIEW that disproves an entry of its P.</summary>
    /// <remarks>A peer that missed several views may name a digest that has dropped out of everybody's Q. Nobody could
    /// confirm that entry, and it would keep every later view from beginning.</remarks>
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
            Emit(Effect.Send(peer, newView)); // our own, which the host signs
        else if (newView.Sender != peer)
            Emit(Effect.Relay(peer, newView));
    }
}
