using System.Buffers;
using System.Text;
using System.Text.Json;
using OrleansPbft.Core;

namespace OrleansPbft.Cryptography;

/// <summary>The cluster's configuration and the proposals to change it, as a replicated service (ADR 0049).</summary>
/// <remarks>
/// Its tree is empty when a cluster begins. Later it has a record for each member, each retired key, and the changes with
/// which the last epoch ended. Its header is then the digest of the configuration that those changes made.
/// </remarks>
/// <param name="current">The configuration of this replica's epoch.</param>
/// <param name="clients">The list of clients, which follows the configuration; null if all are served.</param>
internal sealed class ConfigurationService(ClusterConfiguration current, IClientList? clients)
    : IStateMachine,
        IConfigurationService
{
    /// <summary>How often a member may replace its voting key within <see cref="RenewalPeriod"/>. Each time is an epoch.</summary>
    public const int MaxRenewals = 3;

    public static readonly TimeSpan RenewalPeriod = TimeSpan.FromDays(1);

    public string Name => IConfigurationService.TreeName;

    public StateTree State { get; private set; } = new();

    public bool HasEnded => !State.Header.IsEmpty && new Digest(State.Header) != current.Digest;

    /// <summary>It is exempt, because it must be able to raise the quota.</summary>
    bool IStateMachine.ChecksQuota => true;

    public bool IsProgramAgreed => !current.Program.IsEmpty;

    public SequenceNumber CheckpointRequestedAt { get; private set; }

    /// <summary>The open proposals, in the order of their members.</summary>
    public IEnumerable<Proposal> Proposals => current.Members.Select(one => RecordOf(one.Name).Open).OfType<Proposal>();

    private static ReadOnlySpan<byte> LastChanges => "changes"u8;

    /// <summary>Makes the certificate of an epoch that has ended.</summary>
    /// <inheritdoc cref="CertifiedState.Of"/>
    public static EpochCertificate Certify(
        ClusterConfiguration configuration,
        CheckpointCertificate certificate,
        StateSnapshot final,
        KeyPair votingKey
    ) =>
        new(
            JsonSerializer.Deserialize(
                final.OpenTrees()[^1].Find(LastChanges)!.Value.AsSpan(),
                EpochJson.Default.ConfigurationChanges
            )!,
            CertifiedState.Of(configuration, certificate, final.Header, votingKey)
        );

    public MemberRecord RecordOf(string member) =>
        State.Find(KeyOf("member", member)) is { } entry
            ? MemberRecord.Decode(entry.Value.AsSpan())
            : new(member, 0, null, null, [], null);

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
        result.Write(
            RecordOf(
                    (
                        Read(operation) as ReadMember
                        ?? throw new OperationRejectedException("Only reading is a query.")
                    ).Member
                )
                .Encode()
        );

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        var (command, before) = (Read(operation), State.Fork());
        if (command is RequestCheckpoint)
            CheckpointRequestedAt = context.Sequence;
        try
        {
            ClusterConfiguration? next = null;
            var name = command is ReadMember ? command.Member : Execute(command, context.Timestamp, out next);
            result.Write(RecordOf(name).Encode());
            // Last, because it cannot be taken back.
            if (next is not null)
                clients?.SetPermanent(next.Clients.Select(static one => (one.Key.ClientId, one.Name)));
        }
        catch (Exception failure)
        {
            State = before;
            if (failure is InvalidDataException)
                throw new OperationRejectedException(failure.Message);
            throw;
        }
    }

    public bool Restore(StateTree state)
    {
        State = state;
        return true;
    }

    private static ConfigurationCommand Read(ReadOnlySpan<byte> operation)
    {
        try
        {
            var command = JsonSerializer.Deserialize(operation, EpochJson.Default.ConfigurationCommand);
            return command is not null && IClientList.IsName(command.Member) ? command : throw new JsonException();
        }
        catch (Exception wrong) when (wrong is JsonException or NotSupportedException)
        {
            // The exception's own message may differ between runtimes.
            throw new OperationRejectedException("This is no command for the configuration.");
        }
    }

    private static byte[] KeyOf(string kind, string name) => Encoding.UTF8.GetBytes($"{kind}/{name}");

    private static void Require(bool holds, string problem)
    {
        if (!holds)
            throw new OperationRejectedException(problem);
    }

    /// <returns>The member whose record is the result.</returns>
    private string Execute(ConfigurationCommand command, Instant now, out ClusterConfiguration? next)
    {
        Require(!HasEnded, $"Epoch {current.Epoch} has just ended. Try again.");
        var member = current.Find(command.Member)
            ?? throw new OperationRejectedException($"{command.Member} is no member in epoch {current.Epoch}.");
        Require(
            IsProgramAgreed || command is DeclareProgram or RenewVotingKey,
            "The replicas have yet to agree on their program. Start a quorum of silos."
        );
        next = command switch
        {
            Propose propose => Open(member, propose),
            Respond respond => Count(member, respond),
            RenewVotingKey renew => Renew(member, renew, now),
            _ => Declare(member, (DeclareProgram)command),
        };
        return command is Respond { Id: var id } ? Proposal.ProposerOf(id) : member.Name;
    }

    private ClusterConfiguration? Open(Member member, Propose propose)
    {
        var record = RecordOf(member.Name);
        Require(
            propose.Id == record.NextProposal,
            $"The proposal is a replay or out of turn: the next one of {member.Name} is {record.NextProposal}."
        );
        Require(
            propose.Epoch == current.Epoch,
            $"The proposal is stale: it was made for epoch {propose.Epoch}, and this is epoch {current.Epoch}. Make it again."
        );
        RequireSignature(
            SigningInput.Proposal(current, propose.Id, propose.Changes),
            member,
            isOfAdmin: true,
            propose.Signature
        );
        Require(record.Open is null, $"{member.Name} has an open proposal already. Withdraw {record.Open?.Id} first.");
        RequireNewKeys(ConfigurationRules.Check(current, propose.Changes), propose.Proofs);
        return Keep(
            record with
            {
                Proposals = record.Proposals + 1,
            },
            new(propose.Id, propose.Changes, [member.Name], [])
        );
    }

    private ClusterConfiguration? Count(Member member, Respond respond)
    {
        var record = RecordOf(Proposal.ProposerOf(respond.Id));
        if (record.Open is not { } proposal || proposal.Id != respond.Id)
            throw new OperationRejectedException(MemberRecord.WhyNotOpen(record, respond.Id));
        RequireSignature(
            SigningInput.Response(current.Membership.ClusterId, respond.Response, proposal.Id, proposal.Changes),
            member,
            isOfAdmin: respond.Response != ProposalResponse.Ready,
            respond.Signature
        );
        switch (respond.Response)
        {
            case ProposalResponse.Approve:
                Require(
                    !proposal.Approvals.Contains(member.Name),
                    $"{member.Name} has approved {proposal.Id} already."
                );
                return Keep(record, proposal with { Approvals = [.. proposal.Approvals, member.Name] });
            case ProposalResponse.Ready:
                return Keep(record, proposal with { Ready = [.. proposal.Ready.Union([member.Name])] });
            default:
                Require(member.Name == record.Name, $"Only {record.Name} can withdraw {proposal.Id}.");
                Close(record, "was withdrawn");
                return null;
        }
    }

    /// <summary>Stores a proposal, or lets it take effect if nothing is missing.</summary>
    private ClusterConfiguration? Keep(MemberRecord record, Proposal proposal)
    {
        Write(record with { Open = proposal, Outcome = null });
        if (proposal.FindObstacle(current) is not null)
            return null;

        // Each was approved for the configuration that goes now.
        foreach (
            var open in current.Members.Select(one => RecordOf(one.Name)).Where(static one => one.Open is not null)
        )
            Close(
                open,
                $"{(open.Name == record.Name ? "took effect in" : "became stale with")} epoch {current.Epoch + 1}"
            );
        return End(proposal.Changes, ConfigurationRules.Check(current, proposal.Changes));
    }

    /// <remarks>
    /// Open proposals stay open. Otherwise a faulty member could prevent its own removal, because people approve slowly.
    /// </remarks>
    private ClusterConfiguration Renew(Member member, RenewVotingKey renew, Instant now)
    {
        Require(PublicKey.TryParse(renew.Key, out var key), "The key is malformed.");
        Require(key != member.VotingKey, $"{member.Name} has this voting key already.");
        RequireSignature(
            SigningInput.Renewal(current.Membership.ClusterId, member.VotingKey, key),
            member,
            isOfAdmin: false,
            renew.Signature
        );
        var record = RecordOf(member.Name);
        if (
            record.Renewals is [var oldest, ..]
            && record.Renewals.Length == MaxRenewals
            && new Instant(oldest).Plus(RenewalPeriod) is var free
            && now < free
        )
        {
            throw new OperationRejectedException(
                $"{member.Name} has replaced its voting key {MaxRenewals} times within a day, and can do so again at {free.ToDateTimeOffset():u}."
            );
        }

        // Otherwise it could make that proposal unworkable, with a key that it has put there itself.
        Require(
            !Proposals.Any(one => one.Changes.Values.ContainsValue(key.ToString())),
            "An open proposal has this key."
        );
        var changes = ConfigurationChanges.Of([new(Setting.VotingKeyOf(member.Name), key.ToString())]);
        var next = current.Next(changes);
        RequireNewKeys(next, new() { [key.Fingerprint] = renew.Proof });
        Write(record with { Renewals = [.. record.Renewals.TakeLast(MaxRenewals - 1), now.Microseconds] });
        return End(changes, next);
    }

    private ClusterConfiguration? Declare(Member member, DeclareProgram declare)
    {
        Require(!IsProgramAgreed, "The program is agreed already. 'pbft upgrade' changes it.");
        RequireSignature(
            SigningInput.Program(current.Membership.ClusterId, declare.Program),
            member,
            isOfAdmin: false,
            declare.Signature
        );
        Require(
            declare.Program.Values.Keys.All(static name => name.StartsWith(Setting.Program, StringComparison.Ordinal)),
            "This is no program."
        );
        var (next, digest) = (ConfigurationRules.Check(current, declare.Program), declare.Program.Digest.ToHex());
        Write(RecordOf(member.Name) with { Program = digest });
        return current.Members.Count(one => RecordOf(one.Name).Program == digest) >= current.Membership.Cluster.Quorum
            ? End(declare.Program, next)
            : null;
    }

    private ClusterConfiguration End(ConfigurationChanges changes, ClusterConfiguration next)
    {
        foreach (var retired in KeysOf(current).Except(KeysOf(next)))
            State.Set(KeyOf("retired", retired.Fingerprint), []);
        State.Set(LastChanges, JsonSerializer.SerializeToUtf8Bytes(changes, EpochJson.Default.ConfigurationChanges));
        Span<byte> header = stackalloc byte[Digest.Bytes];
        next.Digest.CopyTo(header);
        State.SetHeader(header);
        return next;

        static IEnumerable<PublicKey> KeysOf(ClusterConfiguration one) =>
            one.Members.SelectMany(static member => member.Keys);
    }

    /// <summary>Requires that each key which gets a new use is held by its member, and never had one.</summary>
    private void RequireNewKeys(ClusterConfiguration next, Dictionary<string, byte[]> proofs)
    {
        foreach (var member in next.Members)
        {
            foreach (var key in member.Keys.Where((key, i) => current.Find(member.Name)?.Keys[i] != key))
            {
                Require(
                    State.Find(KeyOf("retired", key.Fingerprint)) is null
                        && !current.Members.Any(one => one.Keys.Contains(key)),
                    $"The key {key.Fingerprint} was used before. Make a new one."
                );
                Require(
                    SigningInput.Possession(member.Name).IsSignedBy(key, proofs.GetValueOrDefault(key.Fingerprint)),
                    $"Nothing proves that {member.Name} holds the key {key.Fingerprint}."
                );
            }
        }
    }

    private void RequireSignature(SigningInput statement, Member member, bool isOfAdmin, byte[] signature) =>
        Require(
            statement.IsSignedBy(isOfAdmin ? member.AdminKey : member.IdentityKey, signature),
            $"This is not signed with the {(isOfAdmin ? "administrator's" : "identity")} key that {member.Name} has in epoch {current.Epoch}."
        );

    private void Close(MemberRecord record, string outcome) => Write(record with { Open = null, Outcome = outcome });

    private void Write(MemberRecord record) => State.Set(KeyOf("member", record.Name), record.Encode());
}
