using System.Text.Json.Serialization;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>
/// The JSON of <c>GET /v1/members</c>: the members, the open proposals and the past epochs, for people.
/// </summary>
/// <param name="Quorum">How many administrators must approve a proposal.</param>
/// <param name="Members">In the order of their replicas' ids.</param>
/// <param name="Settings">The options, the clients, the role authority and the program.</param>
/// <param name="Proposals">The open proposals.</param>
/// <param name="History">What began each of the last epochs, the newest first.</param>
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

    /// <summary>Why that silo runs no replica, and what to do; null if it runs one.</summary>
    public string? Inactive { get; init; }

    public static MembersDocument Of(
        ClusterConfiguration current,
        IEnumerable<Proposal> proposals,
        ClusterFile? history
    ) =>
        new(
            current.Membership.ClusterId.ToString(),
            current.Epoch,
            current.Membership.Cluster.Quorum,
            [
                .. current.Members.Select(
                    static (one, id) =>
                        new MemberDocument(
                            id,
                            one.Name,
                            $"{one.Address}",
                            one.AdminKey.Fingerprint,
                            one.IdentityKey.Fingerprint,
                            one.VotingKey.Fingerprint
                        )
                ),
            ],
            current
                .Settings.Where(static one =>
                    !one.Key.StartsWith("member", StringComparison.Ordinal)
                    && one.Key is not (Setting.Epoch or Setting.Previous or Setting.Cluster)
                )
                .ToDictionary(
                    static one => one.Key,
                    static one => PublicKey.TryParse(one.Value, out var key) ? key.Fingerprint : one.Value
                ),
            [.. proposals.Select(one => ProposalDocument.Of(current, one))],
            history is null ? [] : HistoryOf(history)
        );

    private static EpochDocument[] HistoryOf(ClusterFile file) =>
        [
            .. file
                .Certificates.Index()
                .TakeLast(MaxEpochs)
                .Reverse()
                .Select(one => new EpochDocument(
                    one.Index + 1,
                    one.Item.State.Sequence,
                    one.Item.State.Read().Header.Timestamp.ToDateTimeOffset(),
                    [.. one.Item.Changes.Describe(file.Configurations[one.Index].Settings)],
                    [.. one.Item.State.Signatures.Keys]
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
/// <param name="Id">Its id, such as "alice-3".</param>
/// <param name="Changes">A line for each setting that it changes.</param>
/// <param name="Approvals">The members that have approved it.</param>
/// <param name="Ready">The members whose silos are ready for it.</param>
/// <param name="Needs">What it waits for.</param>
internal sealed record ProposalDocument(string Id, string[] Changes, string[] Approvals, string[] Ready, string? Needs)
{
    public static ProposalDocument Of(ClusterConfiguration current, Proposal proposal) =>
        new(
            proposal.Id,
            [.. proposal.Changes.Describe(current.Settings)],
            proposal.Approvals,
            proposal.Ready,
            proposal.FindObstacle(current)
        );
}

/// <summary>The beginning of an epoch.</summary>
/// <param name="Sequence">The checkpoint at which it starts.</param>
/// <param name="Time">The agreed time there.</param>
/// <param name="Changes">A line for each setting that changed.</param>
/// <param name="Signers">The members of the epoch before whose signatures its certificate has.</param>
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
