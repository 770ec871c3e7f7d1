namespace OrleansPbft.Core;

/// <summary>What is known of one sequence number: the proposal, the votes, and what P and Q of a view change will need.</summary>
/// <remarks>Slots are reused in a ring as the window moves, so they cost no allocation in steady state.</remarks>
internal sealed class Slot
{
    private readonly List<LogEntry> _prePrepared = [];
    private readonly List<Batch> _batches = []; // those that Q names, for peers that lack them and for later views

    public Slot(ClusterSize cluster)
    {
        Prepares = new(cluster.Replicas);
        Commits = new(cluster.Replicas);
    }

    /// <summary>n; zero while the slot is not in use.</summary>
    public SequenceNumber Sequence { get; private set; }

    /// <summary>The proposal accepted in the current view: this replica votes for it.</summary>
    public PrePrepare? Proposal { get; set; }

    /// <summary>When it was accepted, unless that was before a restart. Once it is executed: when the batch before it was, if that is later.</summary>
    public Instant MovedAt { get; set; }

    /// <summary>A proposal that this replica has, but does not vote for (yet): it is ahead of the window, was refused, or contradicts another. Its
    /// batch is executed all the same once q COMMITs name it (rule N-4).</summary>
    public PrePrepare? Candidate { get; set; }

    /// <summary>PREPAREs of the current view.</summary>
    public VoteTally Prepares { get; }

    /// <summary>COMMITs of the current view.</summary>
    public VoteTally Commits { get; }

    /// <summary>True once prepared(m, v, n, i) holds in the current view.</summary>
    public bool IsPrepared { get; private set; }

    /// <summary>The committed batch, once q COMMITs name it and it is here.</summary>
    public Batch? Committed { get; private set; }

    /// <summary>What the NEW-VIEW of the current view chose here, or null if it chose nothing.</summary>
    public Digest? Chosen { get; private set; }

    /// <summary>The entry of P: what prepared here last, and the latest view in which it did.</summary>
    public LogEntry? LastPrepared { get; private set; }

    /// <summary>The entries of Q: every digest pre-prepared here, with the latest view in which it was. Only the latest
    /// <see cref="ViewChange.PrePreparedMax"/> stay.</summary>
    public IReadOnlyList<LogEntry> PrePrepared => _prePrepared;

    /// <summary>The NEW-VIEW of the last view in which something was accepted here. It disproves whatever else prepared here before, even if
    /// Q no longer names that.</summary>
    public NewView? Disproof { get; set; }

    /// <summary>Clears the slot and uses it for <paramref name="sequence"/>.</summary>
    public void Reset(SequenceNumber sequence)
    {
        Sequence = sequence;
        LeaveView();
        Committed = null;
        LastPrepared = null;
        Disproof = null;
        _prePrepared.Clear();
        _batches.Clear();
    }

    /// <summary>Forgets what was said in the view that ends. P, Q, their batches and the committed batch stay.</summary>
    public void LeaveView()
    {
        (Proposal, MovedAt) = (null, default);
        Candidate = null;
        Chosen = null;
        Prepares.Clear();
        Commits.Clear();
        IsPrepared = false;
    }

    /// <summary>Notes what the NEW-VIEW of the current view chose. The primary can propose nothing else here.</summary>
    public void Choose(Digest digest) => Chosen = digest;

    /// <summary>Removes the entry of P, because a later NEW-VIEW shows that it never committed and never will.</summary>
    public void ForgetPrepared() => LastPrepared = null;

    /// <summary>Accepts <paramref name="proposal"/> for its view, and adds it to Q.</summary>
    public void Accept(PrePrepare proposal)
    {
        Proposal = proposal;
        NoteProposed(proposal);
    }

    /// <summary>Adds <paramref name="proposal"/> to Q. It may be of an earlier view, if our own leader made it before it learned that
    /// the view was over. Others may have prepared it. If only one correct replica and a liar did, a view change needs our entry to
    /// choose anything here (VC-4).</summary>
    public void NoteProposed(PrePrepare proposal)
    {
        if (_prePrepared.Exists(entry => entry.Digest == proposal.Digest && entry.View >= proposal.View)) return;
        _prePrepared.RemoveAll(entry => entry.Digest == proposal.Digest);
        var later = _prePrepared.FindIndex(entry => entry.View > proposal.View);
        _prePrepared.Insert(later < 0 ? _prePrepared.Count : later, new(Sequence, proposal.Digest, proposal.View));
        Keep(proposal.Batch);
        if (_prePrepared.Count <= ViewChange.PrePreparedMax) return;

        // Drop the oldest entry. Our own P no longer names it: the NEW-VIEW that allowed another proposal disproved it. A peer whose P still
        // names it is shown that NEW-VIEW.
        var digest = _prePrepared[0].Digest;
        _prePrepared.RemoveAt(0);
        _batches.RemoveAll(batch => batch.Digest == digest);
    }

    /// <summary>Returns true when Q names <paramref name="digest"/>: this replica accepted it in some view, and the journal has its batch.</summary>
    public bool HasAccepted(Digest digest)
    {
        foreach (var entry in _prePrepared)
        {
            if (entry.Digest == digest) return true;
        }

        return false;
    }

    /// <summary>Keeps a batch that Q names or a view chose.</summary>
    public void Keep(Batch batch)
    {
        if (!_batches.Exists(known => known.Digest == batch.Digest)) _batches.Add(batch);
    }

    /// <summary>Marks the accepted proposal as prepared, and makes it the entry of P.</summary>
    public void MarkPrepared()
    {
        IsPrepared = true;
        LastPrepared = new(Sequence, Proposal!.Digest, Proposal.View);
    }

    /// <summary>Marks <paramref name="batch"/> as committed.</summary>
    public void MarkCommitted(Batch batch) => Committed = batch;

    /// <summary>The batch with the digest <paramref name="digest"/>, or null if it is not here.</summary>
    public Batch? BatchOf(Digest digest)
    {
        if (Proposal?.Digest == digest) return Proposal.Batch;
        if (Candidate?.Digest == digest) return Candidate.Batch;
        if (Committed?.Digest == digest) return Committed;
        return _batches.Find(batch => batch.Digest == digest);
    }
}
