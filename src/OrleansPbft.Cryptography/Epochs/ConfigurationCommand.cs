using System.Text.Json;
using System.Text.Json.Serialization;

namespace OrleansPbft.Cryptography;

/// <summary>
/// A command to the <see cref="ConfigurationService"/>. It carries its member's signature, so any client may send it. The
/// result is a <see cref="MemberRecord"/>: that of the proposer for a response, and else that of the member.
/// </summary>
/// <param name="Member">The member that speaks.</param>
[JsonDerivedType(typeof(ReadMember), "read")]
[JsonDerivedType(typeof(RequestCheckpoint), "checkpoint")]
[JsonDerivedType(typeof(Propose), "propose")]
[JsonDerivedType(typeof(Respond), "respond")]
[JsonDerivedType(typeof(RenewVotingKey), "renew")]
[JsonDerivedType(typeof(DeclareProgram), "declare")]
internal abstract record ConfigurationCommand(string Member)
{
    public byte[] Encode() => JsonSerializer.SerializeToUtf8Bytes(this, EpochJson.Default.ConfigurationCommand);
}

/// <summary>Reads a member's record. This is a query.</summary>
internal record ReadMember(string Member) : ConfigurationCommand(Member);

/// <summary>If it is ordered, it also has the primary propose empty batches up to the next checkpoint.</summary>
internal sealed record RequestCheckpoint(string Member) : ReadMember(Member);

/// <summary>Opens a proposal, and approves it.</summary>
/// <param name="Member">The proposer.</param>
/// <param name="Id">Its <see cref="MemberRecord.NextProposal"/>.</param>
/// <param name="Epoch">The epoch that the changes are meant for.</param>
/// <param name="Changes">What changes.</param>
/// <param name="Proofs">Each new key's <see cref="SigningInput.Possession"/>, by its fingerprint.</param>
/// <param name="Signature">The administrator's <see cref="SigningInput.Proposal"/>.</param>
internal sealed record Propose(
    string Member,
    string Id,
    long Epoch,
    ConfigurationChanges Changes,
    Dictionary<string, byte[]> Proofs,
    byte[] Signature
) : ConfigurationCommand(Member)
{
    public static Propose Of(
        ClusterConfiguration current,
        MemberRecord proposer,
        ConfigurationChanges changes,
        Dictionary<string, byte[]> proofs,
        KeyPair admin
    ) =>
        new(
            proposer.Name,
            proposer.NextProposal,
            current.Epoch,
            changes,
            proofs,
            SigningInput.Proposal(current, proposer.NextProposal, changes).Sign(admin)
        );
}

/// <summary>What a member says to a proposal.</summary>
internal enum ProposalResponse
{
    /// <summary>Its administrator approves it.</summary>
    Approve,

    /// <summary>The proposer's administrator takes it back.</summary>
    Withdraw,

    /// <summary>Its silo is running, and can run the proposed configuration. The identity key signs this.</summary>
    Ready,
}

/// <summary>Answers an open proposal, with a signed <see cref="SigningInput.Response"/>.</summary>
internal sealed record Respond(string Member, string Id, ProposalResponse Response, byte[] Signature)
    : ConfigurationCommand(Member)
{
    public static Respond Of(
        ClusterConfiguration current,
        string member,
        Proposal proposal,
        ProposalResponse response,
        KeyPair key
    ) =>
        new(
            member,
            proposal.Id,
            response,
            SigningInput.Response(current.Membership.ClusterId, response, proposal.Id, proposal.Changes).Sign(key)
        );
}

/// <summary>Replaces a member's voting key, which needs nobody's approval.</summary>
/// <param name="Member">The member.</param>
/// <param name="Key">The new key, in 128 hexadecimal digits.</param>
/// <param name="Proof">The new key's <see cref="SigningInput.Possession"/>.</param>
/// <param name="Signature">The identity key's <see cref="SigningInput.Renewal"/>.</param>
internal sealed record RenewVotingKey(string Member, string Key, byte[] Proof, byte[] Signature)
    : ConfigurationCommand(Member)
{
    public static RenewVotingKey Of(ClusterConfiguration current, Member member, KeyPair next, KeyPair identity) =>
        new(
            member.Name,
            next.ToString(),
            SigningInput.Possession(member.Name).Sign(next),
            SigningInput.Renewal(current.Membership.ClusterId, member.VotingKey, next.PublicKey).Sign(identity)
        );
}

/// <summary>Says which program a silo of a new cluster has. The first one that a quorum declares is the agreed one.</summary>
internal sealed record DeclareProgram(string Member, ConfigurationChanges Program, byte[] Signature)
    : ConfigurationCommand(Member)
{
    public static DeclareProgram Of(
        ClusterConfiguration current,
        string member,
        ConfigurationChanges program,
        KeyPair identity
    ) => new(member, program, SigningInput.Program(current.Membership.ClusterId, program).Sign(identity));
}

/// <summary>What the replicated state has about one member.</summary>
/// <param name="Name">The member.</param>
/// <param name="Proposals">How many proposals it has made.</param>
/// <param name="Open">Its last proposal, if that is open.</param>
/// <param name="Outcome">How its last proposal ended, such as "took effect in epoch 3".</param>
/// <param name="Renewals">When it last replaced its voting key, in microseconds of agreed time, the oldest first.</param>
/// <param name="Program">The digest of the program that it has declared.</param>
internal sealed record MemberRecord(
    string Name,
    long Proposals,
    Proposal? Open,
    string? Outcome,
    long[] Renewals,
    string? Program
)
{
    /// <summary>The id of its next proposal, such as "alice-3".</summary>
    [JsonIgnore]
    public string NextProposal => $"{Name}-{Proposals + 1}";

    /// <summary>Says what became of a proposal that is not open, as far as its proposer's record knows.</summary>
    public static string WhyNotOpen(MemberRecord? record, string id) =>
        record?.Outcome is { } outcome && id == $"{record.Name}-{record.Proposals}"
            ? $"The proposal {id} {outcome}."
            : "There is no open proposal with this id.";

    /// <exception cref="JsonException">The bytes are no record.</exception>
    public static MemberRecord Decode(ReadOnlySpan<byte> json) =>
        JsonSerializer.Deserialize(json, EpochJson.Default.MemberRecord)!;

    public byte[] Encode() => JsonSerializer.SerializeToUtf8Bytes(this, EpochJson.Default.MemberRecord);
}

/// <summary>An open proposal.</summary>
/// <param name="Id">Its proposer's name and a number.</param>
/// <param name="Changes">What it changes.</param>
/// <param name="Approvals">The members whose administrators have approved it.</param>
/// <param name="Ready">The members whose silos are ready for it.</param>
internal sealed record Proposal(string Id, ConfigurationChanges Changes, string[] Approvals, string[] Ready)
{
    /// <summary>The name of the member that made the proposal with this id.</summary>
    public static string ProposerOf(string id) => id[..Math.Max(0, id.LastIndexOf('-'))];

    /// <summary>Says what it still needs, such as "1 more approval"; null if it can take effect.</summary>
    public string? FindObstacle(ClusterConfiguration current)
    {
        var next = current.Next(Changes);
        var staying = ConfigurationRules.Staying(current, next);
        var approvals = current.Membership.Cluster.Quorum - Approvals.Length;
        // With new code, a replica that is not ready would drop out at once.
        var silos =
            (Changes.Touches(Setting.Program) ? staying.Length : next.Membership.Cluster.Quorum)
            - staying.Count(Ready.Contains);
        string[] needs =
        [
            .. approvals > 0 ? [$"{approvals} more approval{(approvals == 1 ? "" : "s")}"] : Array.Empty<string>(),
            .. silos > 0
                ? [$"{silos} more ready silo{(silos == 1 ? "" : "s")}, of {string.Join(", ", staying.Except(Ready))}"]
                : Array.Empty<string>(),
        ];
        return needs.Length == 0 ? null : string.Join(" and ", needs);
    }
}
