namespace OrleansPbft.Services;

/// <summary>The cluster's configuration and the proposals to change it, as a replicated service.</summary>
/// <remarks>
/// The service's table is empty in a new cluster. Later the table holds the members' records, the retired keys, and the
/// changes that ended the last epoch. The table's header is then the digest of the resulting configuration.
/// </remarks>
/// <param name="clients">
/// The access list, which is updated with the clients that each new configuration names. Null if the cluster is open to
/// all clients.
/// </param>
internal sealed class ConfigurationService(ClusterConfiguration current, IClientList? clients)
    : IStateMachine,
        IConfigurationService,
        ICountedService
{
    public string Name => IConfigurationService.TableName;

    public StateTable State { get; private set; } = new();

    public bool HasEnded => !State.Header.IsEmpty && new Digest(State.Header) != current.Digest;

    public QuotaMembers QuotaMembers => current.QuotaMembers;

    public bool WasLastPrivileged { get; private set; }

    public bool IsProgramAgreed => !current.Program.IsEmpty;

    public int Steps { get; private set; }

    public SequenceNumber CheckpointRequestedAt { get; private set; }

    /// <summary>The open proposals, in the order of their members.</summary>
    public IEnumerable<ConfigurationProposal> Proposals =>
        current.Members.Select(member => RecordOf(member.Name).Open).OfType<ConfigurationProposal>();

    private static ReadOnlySpan<byte> LastChanges => "changes"u8;

    /// <summary>Makes the certificate of an epoch that has ended.</summary>
    /// <inheritdoc cref="CertifiedState.Of(ClusterConfiguration, CheckpointCertificate, StateHeader, KeyPair)"/>
    public static EpochCertificate Certify(
        ClusterConfiguration configuration,
        CheckpointCertificate certificate,
        StateSnapshot final,
        KeyPair votingKey
    ) =>
        new(
            LastChangesOf(final.OpenTables()[^1]),
            CertifiedState.Of(configuration, certificate, final.Header, votingKey)
        );

    /// <summary>Reads the changes that ended the previous epoch. At least one epoch must have ended.</summary>
    public static ConfigurationChanges LastChangesOf(StateTable table) =>
        JsonSerializer.Deserialize(table.Get(LastChanges)!.Value.Value.Span, EpochJson.Default.ConfigurationChanges)!;

    public MemberRecord RecordOf(string member) =>
        State.Get(KeyOf("member", member)) is { } entry
            ? MemberRecord.Decode(entry.Value.Span)
            : new(member, 0, null, null, [], null, 0);

    public void BeginRequest() => Steps = 0;

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result)
    {
        if (Read(operation) is not ReadMember read)
            throw BuiltInError.Reject("configuration-command-not-read-only");
        result.Write(Load(read.Member).Encode());
    }

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        var (command, before) = (Read(operation), State.Save());
        // The ledger limits the space for unprivileged operations, which any client can send. Only reads are of that
        // kind here. Every other command needs a member's signature and succeeds only once, so it cannot flood the
        // ledger.
        WasLastPrivileged = command is not ReadMember;
        if (command is RequestCheckpoint)
            CheckpointRequestedAt = context.Sequence;
        try
        {
            var next = Execute(command, context.Timestamp);
            var name = command is Respond { Id: var id } ? ConfigurationProposal.ProposerOf(id) : command.Member;
            result.Write((Load(name) with { Time = context.Timestamp.Microseconds }).Encode());
            // The client list is updated last, because the rollback below restores only this service's own table.
            if (next is not null && clients is not null)
            {
                clients.SetPermanent(next.PermanentClients);
                foreach (var key in next.RemovedInheritedKeys)
                    clients.RemoveInherited(key);
            }
        }
        catch (Exception failure)
        {
            State.RollbackTo(before);
            if (failure is InvalidDataException)
                throw (BuiltInError.Of(failure) ?? new BuiltInError("configuration-invalid")).ToRejection();
            throw;
        }
    }

    public bool IsBackground(ReadOnlySpan<byte> operation) => true;

    public bool Restore(StateTable state)
    {
        State = state;
        return true;
    }

    private ConfigurationCommand Read(ReadOnlySpan<byte> operation)
    {
        if (Steps >= Work.OfCommandsInRequest)
            throw new NotExecutedException();
        Steps += Work.OfConfigurationCommandByte * operation.Length;
        try
        {
            var command = JsonSerializer.Deserialize(operation, EpochJson.Default.ConfigurationCommand);
            return command is not null && IClientList.IsName(command.Member) ? command : throw new JsonException();
        }
        catch (Exception wrong) when (wrong is JsonException or NotSupportedException)
        {
            // The exception's message may differ between .NET versions, and all replicas must return the same result.
            throw BuiltInError.Reject("configuration-command-malformed");
        }
    }

    private static byte[] KeyOf(string kind, string name) => Encoding.UTF8.GetBytes($"{kind}/{name}");

    private static void Require(bool holds, string code, params object?[] arguments)
    {
        if (!holds)
            throw BuiltInError.Reject(code, arguments);
    }

    /// <returns>The next epoch's configuration, if the command ends this epoch.</returns>
    private ClusterConfiguration? Execute(ConfigurationCommand command, Instant now) =>
        command switch
        {
            ReadMember => null,
            Propose propose => Open(RequireMember(command), propose, now),
            Respond respond => Count(RequireMember(command), respond, now),
            RenewVotingKey renew => Renew(RequireMember(command), renew, now),
            DeclareProgram declare => Declare(RequireMember(command), declare),
        };

    /// <summary>Finds the member that has sent a command, if the epoch allows that change.</summary>
    private Member RequireMember(ConfigurationCommand command)
    {
        Require(!HasEnded, "epoch-ended", current.Epoch);
        var member = current.Find(command.Member)
            ?? throw BuiltInError.Reject("member-unknown", command.Member, current.Epoch);
        Require(IsProgramAgreed || command is DeclareProgram or RenewVotingKey, "program-not-declared");
        return member;
    }

    private ClusterConfiguration? Open(Member member, Propose propose, Instant now)
    {
        var record = Load(member.Name);
        Require(propose.Id == record.NextProposal, "proposal-out-of-turn", member.Name, record.NextProposal);
        Require(propose.Epoch == current.Epoch, "proposal-of-other-epoch", propose.Epoch, current.Epoch);
        RequireAdmin(SigningInput.Proposal(current, propose.Id, propose.Changes), member, propose.Signature);
        Require(record.Open is null, "proposal-already-open", member.Name, record.Open?.Id);
        var next = Check(current, propose.Changes);
        RequireNewKeys(next, propose.Proofs);
        RequireNewClients(next, propose.ClientProofs);
        if (propose.Changes.Touches(Setting.RemovedInheritedKeys))
            RequireInherited(next.RemovedInheritedKeys);
        var proposal = new ConfigurationProposal(propose.Id, propose.Changes, [member.Name], Ready: [], Round: null);
        return Update(record with { Proposals = record.Proposals + 1 }, proposal.BeginRound(current, now));
    }

    private ClusterConfiguration? Count(Member member, Respond respond, Instant now)
    {
        var record = Load(ConfigurationProposal.ProposerOf(respond.Id));
        if (record.Open is not { } proposal || proposal.Id != respond.Id)
            throw MemberRecord.WhyNotOpen(record, respond.Id).ToRejection();
        if (respond.Response == ProposalResponse.Ready)
            return Update(record, CountReady(member, proposal, respond.Signature, now));
        RequireAdmin(Respond.Statement(current, proposal, respond.Response), member, respond.Signature);
        if (respond.Response == ProposalResponse.Approve)
        {
            Require(!proposal.Approvals.Contains(member.Name), "proposal-already-approved", member.Name, proposal.Id);
            var approved = proposal with { Approvals = [.. proposal.Approvals, member.Name] };
            return Update(record, approved.BeginRound(current, now));
        }

        Require(member.Name == record.Name, "not-proposer", record.Name, proposal.Id);
        Close(record, "proposal-withdrawn");
        return null;
    }

    /// <summary>
    /// Counts a silo's response that it is ready to run the proposed configuration. An old response does not show that
    /// the silo is still running, so all responses must arrive within one round of <see cref="ConfigurationProposal.RoundLength"/>.
    /// A later response starts a new round, in which the silos must respond again.
    /// </summary>
    private ConfigurationProposal CountReady(
        Member member,
        ConfigurationProposal proposal,
        byte[] signature,
        Instant now
    )
    {
        if (proposal.Round is not { } round)
            throw BuiltInError.Reject("proposal-not-approved", proposal.Id);
        Require(!proposal.Ready.Contains(member.Name), "silo-already-ready", member.Name);
        var identity = PublicKey.TryParse(
            proposal.Changes.Values.GetValueOrDefault(Setting.IdentityKeyOf(member.Name)),
            out var key
        )
            ? key
            : member.IdentityKey;
        Require(
            IsSigned(SigningInput.Ready(current, proposal), identity, signature),
            "readiness-not-signed",
            member.Name
        );
        return now > new Instant(round).Plus(ConfigurationProposal.RoundLength)
            ? proposal.BeginRound(current, now)
            : proposal with
            {
                Ready = [.. proposal.Ready, member.Name],
            };
    }

    /// <summary>
    /// Stores a proposal. If the proposal has enough approvals and ready silos, ends the epoch and returns the next
    /// configuration.
    /// </summary>
    private ClusterConfiguration? Update(MemberRecord record, ConfigurationProposal proposal)
    {
        Write(record with { Open = proposal, Outcome = null });
        ChargeConfiguration(proposal.Changes);
        if (proposal.FindObstacle(current) is not null)
            return null;

        // All open proposals are closed. Their approvals referred to the outgoing configuration, and the same changes
        // could have a different effect on the next configuration.
        foreach (var open in WithOpenProposals())
            Close(
                open,
                $"{(open.Name == record.Name ? "proposal-took-effect" : "proposal-stale")} {current.Epoch + 1}"
            );
        return End(proposal.Changes, Check(current, proposal.Changes));
    }

    /// <summary>Replaces a member's voting key, and ends the epoch. The proposals of other members cannot block a renewal.</summary>
    private ClusterConfiguration Renew(Member member, RenewVotingKey renew, Instant now)
    {
        Require(renew.Epoch == current.Epoch, "renewal-of-other-epoch", renew.Epoch, current.Epoch);
        Require(
            renew.Time <= now.Microseconds && renew.Time >= now.Plus(-RenewVotingKey.Lifetime).Microseconds,
            "renewal-expired"
        );
        RequireAdmin(SigningInput.Renewal(current, renew.Next.Key, renew.Time), member, renew.Signature);
        Require(PublicKey.TryParse(renew.Next.Key, out var key), "voting-key-malformed");
        Require(key != member.VotingKey, "voting-key-unchanged", member.Name);
        var record = Load(member.Name);
        if (record.FindRenewalObstacle(now) is { } obstacle)
            throw obstacle.ToRejection();

        var changes = ConfigurationChanges.Of([new(Setting.VotingKeyOf(member.Name), key.ToString())]);
        ChargeConfiguration(changes);
        var next = current.Next(changes);
        RequireNewKeys(next, new() { [key.Fingerprint] = renew.Next.Proof });
        Write(record with { Renewals = [.. record.Renewals.TakeLast(RenewVotingKey.MaxPerDay - 1), now.Microseconds] });
        foreach (var open in WithOpenProposals())
            CarryOver(open, next, now);
        return End(changes, next);
    }

    /// <summary>
    /// Keeps a proposal open across an epoch change that only renews a voting key. Approvals by people are slow, so a
    /// faulty member could otherwise prevent its own removal by renewing its key. A proposal becomes stale only if it
    /// conflicts with the renewal, for example by using the same key.
    /// </summary>
    private void CarryOver(MemberRecord record, ClusterConfiguration next, Instant now)
    {
        try
        {
            Check(next, record.Open!.Changes);
            Write(record with { Open = record.Open.BeginRound(next, now) });
        }
        catch (InvalidDataException)
        {
            Close(record, $"proposal-stale {next.Epoch}");
        }
    }

    private ClusterConfiguration? Declare(Member member, DeclareProgram declare)
    {
        Require(!IsProgramAgreed, "program-already-agreed");
        var record = Load(member.Name);
        Require(
            IsSigned(
                SigningInput.Program(current.Membership.ClusterId, declare.Program, record.Declarations),
                member.IdentityKey,
                declare.Signature
            ),
            "declaration-not-signed",
            member.Name
        );
        Require(
            declare.Program.Values.Keys.All(static name => name.StartsWith(Setting.Program, StringComparison.Ordinal)),
            "program-malformed"
        );
        var (next, digest) = (Check(current, declare.Program), declare.Program.Digest.ToHex());
        Write(record with { Program = digest, Declarations = record.Declarations + 1 });
        return current.Members.Count(other => Load(other.Name).Program == digest) >= current.Membership.Cluster.Quorum
            ? End(declare.Program, next)
            : null;
    }

    private ClusterConfiguration End(ConfigurationChanges changes, ClusterConfiguration next)
    {
        foreach (var retired in KeysOf(current).Except(KeysOf(next)))
            State.Set(KeyOf("retired", retired.Fingerprint), []);
        State.Set(LastChanges, JsonSerializer.SerializeToUtf8Bytes(changes, EpochJson.Default.ConfigurationChanges));
        // The header is part of the checkpoint's digest. So the quorum that signs the epoch's final checkpoint also
        // certifies the next configuration.
        Span<byte> header = stackalloc byte[Digest.Bytes];
        next.Digest.CopyTo(header);
        State.SetHeader(header);
        return next;

        static IEnumerable<PublicKey> KeysOf(ClusterConfiguration configuration) =>
            configuration.Members.SelectMany(static member => member.Keys);
    }

    /// <summary>
    /// Checks each key that the next configuration adds or reassigns. The key must never have been used in this
    /// cluster, and its member must prove possession of the private key.
    /// </summary>
    private void RequireNewKeys(ClusterConfiguration next, Dictionary<string, byte[]> proofs)
    {
        foreach (var member in next.Members)
        {
            foreach (var key in member.Keys.Where((key, i) => current.Find(member.Name)?.Keys[i] != key))
            {
                Require(
                    State.Get(KeyOf("retired", key.Fingerprint)) is null
                        && !current.Members.Any(other => other.Keys.Contains(key)),
                    "key-used-before",
                    key.Fingerprint
                );
                Require(
                    IsSigned(SigningInput.Possession(member.Name), key, proofs.GetValueOrDefault(key.Fingerprint)),
                    "member-key-not-proven",
                    member.Name,
                    key.Fingerprint
                );
            }
        }
    }

    private void RequireNewClients(ClusterConfiguration next, string[]? proofs)
    {
        var claims = ClientClaim.In(next).Except(ClientClaim.In(current)).ToArray();
        Require(
            Math.Max(claims.Length, proofs?.Length ?? 0) <= ClientClaim.MaxInProposal,
            "too-many-new-keys",
            ClientClaim.MaxInProposal
        );
        Steps += Work.OfMemberSignature * claims.Length;
        ClientClaim.RequireProofs(claims, proofs);
    }

    /// <summary>Keeps the members from believing that they revoke a key which in fact stays listed.</summary>
    private void RequireInherited(IEnumerable<ClientId> keys)
    {
        foreach (var key in keys)
            Require(clients?.IsInherited(key) == true, "key-not-inherited", key);
    }

    private void RequireAdmin(SigningInput statement, Member member, byte[] signature) =>
        Require(IsSigned(statement, member.AdminKey, signature), "command-not-signed", member.Name, current.Epoch);

    private bool IsSigned(SigningInput statement, PublicKey key, byte[]? signature)
    {
        Steps += Work.OfMemberSignature;
        return statement.IsSignedBy(key, signature);
    }

    private ClusterConfiguration Check(ClusterConfiguration before, ConfigurationChanges changes)
    {
        ChargeConfiguration(changes);
        return ConfigurationRules.Check(before, changes);
    }

    /// <summary>
    /// Adds the cost of building the next configuration to <see cref="Steps"/>. Building parses all settings, and
    /// validates each voting key and new key.
    /// </summary>
    private void ChargeConfiguration(ConfigurationChanges changes) =>
        Steps +=
            (Work.OfSettingByte * (current.Length + changes.Length))
            + (Work.OfPublicKey * (current.Members.Length + changes.Values.Values.Count(IsKey)));

    private static bool IsKey(string? value) => value?.Length == 2 * PublicKey.Bytes;

    private MemberRecord[] WithOpenProposals() =>
        [
            .. current
                .Members.Select(member => Load(member.Name))
                .Where(static memberRecord => memberRecord.Open is not null),
        ];

    /// <summary>Reads a member's record, and charges the work to the current request.</summary>
    private MemberRecord Load(string member)
    {
        var record = RecordOf(member);
        Steps += Work.OfSettingByte * (record.Open?.Changes.Length ?? 0);
        return record;
    }

    private void Close(MemberRecord record, string outcome) => Write(record with { Open = null, Outcome = outcome });

    private void Write(MemberRecord record) => State.Set(KeyOf("member", record.Name), record.Encode());
}
