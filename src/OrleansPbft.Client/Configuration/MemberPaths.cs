namespace OrleansPbft.Client;

/// <summary>Where the operator asks a member's own silo to act.</summary>
internal static class MemberPaths
{
    public const string VotingKey = "/v1/members/voting-key";

    public const string Backup = "/v1/backup";

    /// <summary>The header of a backup that says how many of the cluster's batches it lacks, or "unknown".</summary>
    public const string MissingHeader = "Pbft-Missing-Batches";
}
