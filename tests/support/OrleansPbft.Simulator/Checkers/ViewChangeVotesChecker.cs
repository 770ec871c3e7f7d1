using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>Records everything that an honest replica sends, across all crashes. Its later
/// VIEW-CHANGEs must account for it.</summary>
/// <remarks>
/// A VIEW-CHANGE has two sets, named as in the PBFT paper. Q, the pre-prepared set, must cover each PREPARE and
/// PRE-PREPARE that the replica sent. P, the prepared set, must cover each batch that the replica prepared and sent a
/// COMMIT for. Sequence numbers up to the stable checkpoint are exempt. After a VIEW-CHANGE, the replica must not vote
/// in any view that it has left.
/// </remarks>
internal sealed class ViewChangeVotesChecker(SimulationReport report)
{
    private readonly Dictionary<ReplicaId, Account> _accounts = [];
    private readonly Dictionary<View, List<NewView>> _newViews = [];

    /// <summary>Notes that the replica crashed and starts again.</summary>
    public void Restarted(ReplicaId replica)
    {
        var account = Of(replica);
        account.Restarts++;
        account.KnowOwnProposals();
        account.Proven.IntersectWith(account.Prepared.Keys); // it may forget prepared entries without a sent COMMIT
    }

    /// <summary>
    /// Notes when a replica processes a proposal of its own leader. Its later VIEW-CHANGEs must include that proposal.
    /// </summary>
    public void Stepped(ReplicaId replica, in Input input)
    {
        if (input.Kind == InputKind.PrePrepare && input.PrePrepare.Sender == replica)
            Of(replica).KnowOwnProposals(input.PrePrepare.View, input.PrePrepare.Sequence);
    }

    /// <summary>Notes that the replica reported a digest as prepared at a view and sequence number.</summary>
    public void Prepared(ReplicaId replica, View view, SequenceNumber sequence, Digest digest) =>
        Of(replica).Proven.Add(new(sequence, digest, view));

    /// <summary>
    /// Notes a NEW-VIEW. Later VIEW-CHANGEs may omit the prepared entries that this NEW-VIEW disproves.
    /// </summary>
    public void Shown(NewView newView)
    {
        if (!_newViews.TryGetValue(newView.View, out var known))
            _newViews.Add(newView.View, known = []);
        if (!known.Exists(seen => seen.Decision.Equals(newView.Decision)))
            known.Add(newView);
    }

    /// <summary>Notes a message of its own that the replica gives to the network.</summary>
    public void Sent(ReplicaId replica, in Input message)
    {
        var account = Of(replica);
        switch (message.Kind)
        {
            case InputKind.Vote:
                var vote = message.Vote;
                if (vote.View < account.Left)
                    throw Failed(replica, $"sent {vote} after its VIEW-CHANGE for {account.Left}");
                var entry = new LogEntry(vote.Sequence, vote.Digest, vote.View);
                if (vote.Phase == VotePhase.Prepare)
                    account.Proposed.TryAdd(entry, account.Restarts);
                else if (account.Proven.Contains(entry))
                    account.Prepared.TryAdd(entry, account.Restarts);
                break;
            case InputKind.PrePrepare when message.PrePrepare.Sender == replica:
                account.OwnProposals.Add(
                    new(message.PrePrepare.Sequence, message.PrePrepare.Digest, message.PrePrepare.View)
                );
                break;
            case InputKind.ViewChange
                when message.ViewChange.Sender == replica && message.ViewChange.View > account.Left:
                account.Left = message.ViewChange.View;
                account.Forget(message.ViewChange.StableCheckpoint);
                break;
        }
    }

    /// <summary>Checks a VIEW-CHANGE that the replica's machine made against everything that it sent before.</summary>
    public void Made(ReplicaId replica, ViewChange viewChange)
    {
        var account = Of(replica);
        // A VIEW-CHANGE that is repeated, or recovered from the journal, was checked before and cannot include later
        // votes.
        if (account.Made.Exists(made => made.HasSameContent(viewChange)))
            return;
        account.Made.Add(viewChange);
        Hold(replica, account, viewChange, account.Proposed);
    }

    /// <summary>
    /// Checks the VIEW-CHANGE that the replica would make if it crashed now. Then it must also know what its leader
    /// proposed.
    /// </summary>
    public void WouldMake(ReplicaId replica, ViewChange viewChange)
    {
        var account = Of(replica);
        if (account.Made.Exists(made => made.HasSameContent(viewChange)))
            return;
        Hold(
            replica,
            account,
            viewChange,
            account.Proposed.Concat(account.OwnProposals.Select(entry => KeyValuePair.Create(entry, account.Restarts)))
        );
    }

    private void Hold(
        ReplicaId replica,
        Account account,
        ViewChange viewChange,
        IEnumerable<KeyValuePair<LogEntry, int>> proposed
    )
    {
        if (viewChange.View < account.Left)
            throw Failed(replica, $"goes back to {viewChange.View} after its VIEW-CHANGE for {account.Left}");
        if (viewChange.StableCheckpoint < account.Stable)
            throw Failed(
                replica,
                $"has its stable checkpoint at {viewChange.StableCheckpoint} again, after {account.Stable}"
            );
        foreach (var (entry, restarts) in proposed)
            Require(IsInQ(viewChange, entry), "PREPARE or PRE-PREPARE", "Q", entry, restarts);
        foreach (var (entry, restarts) in account.Prepared)
            Require(IsInP(viewChange, entry), "COMMIT", "P", entry, restarts);

        void Require(bool isThere, string said, string where, in LogEntry entry, int restarts)
        {
            if (entry.Sequence <= viewChange.StableCheckpoint)
                return;
            if (!isThere)
                throw Failed(
                    replica,
                    $"left a {said} {entry.View} {entry.Sequence} d:{entry.Digest}, and {where} of its {viewChange} does not account for it"
                );
            report.Count(
                restarts == account.Restarts ? Occurrence.VotesAccountedFor : Occurrence.VotesAccountedForAfterRestart
            );
        }
    }

    private static SimulationFailedException Failed(ReplicaId replica, string what) =>
        new($"View change votes: {replica} {what}.");

    private static bool IsInQ(ViewChange viewChange, in LogEntry entry)
    {
        var named = viewChange.PrePreparedAt(entry.Sequence);
        foreach (ref readonly var prePrepared in named)
        {
            if (prePrepared.Digest == entry.Digest && prePrepared.View >= entry.View)
                return true;
        }

        return named.Length == ViewChange.MaxPrePrepared; // full: it has only the digests of the latest views
    }

    private bool IsInP(ViewChange viewChange, in LogEntry entry)
    {
        if (viewChange.PreparedAt(entry.Sequence) is { } named && (named.View > entry.View || named == entry))
            return true;
        foreach (var (view, shown) in _newViews)
        {
            if (view <= entry.View || view > viewChange.View)
                continue;
            foreach (var shownView in shown)
            {
                if (shownView.Disproves(entry))
                    return true;
            }
        }

        return false;
    }

    private Account Of(ReplicaId replica)
    {
        if (!_accounts.TryGetValue(replica, out var account))
            _accounts.Add(replica, account = new());
        return account;
    }

    /// <summary>
    /// The votes that one replica has sent. The dictionaries map each vote to the number of restarts before it was
    /// first sent.
    /// </summary>
    private sealed class Account
    {
        public int Restarts { get; set; }

        /// <summary>The view of the last VIEW-CHANGE that it sent.</summary>
        public View Left { get; set; }

        /// <summary>The stable checkpoint of that VIEW-CHANGE.</summary>
        public SequenceNumber Stable { get; private set; }

        /// <summary>All VIEW-CHANGEs that its machine made, sent or not.</summary>
        public List<ViewChange> Made { get; } = [];

        public Dictionary<LogEntry, int> Proposed { get; } = [];

        public Dictionary<LogEntry, int> Prepared { get; } = [];

        public HashSet<LogEntry> Proven { get; } = [];

        /// <summary>Proposals of its leader that the replica itself need not know yet.</summary>
        public HashSet<LogEntry> OwnProposals { get; } = [];

        public void KnowOwnProposals(View? view = null, SequenceNumber sequence = default)
        {
            foreach (var entry in OwnProposals)
            {
                if (view is null || (entry.View == view && entry.Sequence == sequence))
                    Proposed.TryAdd(entry, Restarts);
            }
        }

        /// <summary>Drops everything up to the stable checkpoint, which accounts for it.</summary>
        public void Forget(SequenceNumber stable)
        {
            Stable = stable;
            foreach (var entry in Proposed.Keys.Where(entry => entry.Sequence <= stable).ToList())
                Proposed.Remove(entry);
            foreach (var entry in Prepared.Keys.Where(entry => entry.Sequence <= stable).ToList())
                Prepared.Remove(entry);
            OwnProposals.RemoveWhere(entry => entry.Sequence <= stable);
            Proven.RemoveWhere(entry => entry.Sequence <= stable);
        }
    }
}
