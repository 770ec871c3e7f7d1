namespace OrleansPbft.Core;

/// <summary>The three phases of PBFT: pre-prepare, prepare and commit (OSDI 1999, section 4.2).</summary>
/// <remarks>
/// It owns the view and the message log, and casts all votes. <see cref="ViewChanger"/> moves it from view to view.
/// <code>
/// the slot has, in this view          this replica        its next VIEW-CHANGE has the batch in
/// an accepted proposal                sends PREPARE       Q
/// and q - 1 PREPAREs or q COMMITs     sends COMMIT        P and Q
/// q COMMITs and their batch           commits the batch
/// </code>
/// </remarks>
internal sealed class Agreement(ReplicaContext context) : ReplicaComponent(context)
{
    /// <summary>Proposals that are far ahead are dropped while the log has as many uncommitted bytes as so many full batches.</summary>
    public const int MaxUncommittedBatches = 16;

    private SequenceNumber _highestPrepared;
    private NewView? _lastOwnNewView; // of the last view that this replica began as its primary

    /// <inheritdoc cref="IReplicaState.View"/>
    public View View { get; private set; } = View.Initial;

    /// <inheritdoc cref="IReplicaState.IsActive"/>
    public bool IsActive { get; private set; } = true;

    /// <inheritdoc cref="IReplicaState.LastNewView"/>
    public NewView? LastNewView { get; private set; }

    public MessageLog Log { get; } = new(context.Options.Cluster, context.Options.LogWindow);

    /// <inheritdoc cref="IReplicaState.HighestPrepared"/>
    /// <remarks>
    /// Every write that a client knows of was prepared by q replicas. They go on naming its number, even after a view
    /// change or a repair, because nothing else keeps a read from returning an older state.
    /// </remarks>
    public SequenceNumber HighestPrepared =>
        SequenceNumber.Max(_highestPrepared, SequenceNumber.Max(Replica.LastExecuted, LowWatermark));

    public override bool HasOpenWork => Log.HighestOpen > Replica.LastExecuted;

    /// <summary>
    /// Handles a proposal, whether it comes from the primary, from a peer that relays it, or from our own leader.
    /// </summary>
    /// <remarks>
    /// A proposal that cannot be accepted now is buffered without a vote, because q COMMITs may still name it.
    /// </remarks>
    public void OnPrePrepare(PrePrepare proposal)
    {
        if (proposal.Sender != Cluster.PrimaryOf(proposal.View))
        {
            Ignore(IgnoreReason.WrongSender, proposal.Sender);
            Accuse(EvidenceKind.ProposalByBackup, proposal);
            return;
        }

        if (proposal.Sender == Self && proposal.View < View)
            NoteLateProposal(proposal);
        if (!IsCurrent(proposal.View, proposal.Sequence, proposal.Sender))
            return;

        var slot = Log.At(proposal.Sequence);
        Log.MarkOpen(proposal.Sequence);
        if (slot.Reproposed is { } reproposed && reproposed != proposal.Digest)
        {
            OnEquivocation(slot, reproposed, LastNewView!.Envelope, proposal);
        }
        else if ((slot.Proposal ?? slot.Buffered) is { } known)
        {
            if (known.Digest == proposal.Digest)
                Ignore(IgnoreReason.Duplicate, proposal.Sender);
            else
                OnEquivocation(slot, known.Digest, known.Envelope, proposal);
        }
        else if (!HasRoomFor(slot, proposal))
        {
            Ignore(IgnoreReason.OutOfLimits, proposal.Sender);
        }
        else
        {
            slot.Buffered = proposal;
            if (proposal.IsUnauthenticated)
            {
                Ignore(IgnoreReason.UnauthenticatedRequest, proposal.Sender);
                Accuse(EvidenceKind.UnverifiedRequest, proposal); // the primary must verify each request's signature
            }
            else if (MayAccept(slot) && !IsTimely(slot, proposal))
            {
                Ignore(IgnoreReason.TimestampOutOfBounds, proposal.Sender);
            }

            AcceptOrAdvance(slot);
        }
    }

    /// <summary>Handles a PREPARE or a COMMIT.</summary>
    public void OnVote(in Vote vote)
    {
        if (!IsCurrent(vote.View, vote.Sequence, vote.Sender))
            return;
        if (vote.Phase == VotePhase.Prepare && vote.Sender == Primary)
        {
            Ignore(IgnoreReason.WrongSender, vote.Sender); // its PRE-PREPARE was its vote
            Accuse(new(EvidenceKind.PrepareByPrimary, vote.Sender, vote.View, vote.Sequence, vote.Digest));
            return;
        }

        var slot = Log.At(vote.Sequence);
        if (Count(slot, vote))
            Advance(slot);
    }

    /// <summary>Takes a fetched batch if f + 1 COMMITs name it.</summary>
    public void OnFetchedBatch(FetchedBatch fetched)
    {
        if (
            Log.Find(fetched.Sequence) is not { } slot
            || slot.Commits.For(fetched.Batch.Digest).Count < Cluster.WeakQuorum
        )
        {
            Ignore(IgnoreReason.NotWanted, fetched.Sender);
            return;
        }

        slot.AddBatch(fetched.Batch);
        Advance(slot);
    }

    /// <summary>Makes a batch that the NEW-VIEW re-proposes the proposal of its slot.</summary>
    public void OnReproposal(Slot slot, Batch batch) => Accept(slot, new(View, slot.Sequence, batch, Primary));

    /// <summary>Drops the log up to h, and votes for the proposals that were ahead of the window.</summary>
    public void OnCheckpointStable()
    {
        Log.Truncate(LowWatermark);
        Resume();
    }

    /// <summary>
    /// Remembers the highest sequence number of the diverged state. The state that replaces it may be older.
    /// </summary>
    public void OnStateDiverged() => _highestPrepared = HighestPrepared;

    /// <summary>
    /// Exposes a primary that has sent us a different proposal from the one that prepared, by relaying ours.
    /// </summary>
    /// <remarks>
    /// The others may have committed with the help of Byzantine replicas. Only a new view lets us follow them.
    /// </remarks>
    public void OnStalled()
    {
        if (
            Replica.IsDiverged
            || Log.Find(Replica.LastExecuted.Next) is not { Proposal: { Envelope.IsEmpty: false } ours } slot
        )
            return;
        if (slot.Commits.Agreed(Cluster.WeakQuorum) is not { } theirs || theirs == ours.Digest)
            return;
        foreach (var peer in slot.Commits.For(theirs).Without(Primary))
            Emit(Effect.Relay(peer, ours));
    }

    /// <summary>Casts the votes that this replica could not cast before.</summary>
    public void Resume()
    {
        foreach (var slot in Log.SlotsUpTo(Log.HighestOpen))
            AcceptOrAdvance(slot);
    }

    /// <summary>Stops voting, and forgets the votes of the view that ends. P and Q stay.</summary>
    public void LeaveView(View next)
    {
        (View, IsActive) = (next, false);
        Log.LeaveView();
    }

    /// <summary>
    /// Makes a view the active one. Where its NEW-VIEW re-proposes a batch, no other can be accepted.
    /// </summary>
    public void EnterView(NewView newView)
    {
        Invariant.RequireAtLeast(Log.LowWatermark, newView.Decision.Start.Sequence, "h has reached a view's start");
        if (newView.View != View)
            LeaveView(newView.View);
        (LastNewView, IsActive) = (newView, true);
        if (newView.Sender == Self)
            _lastOwnNewView = newView;
        for (var n = Log.LowWatermark.Next; n <= newView.Decision.Last; n = n.Next)
        {
            Log.At(n).Repropose(newView.Decision.ReproposalAt(n));
            Log.MarkOpen(n);
        }
    }

    /// <summary>Handles the proposals and votes of this view that came before its NEW-VIEW.</summary>
    public void HandleEarlyMessages()
    {
        Invariant.Require(IsActive, "early messages wait for the NEW-VIEW");
        foreach (var slot in Log.SlotsUpTo(Log.HighestOpen))
        {
            if (slot is { Proposal: null, Buffered: { } early })
            {
                slot.Buffered = null;
                OnPrePrepare(early);
            }

            Advance(slot);
        }
    }

    /// <summary>Restores a proposal, an entry of P, or a commit from the journal.</summary>
    public void Recover(in JournalRecord record)
    {
        if (record.Kind == JournalRecordKind.Prepared)
            NotePrepared(record.Sequence);
        if (Log.Admits(record.Sequence) != IgnoreReason.None)
            return;
        var slot = Log.At(record.Sequence);
        var isOfActiveView = record.View == View && IsActive;
        switch (record.Kind, record.Subject)
        {
            case (JournalRecordKind.PrePrepared, PrePrepare proposal) when isOfActiveView:
                Log.MarkOpen(slot.Sequence);
                slot.Accept(proposal, LastNewView);
                if (!IsPrimary)
                    slot.Prepares.Count(Self, proposal.Digest);
                break;
            case (JournalRecordKind.PrePrepared, PrePrepare proposal) when proposal.View == View:
                slot.AddBatch(proposal.Batch); // the NEW-VIEW that re-proposes it follows, unless a crash came first
                break;
            case (JournalRecordKind.PrePrepared, PrePrepare proposal) when proposal.Sender == Self:
                NoteLateProposal(proposal);
                break;
            case (JournalRecordKind.Prepared, _) when record.View == View && slot.Proposal?.Digest == record.Digest:
                slot.MarkPrepared();
                slot.Commits.Count(Self, record.Digest);
                break;
            case (JournalRecordKind.Committed, var subject):
                if (subject is PrePrepare unaccepted)
                    slot.AddBatch(unaccepted.Batch);
                // It committed without our vote, which others may need.
                if (subject is PrePrepare owed && isOfActiveView)
                {
                    slot.Buffered ??= owed;
                    Log.MarkOpen(slot.Sequence);
                }

                slot.Committed = slot.FindBatch(record.Digest) ?? slot.Committed;
                break;
        }
    }

    private bool IsCurrent(View view, SequenceNumber sequence, ReplicaId sender)
    {
        var reason = view != View ? IgnoreReason.OtherView : Log.Admits(sequence);
        if (reason != IgnoreReason.None)
            Ignore(reason, sender);
        return reason == IgnoreReason.None;
    }

    /// <summary>Limits the memory that a faulty primary can fill with batches that never commit.</summary>
    /// <remarks>
    /// Dropping a proposal is as safe as losing it, and <see cref="BatchFetcher"/> gets it when its turn comes. The next
    /// few batches compete only with their own view, so what a faulty primary has left behind cannot stop a correct one.
    /// </remarks>
    private bool HasRoomFor(Slot slot, PrePrepare proposal)
    {
        var isNeeded =
            slot.Reproposed == proposal.Digest || slot.Commits.For(proposal.Digest).Count >= Cluster.WeakQuorum;
        if (IsPrimary || (isNeeded && slot.FindBatch(proposal.Digest) is null))
            return true;

        // No correct leader makes such a batch. Decoded, its tiny operations take several times their bytes.
        var requests = proposal.Batch.Requests;
        if (
            requests.Length > 1
            && requests.Sum(static request => (long)RequestQueue.BytesOf(request)) > Options.MaxBatchBytes
        )
            return false;

        // A whole log of these takes only as much as a few full batches, so the usual small proposal skips the sum.
        if (proposal.Batch.Encoding.Length <= Options.MaxBatchBytes / (4 * Options.LogWindow))
            return true;

        var isNext = slot.Sequence <= SequenceNumber.Max(Replica.LastExecuted, LowWatermark).Plus(Options.Pipeline);
        var bytes = 0L;
        foreach (var other in Log.AllSlots)
            bytes += (isNext ? other?.UncommittedBytesOfView : other?.UncommittedBytes) ?? 0;
        return bytes < (isNext ? 2L : 1L) * MaxUncommittedBatches * Options.MaxBatchBytes;
    }

    private bool MayAccept(Slot slot) => IsActive && slot.Proposal is null && slot.Sequence <= Log.HighWatermark;

    /// <summary>
    /// Returns true when the proposed time is near our clock, or when others have already agreed to it.
    /// </summary>
    /// <remarks>A view change takes one correct replica's entry in Q as proof that a batch was valid. So the time of
    /// another batch must never justify a timestamp.</remarks>
    private bool IsTimely(Slot slot, PrePrepare proposal) =>
        IsPrimary
        || slot.Reproposed is not null
        || slot.Committed?.Digest == proposal.Digest
        || proposal.Batch.Timestamp.Since(Context.Clock.WallTime).Duration() <= Options.MaxTimestampSkew;

    private void AcceptOrAdvance(Slot slot)
    {
        if (
            slot.Buffered is { IsUnauthenticated: false } proposal
            && MayAccept(slot)
            && (slot.Reproposed ?? proposal.Digest) == proposal.Digest
            && IsTimely(slot, proposal)
        )
        {
            Accept(slot, proposal);
        }
        else
        {
            Advance(slot);
        }
    }

    /// <summary>
    /// The pre-prepare phase: puts a proposal into the log and the journal. Every vote comes after this.
    /// </summary>
    private void Accept(Slot slot, PrePrepare proposal)
    {
        Invariant.Require(IsActive && slot.Proposal is null, "a slot accepts one proposal in an active view");
        Invariant.RequireEqual(proposal.View, View, "only a proposal of this view is accepted");
        Invariant.Require(proposal.Sender == Primary, "only the primary's proposal is accepted");
        Invariant.RequireAtMost(slot.Sequence, Log.HighWatermark, "a proposal is accepted within the window");
        slot.Accept(proposal, LastNewView);
        Report(
            ProtocolEventKind.PrePrepared,
            slot.Sequence,
            proposal.Digest,
            proposal.Sender,
            proposal.Batch.Requests.Length,
            proposal.Batch
        );
        if (!IsPrimary || slot.Reproposed is not null) // our own leader has persisted its proposals itself
        {
            Emit(Effect.Persist(JournalRecordKind.PrePrepared, View, slot.Sequence, proposal.Digest, proposal));
        }

        Advance(slot);
    }

    /// <summary>The prepare and commit phases: moves a slot on as far as its votes allow.</summary>
    private void Advance(Slot slot)
    {
        if (!IsActive)
            return; // early votes are kept, and count once the view begins

        // f + 1 COMMITs show that the batch is prepared at a correct replica, so it is valid. A replica that refused it
        // votes for it now, because f Byzantine replicas may send their COMMITs to only some of the others.
        if (MayAccept(slot) && !IsPrimary && slot.FindCommitted(Cluster.WeakQuorum) is { } valid)
        {
            var signed = slot.Buffered?.Digest == valid.Digest ? slot.Buffered : null;
            Accept(slot, signed ?? new(View, slot.Sequence, valid, Primary));
            return;
        }

        if (slot.Proposal is { Digest: var digest })
        {
            if (!IsPrimary)
                Cast(slot, VotePhase.Prepare, digest);

            // q COMMITs prove that the PREPAREs exist. Without this, a replica that missed one would never send COMMIT.
            if (
                !slot.IsPrepared
                && (
                    slot.Prepares.For(digest).Count >= Cluster.PreparesNeeded
                    || slot.Commits.For(digest).Count >= Cluster.Quorum
                )
            )
            {
                Invariant.Require(!(slot.LastPrepared?.View >= View), "P moves only to later views");
                slot.MarkPrepared();
                NotePrepared(slot.Sequence);
                Report(ProtocolEventKind.Prepared, slot.Sequence, digest);
                Emit(Effect.Persist(JournalRecordKind.Prepared, View, slot.Sequence, digest));
            }

            if (slot.IsPrepared || slot.Committed?.Digest == digest)
                Cast(slot, VotePhase.Commit, digest);
        }

        if (slot.Committed is null && slot.FindCommitted(Cluster.Quorum) is { } batch)
        {
            slot.Committed = batch;
            // No other record has it.
            var contents = slot.HasAccepted(batch.Digest) ? null : new PrePrepare(View, slot.Sequence, batch, Primary);
            Emit(Effect.Persist(JournalRecordKind.Committed, View, slot.Sequence, batch.Digest, contents));
            Report(ProtocolEventKind.Committed, slot.Sequence, batch.Digest);
        }
    }

    /// <summary>Sends a PREPARE or a COMMIT, once in a view.</summary>
    private void Cast(Slot slot, VotePhase phase, Digest digest)
    {
        if (slot.Votes(phase).Voters.Contains(Self) || Replica.IsDiverged)
            return;
        Invariant.Require(IsActive && slot.Proposal?.Digest == digest, "a vote is for the accepted proposal");
        Invariant.RequireAtMost(slot.Sequence, Log.HighWatermark, "a vote is within the window");
        Invariant.Require(slot.HasAccepted(digest), "Q and the journal have what is voted for");
        if (phase == VotePhase.Prepare)
            Invariant.Require(!IsPrimary, "the primary sends no PREPARE");
        else
            Invariant.Require(slot.IsPrepared || slot.Committed?.Digest == digest, "COMMIT follows its record");

        var vote = new Vote(phase, View, slot.Sequence, digest, Self);
        Emit(Effect.Broadcast(vote));
        Count(slot, vote);
    }

    /// <summary>Counts a vote. Returns false if its sender had voted already.</summary>
    private bool Count(Slot slot, in Vote vote)
    {
        var tally = slot.Votes(vote.Phase);
        switch (tally.Count(vote.Sender, vote.Digest))
        {
            case VoteOutcome.Duplicate:
                Ignore(IgnoreReason.Duplicate, vote.Sender);
                return false;
            case VoteOutcome.Equivocation:
                Ignore(IgnoreReason.Contradiction, vote.Sender);
                var first = tally.VoteOf(vote.Sender);
                Accuse(new(EvidenceKind.EquivocatingVote, vote.Sender, vote.View, vote.Sequence, first, vote.Digest));
                return false;
        }

        if (tally.Voters.Count >= Cluster.WeakQuorum)
            Log.MarkOpen(vote.Sequence);
        return true;
    }

    /// <summary>
    /// Handles a second digest that the primary signed for one slot. The first one that was accepted stands.
    /// </summary>
    private void OnEquivocation(Slot slot, Digest first, ReadOnlyMemory<byte> firstEnvelope, PrePrepare second)
    {
        Ignore(IgnoreReason.Contradiction, second.Sender);
        Accuse(
            new(
                EvidenceKind.EquivocatingProposal,
                second.Sender,
                View,
                slot.Sequence,
                first,
                second.Digest,
                firstEnvelope,
                second.Envelope
            )
        );
        Raise(new ReplicaEvent.PrimaryEquivocated());

        if (!HasRoomFor(slot, second))
            return;

        // The others may commit the second one, so keep whichever batch has more COMMITs.
        if (
            slot.Buffered is not { } kept
            || slot.Commits.For(second.Digest).Count > slot.Commits.For(kept.Digest).Count
        )
            slot.Buffered = second;
        Advance(slot);
    }

    /// <summary>Adds a proposal to Q that our own leader made before it learned that its view was over.</summary>
    private void NoteLateProposal(PrePrepare proposal)
    {
        if (Log.Admits(proposal.Sequence) != IgnoreReason.None)
            return;
        Log.At(proposal.Sequence).AddToQ(proposal, _lastOwnNewView?.View == proposal.View ? _lastOwnNewView : null);
    }

    private void NotePrepared(SequenceNumber sequence) =>
        _highestPrepared = SequenceNumber.Max(_highestPrepared, sequence);

    private void Accuse(EvidenceKind kind, PrePrepare proposal) =>
        Accuse(
            new(kind, proposal.Sender, proposal.View, proposal.Sequence, proposal.Digest, default, proposal.Envelope)
        );
}
