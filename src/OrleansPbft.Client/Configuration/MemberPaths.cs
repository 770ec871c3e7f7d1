namespace OrleansPbft.Client;

/// <summary>The HTTP paths at which a member's silo takes commands from its operator.</summary>
internal static class MemberPaths
{
    public const string VotingKey = "/v1/members/voting-key";

    public const string Backup = "/v1/backup";

    /// <summary>
    /// The response header that says how many batches a downloaded backup file is behind the cluster, or "unknown".
    /// </summary>
    public const string MissingHeader = "Pbft-Missing-Batches";
}
