namespace OrleansPbft.Client;

/// <summary>The JSON of <c>GET /v1/members</c>. It lists the members, the open proposals and the past epochs.</summary>
/// <param name="Quorum">How many members must approve a proposal, each with the key of its administrator.</param>
/// <param name="Members">The members, sorted by replica id.</param>
/// <param name="Settings">
/// The other settings: the protocol options, the permanently allowed clients, the clients that assign roles, and the
/// build that the replicas run.
/// </param>
/// <param name="Proposals">The open proposals.</param>
/// <param name="History">The changes that began each of the last 100 epochs, the newest first.</param>
internal sealed record MembersDocument(
    string ClusterId,
    long Epoch,
    int Quorum,
    MemberDocument[] Members,
    Dictionary<string, string> Settings,
    ProposalDocument[] Proposals,
    EpochDocument[] History
)
{
    public const string Path = "/v1/members";

    private const int MaxEpochs = 100;

    /// <summary>The name of the member whose silo answers; null if a client made the document.</summary>
    public string? Self { get; init; }

    /// <summary>Why the answering silo runs no replica, and what to do about it. Null if the silo runs a replica.</summary>
    public string? Inactive { get; init; }

    public static MembersDocument Of(
        ClusterConfiguration current,
        IEnumerable<ConfigurationProposal> proposals,
        ClusterFile? history
    ) =>
        new(
            current.Membership.ClusterId.ToString(),
            current.Epoch,
            current.Membership.Cluster.Quorum,
            [
                .. current.Members.Select(
                    static (member, id) =>
                        new MemberDocument(
                            id,
                            member.Name,
                            $"{member.Address}",
                            member.AdminKey.Fingerprint,
                            member.IdentityKey.Fingerprint,
                            member.VotingKey.Fingerprint
                        )
                ),
            ],
            current
                .Settings.Where(static setting =>
                    !setting.Key.StartsWith("member", StringComparison.Ordinal)
                    && setting.Key is not (Setting.Epoch or Setting.Previous or Setting.Cluster)
                )
                .ToDictionary(
                    static setting => setting.Key,
                    static setting => PublicKey.TryParse(setting.Value, out var key) ? key.Fingerprint : setting.Value
                ),
            [.. proposals.Select(proposal => ProposalDocument.Of(current, proposal))],
            history is null ? [] : HistoryOf(history)
        );

    private static EpochDocument[] HistoryOf(ClusterFile file) =>
        [
            .. file
                .Certificates.Index()
                .TakeLast(MaxEpochs)
                .Reverse()
                .Select(certificate => new EpochDocument(
                    certificate.Index + 1,
                    certificate.Item.State.Sequence,
                    certificate.Item.State.Read().Header.Timestamp.ToDateTimeOffset(),
                    [.. certificate.Item.Changes.Describe(file.Configurations[certificate.Index].Settings)],
                    [.. certificate.Item.State.Signatures.Keys]
                )),
        ];
}

/// <summary>A member. Its keys are given by their fingerprints.</summary>
internal sealed record MemberDocument(
    int Replica,
    string Name,
    string Address,
    string AdminKey,
    string IdentityKey,
    string VotingKey
);

/// <summary>An open proposal.</summary>
/// <param name="Id">The proposer's name and a counter, such as "alice-3".</param>
/// <param name="Changes">A line for each setting that the proposal changes.</param>
/// <param name="Approvals">The members that have approved the proposal.</param>
/// <param name="Ready">The members whose silos are ready to run the proposed configuration.</param>
/// <param name="Needs">What the proposal still needs to take effect, such as "1 more approval".</param>
internal sealed record ProposalDocument(string Id, string[] Changes, string[] Approvals, string[] Ready, string? Needs)
{
    public static ProposalDocument Of(ClusterConfiguration current, ConfigurationProposal proposal) =>
        new(
            proposal.Id,
            [.. proposal.Changes.Describe(current.Settings)],
            proposal.Approvals,
            proposal.Ready,
            proposal.FindObstacle(current)
        );
}

/// <summary>The beginning of an epoch.</summary>
/// <param name="Sequence">The sequence number of the checkpoint at which the epoch starts.</param>
/// <param name="Time">The agreed time at that checkpoint.</param>
/// <param name="Changes">A line for each setting that changed.</param>
/// <param name="Signers">The members of the previous epoch that signed that checkpoint.</param>
internal sealed record EpochDocument(
    long Epoch,
    long Sequence,
    DateTimeOffset Time,
    string[] Changes,
    string[] Signers
);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(MembersDocument))]
internal sealed partial class MembersJson : JsonSerializerContext;
