namespace OrleansPbft.Services;

/// <summary>
/// A command to the <see cref="ConfigurationService"/>. A command that changes anything carries a member's signature,
/// so any client may submit it. The result is the member's <see cref="MemberRecord"/>, or the proposer's record for a
/// <see cref="Respond"/>.
/// </summary>
[JsonDerivedType(typeof(ReadMember), "read")]
[JsonDerivedType(typeof(RequestCheckpoint), "checkpoint")]
[JsonDerivedType(typeof(Propose), "propose")]
[JsonDerivedType(typeof(Respond), "respond")]
[JsonDerivedType(typeof(RenewVotingKey), "renew")]
[JsonDerivedType(typeof(DeclareProgram), "declare")]
internal closed record ConfigurationCommand(string Member)
{
    public byte[] Encode() => JsonSerializer.SerializeToUtf8Bytes(this, EpochJson.Default.ConfigurationCommand);
}

/// <summary>Reads a member's record. This is a query.</summary>
internal record ReadMember(string Member) : ConfigurationCommand(Member);

/// <summary>
/// Reads a member's record and, if the command is sent as an ordered request, also makes the primary propose empty
/// batches up to the next checkpoint.
/// </summary>
internal sealed record RequestCheckpoint(string Member) : ReadMember(Member);

/// <summary>Opens a <see cref="ConfigurationProposal"/>, which also counts as the proposer's approval.</summary>
/// <param name="Id">The proposer's <see cref="MemberRecord.NextProposal"/>.</param>
/// <param name="Epoch">The epoch that the changes are meant for.</param>
/// <param name="Proofs">
/// For each new key of a member, the key's signature of <see cref="SigningInput.Possession"/>, which proves that
/// its member holds the private key. The dictionary's keys are the fingerprints.
/// </param>
/// <param name="Signature">The signature of <see cref="SigningInput.Proposal"/> by the proposing member's administrator.</param>
/// <param name="ClientProofs">The proof of each <see cref="ClientClaim"/> that the changes add.</param>
internal sealed record Propose(
    string Member,
    string Id,
    long Epoch,
    ConfigurationChanges Changes,
    Dictionary<string, byte[]> Proofs,
    byte[] Signature,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string[]? ClientProofs = null
) : ConfigurationCommand(Member)
{
    public static Propose Of(
        ClusterConfiguration current,
        MemberRecord proposer,
        ConfigurationChanges changes,
        Dictionary<string, byte[]> proofs,
        ISigner admin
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

/// <summary>A member's answer to a configuration proposal.</summary>
internal enum ProposalResponse
{
    /// <summary>The member's administrator approves the proposal.</summary>
    Approve,

    /// <summary>The proposer's administrator withdraws the proposal.</summary>
    Withdraw,

    /// <summary>
    /// The member's silo is running, and has checked that it could run with the proposed configuration. The silo signs
    /// this response with the identity key that the member has in the proposed epoch.
    /// </summary>
    Ready,
}

/// <summary>Answers an open configuration proposal, with a signature of its <see cref="Statement"/>.</summary>
internal sealed record Respond(string Member, string Id, ProposalResponse Response, byte[] Signature)
    : ConfigurationCommand(Member)
{
    public static Respond Of(
        ClusterConfiguration current,
        string member,
        ConfigurationProposal proposal,
        ProposalResponse response,
        ISigner key
    ) => new(member, proposal.Id, response, Statement(current, proposal, response).Sign(key));

    public static SigningInput Statement(
        ClusterConfiguration current,
        ConfigurationProposal proposal,
        ProposalResponse response
    ) =>
        response == ProposalResponse.Ready
            ? SigningInput.Ready(current, proposal)
            : SigningInput.Response(current.Membership.ClusterId, response, proposal.Id, proposal.Changes);
}

/// <summary>A member's new public key, with a proof that the member holds the private key.</summary>
/// <param name="Key">The public key, in 128 hexadecimal digits.</param>
/// <param name="Proof">The new key's signature of <see cref="SigningInput.Possession"/>.</param>
internal sealed record ProvenKey(string Key, byte[] Proof)
{
    public static ProvenKey Of(string member, KeyPair key) => new($"{key}", SigningInput.Possession(member).Sign(key));
}

/// <summary>Replaces a member's voting key. The member's administrator signs the command, and no other member must approve.</summary>
/// <param name="Epoch">The only epoch in which the command is valid.</param>
/// <param name="Time">The agreed time, in microseconds, at which the command's <see cref="Lifetime"/> starts.</param>
/// <param name="Signature">The administrator's signature of <see cref="SigningInput.Renewal"/>.</param>
internal sealed record RenewVotingKey(string Member, long Epoch, long Time, ProvenKey Next, byte[] Signature)
    : ConfigurationCommand(Member)
{
    /// <summary>
    /// How often a member may replace its voting key within a day. Each replacement forces a new epoch on the cluster.
    /// </summary>
    public const int MaxPerDay = 3;

    /// <summary>
    /// How long the command stays valid, judged by the timestamp of its batch. A batch that was prepared in time may
    /// still commit later.
    /// </summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(2);

    public static RenewVotingKey Of(
        ClusterConfiguration current,
        string member,
        ProvenKey next,
        Instant now,
        ISigner admin
    ) =>
        new(
            member,
            current.Epoch,
            now.Microseconds,
            next,
            SigningInput.Renewal(current, next.Key, now.Microseconds).Sign(admin)
        );
}

/// <summary>
/// Declares which program a silo of a new cluster runs. The first program that a quorum declares becomes the agreed
/// program.
/// </summary>
internal sealed record DeclareProgram(string Member, ConfigurationChanges Program, byte[] Signature)
    : ConfigurationCommand(Member)
{
    public static DeclareProgram Of(
        ClusterConfiguration current,
        MemberRecord member,
        ConfigurationChanges program,
        KeyPair identity
    ) =>
        new(
            member.Name,
            program,
            SigningInput.Program(current.Membership.ClusterId, program, member.Declarations).Sign(identity)
        );
}

/// <summary>The record that the configuration service keeps for each member.</summary>
/// <param name="Proposals">How many proposals the member has made.</param>
/// <param name="Open">The member's open proposal, or null.</param>
/// <param name="Outcome">
/// How the member's last proposal ended: a <see cref="BuiltInError"/>'s code and any epoch, such as "proposal-stale 3".
/// </param>
/// <param name="Renewals">
/// When the member last replaced its voting key, in microseconds of agreed time, the oldest first.
/// </param>
/// <param name="Program">The digest of the program that the member's silo has declared.</param>
/// <param name="Declarations">How many times the member's silo has declared a program.</param>
internal sealed record MemberRecord(
    string Name,
    long Proposals,
    ConfigurationProposal? Open,
    string? Outcome,
    long[] Renewals,
    string? Program,
    long Declarations
)
{
    /// <summary>
    /// The agreed time when the command was executed, in microseconds since 1970. Null in a stored record, and in the
    /// answer to a read that was not ordered.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? Time { get; init; }

    /// <summary>The id that the member's next proposal must have, such as "alice-3".</summary>
    [JsonIgnore]
    public string NextProposal => $"{Name}-{Proposals + 1}";

    /// <summary>The <see cref="Outcome"/> for people, such as "took effect in epoch 3". It is never stored.</summary>
    [JsonIgnore]
    public string? OutcomeText =>
        Outcome?.Split(' ') switch
        {
            ["proposal-withdrawn"] => "was withdrawn",
            ["proposal-took-effect", var epoch] => $"took effect in epoch {epoch}",
            ["proposal-stale", var epoch] => $"became stale with epoch {epoch}",
            _ => Outcome,
        };

    /// <summary>Says what became of a proposal that is not open, as far as its proposer's record knows.</summary>
    public static BuiltInError WhyNotOpen(MemberRecord? record, string id) =>
        record?.Outcome?.Split(' ') is { } outcome && id == $"{record.Name}-{record.Proposals}"
            ? new(outcome[0], [id, .. outcome.Skip(1)])
            : new("proposal-unknown");

    /// <exception cref="JsonException">The bytes are not a valid record.</exception>
    public static MemberRecord Decode(ReadOnlySpan<byte> json) =>
        JsonSerializer.Deserialize(json, EpochJson.Default.MemberRecord)!;

    public byte[] Encode() => JsonSerializer.SerializeToUtf8Bytes(this, EpochJson.Default.MemberRecord);

    /// <summary>Says why the member cannot replace its voting key now; null if it can.</summary>
    public BuiltInError? FindRenewalObstacle(Instant now)
    {
        if (Renewals.Length < RenewVotingKey.MaxPerDay)
            return null;
        var free = new Instant(Renewals[0]).Plus(TimeSpan.FromDays(1));
        return now < free
            ? new("too-many-renewals", Name, RenewVotingKey.MaxPerDay, $"{free.ToDateTimeOffset():u}")
            : null;
    }
}

/// <summary>
/// An open proposal to change the configuration. First a quorum of administrators must approve it. Then enough silos
/// must answer <see cref="ProposalResponse.Ready"/> within one round, a period of <see cref="RoundLength"/>.
/// </summary>
/// <param name="Id">The proposer's name and a counter, such as "alice-3".</param>
/// <param name="Approvals">The members whose administrators have approved the proposal.</param>
/// <param name="Ready">The members whose silos have answered Ready in the current round.</param>
/// <param name="Round">
/// The agreed time, in microseconds, at which the current round of Ready answers began. Null until a quorum has
/// approved.
/// </param>
internal sealed record ConfigurationProposal(
    string Id,
    ConfigurationChanges Changes,
    string[] Approvals,
    string[] Ready,
    long? Round
)
{
    /// <summary>How long silos have to answer Ready. A later answer begins a new round for all of them.</summary>
    public static readonly TimeSpan RoundLength = TimeSpan.FromSeconds(30);

    public static string ProposerOf(string id) => id[..Math.Max(0, id.LastIndexOf('-'))];

    /// <summary>If a quorum has approved, begins a new round. Earlier Ready answers no longer count.</summary>
    public ConfigurationProposal BeginRound(ClusterConfiguration current, Instant now) =>
        Approvals.Length < current.Membership.Cluster.Quorum
            ? this
            : this with
            {
                Ready = [],
                Round = now.Microseconds,
            };

    /// <summary>Says what the proposal still needs, such as "1 more approval". Returns null if the proposal can take effect.</summary>
    public string? FindObstacle(ClusterConfiguration current)
    {
        var approvals = current.Membership.Cluster.Quorum - Approvals.Length;
        if (approvals > 0)
            return More(approvals, "approval");
        var next = current.Next(Changes);
        if (ConfigurationRules.RequiredApprovers(current, next).Except(Approvals).FirstOrDefault() is { } owner)
            return $"the approval of {owner}, whose domain gets a new key";
        var staying = ConfigurationRules.Staying(current, next);
        string[] waiting = [.. staying.Except(Ready)];
        // A quorum of ready silos is not always enough. A silo that lacks the new code or its new identity key would
        // drop out as soon as the epoch begins, so every affected silo must be ready.
        var required = Array.FindAll(waiting, name =>
            Changes.Touches(Setting.Program)
            || Changes.Touches(Setting.FormatVersion)
            || Changes.Values.ContainsKey(Setting.IdentityKeyOf(name))
        );
        var forQuorum = next.Membership.Cluster.Quorum - (staying.Length - waiting.Length);
        var (silos, of) = forQuorum > required.Length ? (forQuorum, waiting) : (required.Length, required);
        return silos > 0 ? $"{More(silos, "ready silo")}, of {string.Join(", ", of)}" : null;

        static string More(int count, string noun) => $"{count} more {noun}{(count == 1 ? "" : "s")}";
    }
}
