namespace OrleansPbft.Core;

/// <summary>The three phases of PBFT: pre-prepare, prepare and commit (OSDI 1999, section 4.2).</summary>
/// <remarks>
/// <para>This component owns the view and the message log, and casts all votes. <see cref="ViewChanger"/> moves it from
/// view to view.</para>
/// <para>Safety rests on two facts. First, any two quorums share a correct replica, and a correct replica accepts one
/// proposal for each slot and view. So at most one batch is prepared in a slot and view. Second, a batch commits only
/// after a quorum has sent COMMIT. Every later view change hears from a correct member of that quorum, and so proposes
/// the same batch again.</para>
/// <para>For this purpose a VIEW-CHANGE reports two sets: the batches that the replica has prepared (the paper's P),
/// and the batches that it has accepted, or pre-prepared (Q).</para>
/// <code>
/// the slot has, in this view          this replica        its next VIEW-CHANGE has the batch in
/// an accepted proposal                sends PREPARE       the pre-prepared set
/// and quorum - 1 PREPAREs,            sends COMMIT        the pre-prepared and the prepared set
///   or a quorum of COMMITs
/// a quorum of COMMITs and the batch   commits the batch
/// </code>
/// </remarks>
internal sealed class Agreement(ReplicaContext context) : ReplicaComponent(context)
{
    /// <summary>
    /// The log's budget for uncommitted batches, as a number of full batches. While the budget is used up, large
    /// proposals that are far ahead of execution are dropped.
    /// </summary>
    public const int MaxUncommittedBatches = 16;

    private SequenceNumber _highestPrepared;
    private long _uncheckedBytes; // of the proposals since HasRoomFor last added up the log and found room
    private NewView? _lastOwnNewView; // the latest NEW-VIEW that this replica sent as a primary

    /// <inheritdoc cref="IReplicaState.View"/>
    public View View { get; private set; } = View.Initial;

    /// <inheritdoc cref="IReplicaState.IsActive"/>
    public bool IsActive { get; private set; } = true;

    /// <inheritdoc cref="IReplicaState.LastNewView"/>
    public NewView? LastNewView { get; private set; }

    public MessageLog Log { get; } = new(context.Options.Cluster, context.Options.LogWindow);

    /// <inheritdoc cref="IReplicaState.HighestPrepared"/>
    /// <remarks>
    /// Reads that are not ordered rely on this number (<see cref="QuorumRead"/>). Each answer to a read reports this
    /// number, and the client rejects results from a state older than a quorum has reported. Every completed write was
    /// prepared by a quorum, so no read can miss that write. So a prepared number must be remembered even after a view
    /// change or a repair of the state.
    /// </remarks>
    public SequenceNumber HighestPrepared =>
        SequenceNumber.Max(_highestPrepared, SequenceNumber.Max(Replica.LastExecuted, LowWatermark));

    /// <inheritdoc cref="IReplicaState.HighestAccepted"/>
    public SequenceNumber HighestAccepted { get; private set; }

    public override bool HasOpenWork => Log.HighestOpen > Replica.LastExecuted;

    /// <summary>Handles a proposal, whether it comes from the primary, from a peer that forwards it, or from our own leader.</summary>
    /// <remarks>
    /// A proposal that cannot be accepted now is buffered without a vote. The other replicas may still commit its
    /// batch, and this replica then needs the contents.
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
        // The NEW-VIEW fixes the batch of each re-proposed slot, because that batch may have committed in an earlier
        // view. In every other slot, a second proposal gets no second vote. If correct replicas voted twice, two
        // batches could each collect a quorum.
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

    public void OnVote(in Vote vote)
    {
        if (TryCountLateCommit(vote) || !IsCurrent(vote.View, vote.Sequence, vote.Sender))
            return;
        // The primary's PRE-PREPARE is its vote. Counting a PREPARE too would count the primary twice, and a batch
        // could be prepared with less than a quorum of distinct replicas.
        if (vote.Phase == VotePhase.Prepare && vote.Sender == Primary)
        {
            Ignore(IgnoreReason.WrongSender, vote.Sender);
            Accuse(new(EvidenceKind.PrepareByPrimary, vote.Sender, vote.View, vote.Sequence, vote.Digest));
            return;
        }

        var slot = Log.At(vote.Sequence);
        if (Count(slot, vote))
            Advance(slot);
    }

    /// <summary>Stores a fetched batch if f + 1 COMMITs name its digest.</summary>
    /// <remarks>
    /// One of those COMMITs is from a correct replica, so faulty peers cannot fill the slot with batches of their own.
    /// </remarks>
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

    /// <summary>
    /// Drops the log up to the new stable checkpoint, and votes for the buffered proposals that the window now
    /// includes.
    /// </summary>
    public void OnCheckpointStable()
    {
        Log.Truncate(LowWatermark);
        Resume();
    }

    /// <summary>
    /// Called when this replica's state differs from the state that a quorum signed at a checkpoint. The quorum's state
    /// will replace ours and may be older, so this method keeps <see cref="HighestPrepared"/> from going down.
    /// </summary>
    public void OnStateDiverged() => _highestPrepared = HighestPrepared;

    /// <summary>
    /// Exposes a primary that has sent this replica one batch and the other replicas another. Relays our signed
    /// proposal to the peers that sent COMMIT for the other batch.
    /// </summary>
    /// <remarks>
    /// Those peers may have committed with votes that Byzantine replicas withhold from us. We cannot vote a second
    /// time, so we need a new view. A peer that sees both signed proposals suspects the primary at once.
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

    /// <summary>
    /// Stops voting, and forgets the votes of the view that ends. The prepared and pre-prepared sets stay, because the
    /// VIEW-CHANGE must report them.
    /// </summary>
    public void LeaveView(View next)
    {
        (View, IsActive) = (next, false);
        Log.LeaveView();
    }

    /// <summary>Activates a view. A slot for which the NEW-VIEW re-proposes a batch accepts no other batch in this view.</summary>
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

    /// <summary>Restores from the journal that a batch was accepted, prepared or committed.</summary>
    /// <remarks>
    /// The journal has no records for votes. Each vote follows from the record that was flushed before the vote was
    /// sent, so the restarted replica can only repeat its earlier votes.
    /// </remarks>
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
                NoteAccepted(proposal);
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
                // The batch committed without our vote. Buffer the proposal so that we still vote: peers that lack the
                // COMMITs of faulty replicas may need our vote for their quorum.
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
    /// Dropping a proposal is as safe as losing it in the network: <see cref="BatchFetcher"/> fetches the batch when
    /// execution needs it. For the next few slots to execute, only the bytes of the current view count. So the batches
    /// that a faulty primary has left in the log cannot block a correct successor.
    /// </remarks>
    private bool HasRoomFor(Slot slot, PrePrepare proposal)
    {
        var isNeeded =
            slot.Reproposed == proposal.Digest || slot.Commits.For(proposal.Digest).Count >= Cluster.WeakQuorum;
        if (IsPrimary || (isNeeded && slot.FindBatch(proposal.Digest) is null))
            return true;

        // A correct leader counts a fixed overhead for each operation towards MaxBatchBytes, so its batches pass this
        // check. Without the check, a batch of many tiny operations would take several times its encoded size in
        // memory.
        var requests = proposal.Batch.Requests;
        if (
            requests.Length > 1
            && requests.Sum(static request => (long)RequestQueue.BytesOf(request)) > Options.MaxBatchBytes
        )
            return false;

        // The log has 2 * LogWindow slots. Even with proposals this small in every slot, their encodings add up to half
        // of a full batch. So small proposals skip the loop over all slots.
        if (proposal.Batch.Encoding.Length <= Options.MaxBatchBytes / (4 * Options.LogWindow))
            return true;

        var isNext = slot.Sequence <= SequenceNumber.Max(Replica.LastExecuted, LowWatermark).Plus(Options.Pipeline);

        // A correct primary under load sends many proposals of a few kilobytes for the next slots. Those share one loop,
        // so the log can exceed its limit by at most a quarter of a full batch.
        if (isNext && (_uncheckedBytes += proposal.Batch.Encoding.Length) <= Options.MaxBatchBytes / 4)
            return true;

        var bytes = 0L;
        foreach (var other in Log.AllSlots)
            bytes += (isNext ? other?.UncommittedBytesOfView : other?.UncommittedBytes) ?? 0;
        var hasRoom = bytes < (isNext ? 2L : 1L) * MaxUncommittedBatches * Options.MaxBatchBytes;
        if (hasRoom)
            _uncheckedBytes = 0;
        return hasRoom;
    }

    private bool MayAccept(Slot slot) => IsActive && slot.Proposal is null && slot.Sequence <= Log.HighWatermark;

    /// <summary>
    /// Returns true if the proposal's timestamp is near our wall clock. The check is skipped for our own proposals, and
    /// for re-proposed or committed batches, which a correct replica has checked before.
    /// </summary>
    /// <remarks>
    /// A view change treats a batch as valid if one correct replica has accepted it. So the timestamp is compared only
    /// with our clock, never with another batch in the log, whose timestamp a faulty primary may have invented.
    /// </remarks>
    private bool IsTimely(Slot slot, PrePrepare proposal) =>
        IsPrimary
        || slot.Reproposed is not null
        || slot.Committed?.Digest == proposal.Digest
        || SkewOf(proposal.Batch) <= Options.MaxTimestampSkew;

    /// <summary>Returns how far a batch's timestamp is from our clock, less the time that its endorsement may have taken.</summary>
    /// <remarks>Without a limit on that time, a faulty primary could keep an endorsed batch for later.</remarks>
    private TimeSpan SkewOf(Batch batch)
    {
        var age = Context.Clock.WallTime.Since(batch.Timestamp);
        if (batch.Outcome is null || age < TimeSpan.Zero)
            return age.Duration();
        return Context.Scheduler.IsDebugged ? TimeSpan.Zero : age - TimeLimits.Endorsement;
    }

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

    /// <summary>The pre-prepare phase: puts a proposal into the log and the journal. Every vote comes after this.</summary>
    private void Accept(Slot slot, PrePrepare proposal)
    {
        Invariant.Require(IsActive && slot.Proposal is null, "a slot accepts one proposal in an active view");
        Invariant.RequireEqual(proposal.View, View, "only a proposal of this view is accepted");
        Invariant.Require(proposal.Sender == Primary, "only the primary's proposal is accepted");
        Invariant.RequireAtMost(slot.Sequence, Log.HighWatermark, "a proposal is accepted within the window");
        slot.Accept(proposal, LastNewView);
        NoteAccepted(proposal);
        Report(
            ProtocolEventKind.PrePrepared,
            slot.Sequence,
            proposal.Digest,
            proposal.Sender,
            proposal.Batch.Requests.Length,
            proposal.Batch
        );
        // The record must be durable before the PREPARE leaves. Otherwise this replica could crash, forget the
        // proposal, and vote for another batch in the same slot and view.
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

        // Among f + 1 COMMITs, one is from a correct replica, so the batch is valid. A backup that had refused or
        // missed the proposal accepts the batch now. That is safe, because the backup has not voted in this slot and
        // view. It is also necessary: if f Byzantine replicas withhold their COMMITs from some peers, those peers need
        // the vote of every correct replica.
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

            // The proposal and quorum - 1 PREPAREs are the votes of a quorum, so no other batch can be prepared in this
            // slot and view. A quorum of COMMITs proves as much, because it includes correct replicas. Without that
            // second rule, a replica that missed a PREPARE could execute the batch and never send the COMMIT that a
            // peer needs.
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
                // A COMMIT promises that our later VIEW-CHANGEs report this batch as prepared. The record keeps that
                // promise across a crash, so it precedes the vote.
                Emit(Effect.Persist(JournalRecordKind.Prepared, View, slot.Sequence, digest));
            }

            // A batch that committed in an earlier view needs no new PREPAREs, because no view can choose another batch
            // for this slot.
            if (slot.IsPrepared || slot.Committed?.Digest == digest)
                Cast(slot, VotePhase.Commit, digest);
        }

        // A quorum of COMMITs makes the batch final, whether or not we voted for it: the quorum of any later view
        // change includes a correct sender of one of these COMMITs.
        if (slot.Committed is null && slot.FindCommitted(Cluster.Quorum) is { } batch)
            Commit(slot, batch, View);
    }

    /// <summary>Counts a COMMIT for a batch that this replica had prepared when it left the batch's view.</summary>
    /// <remarks>
    /// A quorum of COMMITs of one view makes a batch final, whenever they arrive. So a planned view change can overlap
    /// with the last phase of the view's last batch. This replica casts no vote in the old view.
    /// </remarks>
    private bool TryCountLateCommit(in Vote vote)
    {
        if (
            vote.Phase != VotePhase.Commit
            || vote.View >= View
            || Log.Find(vote.Sequence) is not { Committed: null, LastPrepared: { } prepared } slot
            || (prepared.View, prepared.Digest) != (vote.View, vote.Digest)
            || slot.LateCommits.Contains(vote.Sender)
        )
            return false;
        slot.LateCommits = slot.LateCommits.With(vote.Sender);
        if (slot.LateCommits.Count >= Cluster.Quorum && slot.FindBatch(vote.Digest) is { } batch)
        {
            Commit(slot, batch, vote.View);
            Advance(slot);
        }

        return true;
    }

    private void Commit(Slot slot, Batch batch, View view)
    {
        slot.Committed = batch;
        // Recovery needs the batch's contents. If we never accepted the batch, no earlier journal record has them.
        var contents = slot.HasAccepted(batch.Digest)
            ? null
            : new PrePrepare(view, slot.Sequence, batch, Cluster.PrimaryOf(view));
        Emit(Effect.Persist(JournalRecordKind.Committed, view, slot.Sequence, batch.Digest, contents));
        Emit(Effect.Report(ProtocolEventKind.Committed, view, slot.Sequence, batch.Digest));
    }

    /// <summary>Sends a PREPARE or a COMMIT, at most once for each slot, phase and view.</summary>
    private void Cast(Slot slot, VotePhase phase, Digest digest)
    {
        if (slot.Votes(phase).Voters.Contains(Self) || Replica.IsDiverged || Replica.IsSplit)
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

        // With f + 1 voters, a correct replica has seen a proposal here. With a lower threshold, faulty backups could
        // make us wait for a batch that does not exist.
        if (tally.Voters.Count >= Cluster.WeakQuorum)
            Log.MarkOpen(vote.Sequence);
        return true;
    }

    /// <summary>Handles a primary that has signed two different digests for one slot. An accepted proposal stays accepted.</summary>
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

        // The other replicas may commit the second batch. The slot buffers only one proposal, so keep the proposal that
        // has more COMMITs.
        if (
            slot.Buffered is not { } kept
            || slot.Commits.For(second.Digest).Count > slot.Commits.For(kept.Digest).Count
        )
            slot.Buffered = second;
        Advance(slot);
    }

    /// <summary>Adds a proposal to the pre-prepared set that our own leader made just before this replica left its view.</summary>
    /// <remarks>The proposal was our vote, and backups may have prepared it. So later VIEW-CHANGEs must report it.</remarks>
    private void NoteLateProposal(PrePrepare proposal)
    {
        if (Log.Admits(proposal.Sequence) != IgnoreReason.None)
            return;
        Log.At(proposal.Sequence).AddToQ(proposal, _lastOwnNewView?.View == proposal.View ? _lastOwnNewView : null);
        NoteAccepted(proposal);
    }

    private void NoteAccepted(PrePrepare proposal)
    {
        if (!proposal.Batch.Requests.IsEmpty)
            HighestAccepted = SequenceNumber.Max(HighestAccepted, proposal.Sequence);
    }

    private void NotePrepared(SequenceNumber sequence) =>
        _highestPrepared = SequenceNumber.Max(_highestPrepared, sequence);

    private void Accuse(EvidenceKind kind, PrePrepare proposal) =>
        Accuse(
            new(kind, proposal.Sender, proposal.View, proposal.Sequence, proposal.Digest, default, proposal.Envelope)
        );
}
