namespace OrleansPbft;

/// <summary>The number of replicas, n, and the vote thresholds that follow from it.</summary>
/// <remarks>
/// The thresholds work for any n, not only for 3f + 1. Two quorums share at least f + 1 replicas, so at least one
/// correct one, and f silent replicas never prevent a quorum.
/// </remarks>
/// <example>
/// <code>
/// var size = new ClusterSize(7);
/// Console.WriteLine(size.MaxFaulty); // 2
/// Console.WriteLine(size.Quorum); // 5
/// </code>
/// </example>
public sealed class ClusterSize
{
    /// <summary>The most replicas one cluster can have: votes are sets of 64 bits.</summary>
    internal const int MaxReplicas = 64;

    /// <summary>Describes a cluster of <paramref name="replicas"/> replicas.</summary>
    /// <param name="replicas">4 to 64, or 1 for development.</param>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="replicas"/> is neither 1 nor 4 to 64.</exception>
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
        // Two quorums share at least 2 * Quorum - n replicas. This is the smallest size for which they share f + 1. The
        // usual 2f + 1 would be too small whenever n is above 3f + 1.
        Quorum = (replicas + MaxFaulty + 2) / 2; // ceil((n + f + 1) / 2)
        WeakQuorum = MaxFaulty + 1;
    }

    /// <summary>The number of replicas, n.</summary>
    public int Replicas { get; }

    /// <summary>f = (n - 1) / 3: how many replicas may be faulty in any way.</summary>
    public int MaxFaulty { get; }

    /// <summary>How many votes a decision needs: ceil((n + f + 1) / 2), which is 2f + 1 if n = 3f + 1.</summary>
    public int Quorum { get; }

    /// <summary>f + 1: at least one of that many replicas is correct.</summary>
    public int WeakQuorum { get; }

    /// <summary>
    /// How many PREPAREs of distinct backups make a batch prepared. The primary's PRE-PREPARE is the vote that
    /// completes the quorum.
    /// </summary>
    internal int PreparesNeeded => Quorum - 1;

    /// <summary>Finds the primary of <paramref name="view"/>.</summary>
    /// <returns>The replica whose index is the view's number modulo <see cref="Replicas"/>.</returns>
    public ReplicaId PrimaryOf(View view) => new((int)(view.Number % Replicas));

    internal bool Contains(ReplicaId replica) => (uint)replica.Index < (uint)Replicas;

    internal ReplicaSet All => ReplicaSet.FirstN(Replicas);

    /// <inheritdoc/>
    public override string ToString() => $"n={Replicas} f={MaxFaulty} q={Quorum}";
}
