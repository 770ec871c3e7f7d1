namespace OrleansPbft.Core;

/// <summary>States how many calls of a draft are accepted, and whether the next call fails.</summary>
/// <remarks>
/// <para>An outcome is accepted with f + 1 equal endorsements. One of the signers is correct, so a correct replica has
/// computed the outcome from the agreed state.</para>
/// <para>A call fails with 2f + 1 endorsements that agree on all earlier calls, and of which no f + 1 agree on
/// this call. The signers include f + 1 correct replicas that began the call in the same state. Had those all
/// finished it alike, f + 1 would agree. So Byzantine replicas cannot fail a deterministic call.</para>
/// <para>Any 2f + 1 endorsements either accept the first call or fail it, so silent replicas cannot stall a draft.
/// The model spec/spin/endorsement.pml checks these arguments.</para>
/// </remarks>
/// <param name="Accepted">How many calls are accepted.</param>
/// <param name="Proof">The endorsements that the batch must carry. All have the accepted outcomes.</param>
internal sealed record Verdict(int Accepted, bool FailsNext, Endorsement[] Proof)
{
    /// <summary>The digest that the accepted outcomes must have.</summary>
    public Digest Chain => Proof[0].After(Accepted)!.Value;

    /// <summary>Returns the verdict on a draft, or null while more endorsements are needed.</summary>
    /// <param name="endorsements">
    /// The endorsements of one draft, from distinct replicas. The proof prefers those that come first.
    /// </param>
    /// <param name="calls">How many calls of the draft are tried; at least one.</param>
    public static Verdict? Decide(ClusterSize cluster, IEnumerable<Endorsement> endorsements, int calls)
    {
        // Correct replicas have one state, so an endorsement with another base is a lie.
        if (FindAgreeing(cluster, endorsements, 0) is not { } candidates)
            return null;
        if (FindAgreeing(cluster, candidates, calls) is { } complete)
            return new(calls, FailsNext: false, complete[..cluster.WeakQuorum]);
        if (candidates.Length < NeededToFail(cluster))
            return null;

        for (var accepted = calls - 1; ; accepted--)
        {
            if (FindAgreeing(cluster, candidates, accepted) is not { } agreeing)
                continue;
            var failsNext = ProvesFailure(cluster, agreeing, accepted);
            Invariant.Require(accepted > 0 || failsNext, "2f + 1 endorsements settle the first call");
            return new(accepted, failsNext, agreeing[..(failsNext ? NeededToFail(cluster) : cluster.WeakQuorum)]);
        }
    }

    /// <summary>Returns true if endorsements that agree on the first <paramref name="accepted"/> calls fail the next call.</summary>
    /// <remarks>
    /// A replica skips a call if earlier calls have used up its time or another limit, and correct replicas may differ
    /// in that. Such a skip says nothing about the call, so the call is deferred. A liar can claim a skip too. Therefore
    /// <see cref="DraftOrder"/> moves the call to the head of a draft, where no skip counts: a correct replica skips the
    /// first call only if the call is not admitted, and then all correct replicas do.
    /// </remarks>
    public static bool ProvesFailure(ClusterSize cluster, IReadOnlyCollection<Endorsement> agreeing, int accepted) =>
        agreeing.Count >= NeededToFail(cluster)
        && FindAgreeing(cluster, agreeing, accepted + 1) is null
        && (accepted == 0 || !agreeing.Any(endorsement => endorsement.HasSkipped(accepted)));

    /// <summary>
    /// Returns true if the failing call may be sound, and the missing endorsements could still make f + 1 accept it.
    /// </summary>
    /// <remarks>If all 2f + 1 signers of the proof have finished the call, correct replicas have differed on it.</remarks>
    /// <param name="endorsements">The endorsements from which this verdict was decided.</param>
    /// <param name="missing">How many further endorsements may come.</param>
    public bool IsFailureAvoidable(ClusterSize cluster, IEnumerable<Endorsement> endorsements, int missing)
    {
        if (!FailsNext || Proof.All(endorsement => endorsement.After(Accepted + 1) is not null))
            return false;
        var mostAgreeing = endorsements
            .GroupBy(endorsement => endorsement.After(Accepted + 1))
            .Max(static group => group.Key is null ? 0 : group.Count());
        return mostAgreeing + missing >= cluster.WeakQuorum;
    }

    /// <summary>2f + 1, which includes f + 1 correct replicas. Unlike quorums, such sets need not intersect.</summary>
    public static int NeededToFail(ClusterSize cluster) => (2 * cluster.MaxFaulty) + 1;

    /// <summary>Finds f + 1 or more endorsements that have the same digest after the given number of calls.</summary>
    private static Endorsement[]? FindAgreeing(ClusterSize cluster, IEnumerable<Endorsement> endorsements, int calls) =>
        endorsements
            .GroupBy(endorsement => endorsement.After(calls))
            .FirstOrDefault(group => group.Key is not null && group.Count() >= cluster.WeakQuorum)
            ?.ToArray();
}
