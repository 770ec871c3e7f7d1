namespace OrleansPbft;

/// <summary>n, and every threshold that follows from it. No other type calculates with numbers of votes.</summary>
/// <remarks>
/// The thresholds work for any n, not only for 3f + 1. Two quorums share at least f + 1 replicas, so at least one
/// correct one, and f silent replicas never prevent a quorum.
/// </remarks>
public sealed class ClusterSize
{
    /// <summary>The most replicas one cluster can have: votes are sets of 64 bits.</summary>
    internal const int MaxReplicas = 64;

    /// <summary>Describes a cluster of <paramref name="replicas"/> replicas.</summary>
    /// <exception cref="ArgumentOutOfRangeException">Not 1 and not 4 .. 64.</exception>
    public ClusterSize(int replicas)
    {
        if (replicas != 1 && replicas is < 4 or > MaxReplicas)
        {
            throw new ArgumentOutOfRangeException(
                nameof(replicas),
                replicas,
                $"A cluster has 4 to {MaxReplicas} replicas, or 1 for development."
            );
        }

        Replicas = replicas;
        MaxFaulty = (replicas - 1) / 3;
        Quorum = (replicas + MaxFaulty + 2) / 2; // ceil((n + f + 1) / 2)
        WeakQuorum = MaxFaulty + 1;
    }

    /// <summary>n.</summary>
    public int Replicas { get; }

    /// <summary>f = (n - 1) / 3: how many replicas may be faulty in any way.</summary>
    public int MaxFaulty { get; }

    /// <summary>q = ceil((n + f + 1) / 2), which is 2f + 1 at n = 3f + 1.</summary>
    public int Quorum { get; }

    /// <summary>f + 1: at least one of that many replicas is correct.</summary>
    public int WeakQuorum { get; }

    /// <summary>
    /// q - 1: a slot is prepared with the primary's PRE-PREPARE and PREPAREs of this many distinct backups.
    /// </summary>
    internal int PreparesNeeded => Quorum - 1;

    /// <summary>The primary of <paramref name="view"/>: v mod n.</summary>
    public ReplicaId PrimaryOf(View view) => new((int)(view.Number % Replicas));

    /// <summary>Whether <paramref name="replica"/> is one of the n.</summary>
    internal bool Contains(ReplicaId replica) => (uint)replica.Index < (uint)Replicas;

    /// <summary>All n replicas.</summary>
    internal ReplicaSet All => ReplicaSet.FirstN(Replicas);

    /// <inheritdoc/>
    public override string ToString() => $"n={Replicas} f={MaxFaulty} q={Quorum}";
}
