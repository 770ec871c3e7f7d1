namespace OrleansPbft.Client;

/// <summary>The HTTP paths at which a silo accepts commands from its operator, such as a request for a backup file.</summary>
internal static class MemberPaths
{
    public const string VotingKey = "/v1/members/voting-key";

    public const string Clients = "/v1/clients";

    public const string Backup = "/v1/backup";

    /// <summary>The response header that says how many batches a downloaded backup file is behind the cluster, or "unknown".</summary>
    public const string MissingHeader = "Pbft-Missing-Batches";
}
