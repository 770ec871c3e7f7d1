namespace OrleansPbft.Core;

/// <summary>
/// A replica's log entry for one sequence number: the proposal, the votes, and the batches that a VIEW-CHANGE must
/// report as prepared (the paper's set P) and as pre-prepared (Q).
/// </summary>
/// <remarks>
/// A slot is reused for a later sequence number once a stable checkpoint covers the slot, so slots cost no allocation
/// in steady state.
/// </remarks>
internal sealed class Slot(ClusterSize cluster)
{
    private readonly List<LogEntry> _prePrepared = [];
    private readonly List<Batch> _batches = []; // for peers that lack them, and for later views

    /// <summary>The slot's sequence number; zero while the slot is not in use.</summary>
    public SequenceNumber Sequence { get; private set; }

    /// <summary>The proposal that was accepted in the current view. This replica votes for it.</summary>
    public PrePrepare? Proposal { get; private set; }

    /// <summary>A proposal of the current view that was not accepted: it is early, was refused, or contradicts another.</summary>
    public PrePrepare? Buffered { get; set; }

    /// <summary>The digest that the NEW-VIEW of the current view re-proposes here, if any.</summary>
    public Digest? Reproposed { get; private set; }

    /// <summary>The PREPAREs of the current view.</summary>
    public VoteTally Prepares { get; } = new(cluster.Replicas);

    /// <summary>The COMMITs of the current view.</summary>
    public VoteTally Commits { get; } = new(cluster.Replicas);

    /// <summary>
    /// True once a quorum has voted for <see cref="Proposal"/> in the current view (the paper's predicate "prepared").
    /// </summary>
    public bool IsPrepared { get; private set; }

    /// <summary>The batch that a quorum of COMMITs named, in any view. Null until then.</summary>
    public Batch? Committed { get; set; }

    /// <summary>
    /// This slot's entry in the prepared set: the digest that was prepared last, and the view in which that happened.
    /// </summary>
    public LogEntry? LastPrepared { get; private set; }

    /// <summary>Who has sent a COMMIT for <see cref="LastPrepared"/>. It is up to date only once that entry's view has ended.</summary>
    public ReplicaSet LateCommits { get; set; }

    /// <summary>
    /// This slot's entries in the pre-prepared set: the last few accepted digests, each with the latest view in which
    /// it was accepted.
    /// </summary>
    public IReadOnlyList<LogEntry> PrePrepared => _prePrepared;

    /// <summary>
    /// The NEW-VIEW of the latest view in which this slot accepted a proposal. A NEW-VIEW must re-propose any batch
    /// that has committed. So this message proves that no other batch had committed in this slot, including batches
    /// that were dropped from <see cref="PrePrepared"/>.
    /// </summary>
    public NewView? AcceptedAfter { get; private set; }

    /// <summary>The bytes of the current view's proposals, unless they are the committed batch.</summary>
    /// <remarks>
    /// A buffered second copy of the committed batch does count, because a faulty primary could send such a copy for
    /// every slot.
    /// </remarks>
    public long UncommittedBytesOfView =>
        UncommittedBytesOf(Proposal?.Batch)
        + (Buffered is { Batch: var batch } && batch != Committed ? batch.Encoding.Length : 0);

    /// <summary>The bytes of all batches here, except the committed one.</summary>
    public long UncommittedBytes
    {
        get
        {
            var bytes = UncommittedBytesOfView;
            foreach (var batch in _batches)
                bytes += batch == Proposal?.Batch ? 0 : UncommittedBytesOf(batch);
            return bytes;
        }
    }

    public VoteTally Votes(VotePhase phase) => phase == VotePhase.Prepare ? Prepares : Commits;

    public void Reset(SequenceNumber sequence)
    {
        Sequence = sequence;
        LeaveView();
        Committed = null;
        LastPrepared = null;
        AcceptedAfter = null;
        _prePrepared.Clear();
        _batches.Clear();
    }

    /// <summary>Forgets the messages of the view that ends. <see cref="LastPrepared"/> and <see cref="PrePrepared"/> stay.</summary>
    /// <remarks>
    /// The accepted batches stay too, because a later view may re-propose them. Once a batch has committed, no view can
    /// choose another batch, so the others are dropped.
    /// </remarks>
    public void LeaveView()
    {
        if (Committed is not null)
            _batches.Clear();
        if (IsPrepared && LastPrepared is { } prepared)
            LateCommits = Commits.For(prepared.Digest);
        Proposal = null;
        Buffered = null;
        Reproposed = null;
        IsPrepared = false;
        Prepares.Clear();
        Commits.Clear();
    }

    public void Repropose(Digest digest) => Reproposed = digest;

    /// <summary>
    /// Clears <see cref="LastPrepared"/>. Call this only when a later NEW-VIEW proves that the batch did not commit in
    /// the view in which it was prepared.
    /// </summary>
    public void ForgetPrepared() => LastPrepared = null;

    /// <summary>
    /// Accepts a proposal for the view that <paramref name="newView"/> began, and adds it to <see cref="PrePrepared"/>.
    /// </summary>
    public void Accept(PrePrepare proposal, NewView? newView)
    {
        Proposal = proposal;
        if (ReferenceEquals(Buffered, proposal))
            Buffered = null;
        AddToQ(proposal, newView);
    }

    /// <summary>
    /// Adds a proposal to the pre-prepared set. <paramref name="newView"/> is the NEW-VIEW of the proposal's view, or
    /// null if that message is not known.
    /// </summary>
    public void AddToQ(PrePrepare proposal, NewView? newView)
    {
        Invariant.RequireEqual(proposal.Sequence, Sequence, "a proposal is kept in its own slot");
        if (newView is not null && !(AcceptedAfter?.View > newView.View))
            AcceptedAfter = newView;
        if (_prePrepared.Exists(entry => entry.Digest == proposal.Digest && entry.View >= proposal.View))
            return;
        _prePrepared.RemoveAll(entry => entry.Digest == proposal.Digest);
        var later = _prePrepared.FindIndex(entry => entry.View > proposal.View);
        _prePrepared.Insert(later < 0 ? _prePrepared.Count : later, new(Sequence, proposal.Digest, proposal.View));
        AddBatch(proposal.Batch);
        if (_prePrepared.Count <= ViewChange.MaxPrePrepared)
            return;

        // Drop the oldest entry, so that a VIEW-CHANGE has a bounded size. That is safe: a later view proposed another
        // batch here, which proves that the old batch had not committed. A peer that still reports the old batch as
        // prepared is sent that view's NEW-VIEW (AcceptedAfter) as the proof.
        var digest = _prePrepared[0].Digest;
        _prePrepared.RemoveAt(0);
        _batches.RemoveAll(batch => batch.Digest == digest);
    }

    /// <summary>
    /// Returns true if the pre-prepared set contains <paramref name="digest"/>. The journal then has the batch, because
    /// every accepted proposal is written there.
    /// </summary>
    public bool HasAccepted(Digest digest)
    {
        foreach (var entry in _prePrepared)
        {
            if (entry.Digest == digest)
                return true;
        }

        return false;
    }

    public void AddBatch(Batch batch)
    {
        if (!_batches.Exists(known => known.Digest == batch.Digest))
            _batches.Add(batch);
    }

    /// <summary>Marks the accepted proposal as prepared, and records it in <see cref="LastPrepared"/>.</summary>
    public void MarkPrepared()
    {
        Invariant.Require(Proposal is not null, "only an accepted proposal is prepared");
        IsPrepared = true;
        LastPrepared = new(Sequence, Proposal.Digest, Proposal.View);
    }

    /// <summary>
    /// Returns the batch that at least <paramref name="commits"/> COMMITs name. Null if there are too few COMMITs, or
    /// the slot lacks the batch.
    /// </summary>
    public Batch? FindCommitted(int commits) => Commits.Agreed(commits) is { } digest ? FindBatch(digest) : null;

    /// <summary>The batch with this digest, or null if it is not here.</summary>
    public Batch? FindBatch(Digest digest)
    {
        if (Proposal?.Digest == digest)
            return Proposal.Batch;
        if (Buffered?.Digest == digest)
            return Buffered.Batch;
        if (Committed?.Digest == digest)
            return Committed;
        if (digest == BatchEncoding.Null.Digest)
            return BatchEncoding.Null;
        foreach (var batch in _batches)
        {
            if (batch.Digest == digest)
                return batch;
        }

        return null;
    }

    private long UncommittedBytesOf(Batch? batch) =>
        batch is null || batch.Digest == Committed?.Digest ? 0 : batch.Encoding.Length;
}
