namespace OrleansPbft.Core;

/// <summary>
/// What is known of one sequence number: the proposal, the votes, and its entries in P and Q of a VIEW-CHANGE.
/// </summary>
/// <remarks>Slots are reused as the window moves, so they cost no allocation in steady state.</remarks>
internal sealed class Slot(ClusterSize cluster)
{
    private readonly List<LogEntry> _prePrepared = [];
    private readonly List<Batch> _batches = []; // for peers that lack them, and for later views

    /// <summary>n; zero while the slot is not in use.</summary>
    public SequenceNumber Sequence { get; private set; }

    /// <summary>The proposal that was accepted in the current view. This replica votes for it.</summary>
    public PrePrepare? Proposal { get; private set; }

    /// <summary>
    /// A proposal of the current view that was not accepted: it is early, was refused, or contradicts another.
    /// </summary>
    public PrePrepare? Buffered { get; set; }

    /// <summary>The digest that the NEW-VIEW of the current view re-proposes here, if any.</summary>
    public Digest? Reproposed { get; private set; }

    /// <summary>The PREPAREs of the current view.</summary>
    public VoteTally Prepares { get; } = new(cluster.Replicas);

    /// <summary>The COMMITs of the current view.</summary>
    public VoteTally Commits { get; } = new(cluster.Replicas);

    /// <summary>The paper's prepared(m, v, n, i), for the current view.</summary>
    public bool IsPrepared { get; private set; }

    /// <summary>The batch that q COMMITs named, in any view.</summary>
    public Batch? Committed { get; set; }

    /// <summary>The entry of P: what prepared here last, and the latest view in which it did.</summary>
    public LogEntry? LastPrepared { get; private set; }

    /// <summary>
    /// The entries of Q: the last few digests that were accepted here, each with the latest view in which it was.
    /// </summary>
    public IReadOnlyList<LogEntry> PrePrepared => _prePrepared;

    /// <summary>The NEW-VIEW of the last view in which something was accepted here. It shows that no other batch had
    /// committed here, even one that Q no longer names.</summary>
    public NewView? AcceptedAfter { get; private set; }

    /// <summary>The bytes of the current view's proposals, unless they are the committed batch.</summary>
    /// <remarks>A buffered copy of the committed batch counts, because a primary can send one for every slot.</remarks>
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

    /// <summary>Clears the slot and uses it for <paramref name="sequence"/>.</summary>
    public void Reset(SequenceNumber sequence)
    {
        Sequence = sequence;
        LeaveView();
        (Committed, LastPrepared, AcceptedAfter) = (null, null, null);
        _prePrepared.Clear();
        _batches.Clear();
    }

    /// <summary>Forgets the messages of the view that ends. P and Q stay.</summary>
    /// <remarks>Their batches stay too, unless a batch has committed: no later view can choose another one here.</remarks>
    public void LeaveView()
    {
        if (Committed is not null)
            _batches.Clear();
        (Proposal, Buffered, Reproposed, IsPrepared) = (null, null, null, false);
        Prepares.Clear();
        Commits.Clear();
    }

    public void Repropose(Digest digest) => Reproposed = digest;

    /// <summary>
    /// Removes the entry of P, because a later NEW-VIEW shows that it never committed and never will.
    /// </summary>
    public void ForgetPrepared() => LastPrepared = null;

    /// <summary>Accepts a proposal for the view that <paramref name="newView"/> began, and adds it to Q.</summary>
    public void Accept(PrePrepare proposal, NewView? newView)
    {
        Proposal = proposal;
        if (ReferenceEquals(Buffered, proposal))
            Buffered = null;
        AddToQ(proposal, newView);
    }

    /// <summary>
    /// Adds a proposal to Q. <paramref name="newView"/> began its view, and is null if that is not known.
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

        // Drop the oldest entry. AcceptedAfter disproves it, and is shown to a peer whose P still names it.
        var digest = _prePrepared[0].Digest;
        _prePrepared.RemoveAt(0);
        _batches.RemoveAll(batch => batch.Digest == digest);
    }

    /// <summary>Returns true when Q names <paramref name="digest"/>. The journal then has its batch.</summary>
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

    /// <summary>Marks the accepted proposal as prepared, and makes it the entry of P.</summary>
    public void MarkPrepared()
    {
        Invariant.Require(Proposal is not null, "only an accepted proposal is prepared");
        IsPrepared = true;
        LastPrepared = new(Sequence, Proposal.Digest, Proposal.View);
    }

    /// <summary>The batch that at least <paramref name="commits"/> COMMITs name, if it is here.</summary>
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
