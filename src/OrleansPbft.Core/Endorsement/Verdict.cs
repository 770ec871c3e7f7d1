namespace OrleansPbft.Core;

/// <summary>
/// Says how many requests of a draft are accepted, and whether the next request fails. A draft is a batch that the
/// replicas have tried before ordering, and an endorsement has one replica's signed digests of the outcomes.
/// </summary>
/// <remarks>
/// <para>An outcome is accepted with f + 1 equal endorsements. One of the signers is correct, so a correct replica has
/// computed the outcome from the agreed state.</para>
/// <para>A request fails with 2f + 1 endorsements that agree on all earlier requests, and of which no f + 1 agree on
/// this request. The signers include f + 1 correct replicas that began the request in the same state. Had those all
/// finished it alike, f + 1 would agree. So Byzantine replicas cannot fail a deterministic request.</para>
/// <para>Any 2f + 1 endorsements either accept the first request or fail it, so silent replicas cannot stall a draft.
/// The model spec/spin/endorsement.pml checks these arguments.</para>
/// </remarks>
/// <param name="Accepted">How many requests are accepted.</param>
/// <param name="Proof">The endorsements that the batch must carry. All have the accepted outcomes.</param>
internal sealed record Verdict(int Accepted, bool FailsNext, Endorsement[] Proof)
{
    /// <summary>The digest that the accepted outcomes must have.</summary>
    public Digest Chain => Proof[0].After(Accepted)!.Value;

    /// <summary>Returns the verdict on a draft, or null while more endorsements are needed.</summary>
    /// <param name="endorsements">
    /// The endorsements of one draft, from distinct replicas. The proof prefers those that come first.
    /// </param>
    /// <param name="requests">How many requests of the draft are tried; at least one.</param>
    public static Verdict? Decide(ClusterSize cluster, IEnumerable<Endorsement> endorsements, int requests)
    {
        // Correct replicas have one state, so an endorsement with another base is a lie.
        if (FindAgreeing(cluster, endorsements, 0) is not { } candidates)
            return null;
        if (FindAgreeing(cluster, candidates, requests) is { } complete)
            return new(requests, FailsNext: false, complete[..cluster.WeakQuorum]);
        if (candidates.Length < NeededToFail(cluster))
            return null;

        for (var accepted = requests - 1; ; accepted--)
        {
            if (FindAgreeing(cluster, candidates, accepted) is not { } agreeing)
                continue;
            var failsNext = ProvesFailure(cluster, agreeing, accepted);
            Invariant.Require(accepted > 0 || failsNext, "2f + 1 endorsements settle the first request");
            return new(accepted, failsNext, agreeing[..(failsNext ? NeededToFail(cluster) : cluster.WeakQuorum)]);
        }
    }

    /// <summary>
    /// Returns true if endorsements that agree on the first <paramref name="accepted"/> requests fail the next request.
    /// </summary>
    /// <remarks>
    /// A replica may skip a request because earlier requests took too many steps, and correct replicas may count steps
    /// differently. That says nothing about the skipped request, which is therefore deferred to the head of a draft.
    /// </remarks>
    public static bool ProvesFailure(ClusterSize cluster, IReadOnlyCollection<Endorsement> agreeing, int accepted) =>
        agreeing.Count >= NeededToFail(cluster)
        && FindAgreeing(cluster, agreeing, accepted + 1) is null
        && (accepted == 0 || !agreeing.Any(endorsement => endorsement.HasSkipped(accepted)));

    /// <summary>2f + 1, which includes f + 1 correct replicas. Unlike quorums, such sets need not intersect.</summary>
    public static int NeededToFail(ClusterSize cluster) => (2 * cluster.MaxFaulty) + 1;

    /// <summary>
    /// Finds f + 1 or more endorsements that have the same digest after the given number of requests.
    /// </summary>
    private static Endorsement[]? FindAgreeing(
        ClusterSize cluster,
        IEnumerable<Endorsement> endorsements,
        int requests
    ) =>
        endorsements
            .GroupBy(endorsement => endorsement.After(requests))
            .FirstOrDefault(group => group.Key is not null && group.Count() >= cluster.WeakQuorum)
            ?.ToArray();
}
