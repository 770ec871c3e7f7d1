namespace OrleansPbft.Services;

/// <summary>An organisation that runs one replica of a cluster.</summary>
/// <param name="Address">Where the member's silo listens for peers and clients.</param>
/// <param name="AdminKey">
/// The administrator's key, which signs the founding document, approves configuration proposals, and replaces the
/// voting key.
/// </param>
/// <param name="IdentityKey">
/// Authenticates the member's silo in TLS, and signs the silo's statement that it is ready for a proposed
/// configuration.
/// </param>
/// <param name="VotingKey">
/// Signs the replica's protocol messages. The private key is stored only with the replica's journal. So a replica that
/// loses the journal also loses the key, and cannot contradict votes that it has forgotten.
/// </param>
internal sealed record Member(
    string Name,
    ReplicaAddress Address,
    PublicKey AdminKey,
    PublicKey IdentityKey,
    PublicKey VotingKey
)
{
    public PublicKey[] Keys => [AdminKey, IdentityKey, VotingKey];

    public IEnumerable<KeyValuePair<string, string>> Settings =>
        [
            new(Setting.AddressOf(Name), Address.ToString()),
            new(Setting.AdminKeyOf(Name), AdminKey.ToString()),
            new(Setting.IdentityKeyOf(Name), IdentityKey.ToString()),
            new(Setting.VotingKeyOf(Name), VotingKey.ToString()),
        ];
}

/// <summary>The names of the settings in a <see cref="ClusterConfiguration"/> (docs/reference/cluster-file.md).</summary>
internal static class Setting
{
    public const string Epoch = "epoch";
    public const string Previous = "previous";
    public const string Cluster = "cluster";
    public const string Members = "members";
    public const string Service = "service";
    public const string RoleAuthority = "roleAuthority";
    public const string RemovedInheritedKeys = "removedInheritedKeys";
    public const string RecoveredFrom = "recovered:from";
    public const string RecoveredSequence = "recovered:sequence";
    public const string RecoveredState = "recovered:state";

    /// <summary>The value of <see cref="RecoveredFrom"/> for a cluster whose first state was imported from exported data.</summary>
    public const string Imported = "import";

    // These are prefixes. The name of an option, a client, a domain, a part of the program or a removal follows.
    public const string Option = "option:";
    public const string Client = "client:";
    public const string Domain = "domain:";
    public const string Program = "program:";
    public const string Removal = "removal:";

    public const string FormatVersion = Option + nameof(ProtocolOptions.FormatVersion);

    public static bool IsRemoval(string name) => name.StartsWith(Removal, StringComparison.Ordinal);

    public static string AddressOf(string member) => $"member:{member}:address";

    public static string AdminKeyOf(string member) => $"member:{member}:adminKey";

    public static string IdentityKeyOf(string member) => $"member:{member}:identityKey";

    public static string VotingKeyOf(string member) => $"member:{member}:votingKey";
}
