namespace OrleansPbft.Core;

/// <summary>The result of counting a vote.</summary>
internal enum VoteOutcome
{
    /// <summary>The replica's first vote here.</summary>
    Counted,

    /// <summary>The same vote again: counted once.</summary>
    Duplicate,

    /// <summary>
    /// A vote for another digest than before. Only the first vote counts, and the two votes show that the replica is
    /// faulty.
    /// </summary>
    Equivocation,
}

/// <summary>Holds one vote of each replica for a digest. Whatever a peer sends, it never grows beyond n votes.</summary>
/// <remarks>Every phase of every sequence number has its own tally. No allocation after construction.</remarks>
internal sealed class VoteTally(int replicas)
{
    private readonly Digest[] _digests = new Digest[replicas];

    public ReplicaSet Voters { get; private set; }

    public VoteOutcome Count(ReplicaId voter, Digest digest)
    {
        if (Voters.Contains(voter))
        {
            return _digests[voter.Index] == digest ? VoteOutcome.Duplicate : VoteOutcome.Equivocation;
        }

        Voters = Voters.With(voter);
        _digests[voter.Index] = digest;
        return VoteOutcome.Counted;
    }

    /// <summary>What <paramref name="voter"/> voted for. Ask only for members of <see cref="Voters"/>.</summary>
    public Digest VoteOf(ReplicaId voter)
    {
        Invariant.Require(Voters.Contains(voter), "a cleared vote is never read");
        return _digests[voter.Index];
    }

    /// <summary>What <paramref name="voter"/> voted for; null if it has not voted.</summary>
    public Digest? Find(ReplicaId voter) => Voters.Contains(voter) ? _digests[voter.Index] : null;

    public ReplicaSet For(Digest digest)
    {
        var matching = ReplicaSet.Empty;
        foreach (var voter in Voters)
        {
            if (_digests[voter.Index] == digest)
                matching = matching.With(voter);
        }

        return matching;
    }

    /// <summary>The digest that at least <paramref name="needed"/> replicas voted for; null when there is none.</summary>
    /// <param name="needed">
    /// The threshold. At most one digest can reach a quorum. If several digests reach a lower threshold, the first is
    /// returned.
    /// </param>
    public Digest? Agreed(int needed)
    {
        if (Voters.Count < needed)
            return null;
        foreach (var voter in Voters)
        {
            if (For(_digests[voter.Index]).Count >= needed)
                return _digests[voter.Index];
        }

        return null;
    }

    public void Clear() => Voters = ReplicaSet.Empty;
}
