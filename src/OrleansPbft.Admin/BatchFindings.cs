using static System.FormattableString;

namespace OrleansPbft.Admin;

/// <summary>The <see cref="Doctor"/>'s finding about batches that are too small for the members' distance.</summary>
/// <finding codes="batches-full">
/// Most batches are full, and their votes take at least 20 ms. The finding names the options to propose.
/// </finding>
internal static class BatchFindings
{
    private const double DistantSeconds = 0.02;

    /// <summary>Takes the replica with the fastest votes, so that one slow or lying replica does not decide.</summary>
    public static IEnumerable<Finding> Of(StatusDocument status)
    {
        if (
            status.Replicas.Min(static replica => replica.Health?.FullBatchVoteSeconds)
            is not (>= DistantSeconds and var seconds)
        )
            yield break;
        yield return new(
            "batches-full",
            null,
            Invariant(
                $"Most batches are full, and each round of votes takes at least {1000 * seconds:F0} ms. So the distance between the members, or a slow disk, limits the calls a second."
            ),
            $"Larger batches need more memory and disk (see 'pbft docs sizing members-that-are-far-apart'). If all members have those, run 'pbft --config MEMBER-FOLDER members propose --option MaxBatchBytes={ProtocolOptions.DistantBatchBytes} --option MaxBatchSize={ProtocolOptions.DistantBatchSize}', and let the others approve."
        );
    }
}
