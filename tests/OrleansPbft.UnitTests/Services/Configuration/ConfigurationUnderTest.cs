using System.Buffers;
using OrleansPbft.Core;
using OrleansPbft.Security;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Configuration;

/// <summary>The configuration service of a cluster of <see cref="OrleansPbft.Tests.TestMembers"/>, epoch after epoch.</summary>
internal sealed class ConfigurationUnderTest
{
    public ConfigurationUnderTest(ClusterFile file)
    {
        File = file;
        Clients = new(Current.PermanentClients);
        Service = new(Current, Clients);
    }

    public ClusterFile File { get; private set; }

    public ClusterConfiguration Current => File.Current;

    public ClientRegister Clients { get; }

    public ConfigurationService Service { get; private set; }

    public Instant Now { get; set; } = new(1_700_000_000_000_000);

    /// <summary>False to stay in an epoch that has ended.</summary>
    public bool EntersEpochs { get; set; } = true;

    /// <summary>Makes the stable checkpoint of replica 0, whose own CHECKPOINT has no signature yet.</summary>
    public static CheckpointCertificate StableAt(ClusterConfiguration epoch, StateSnapshot state) =>
        new(
            new(state.Sequence, state.Digest),
            [
                .. epoch
                    .Members.Take(epoch.Membership.Cluster.Quorum)
                    .Select(
                        (member, i) =>
                        {
                            var checkpoint = new Checkpoint(state.Sequence, state.Digest, new(i));
                            var signer = new ReplicaSigner(epoch.Membership.Id, new(i), PairOf(member.VotingKey));
                            return i == 0 ? checkpoint : checkpoint with { Envelope = signer.Sign(checkpoint) };
                        }
                    ),
            ]
        );

    /// <summary>Adds the certificate that replica 0 makes of an epoch's last state.</summary>
    public static ClusterFile After(ClusterFile file, StateSnapshot final) =>
        file.With(
            ConfigurationService.Certify(
                file.Current,
                StableAt(file.Current, final),
                final,
                PairOf(file.Current.Members[0].VotingKey)
            )
        );

    public MemberRecord Send(ConfigurationCommand command)
    {
        var result = new ArrayBufferWriter<byte>();
        Service.BeginRequest();
        Service.Apply(command.Encode(), new(default, Now, default, 0, 0, FormatVersions.Newest), result);
        if (Service.HasEnded && EntersEpochs)
            Enter();
        return MemberRecord.Decode(result.WrittenSpan);
    }

    public void AssertRefused(string reason, ConfigurationCommand command) => AssertRefused(reason, command.Encode());

    /// <summary>Asserts that an operation is refused with this reason, and changes nothing.</summary>
    public void AssertRefused(string reason, byte[] operation)
    {
        Service.BeginRequest();
        var before = (Service.State.Root, Service.HasEnded, Clients.State.Root);
        var refusal = Assert.Throws<OperationRejectedException>(() =>
            Service.Apply(
                operation,
                new(default, Now, default, 0, 0, FormatVersions.Newest),
                new ArrayBufferWriter<byte>()
            )
        );
        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
        Assert.Equal(before, (Service.State.Root, Service.HasEnded, Clients.State.Root));
    }

    /// <summary>Makes a proposal, with a proof for each key in it.</summary>
    public Propose Proposal(string member, ConfigurationChanges changes, string? key = null)
    {
        Dictionary<string, byte[]> proofs = [];
        foreach (var (name, value) in changes.Values)
        {
            if (name.Split(':') is ["member", var holder, _] && PublicKey.TryParse(value, out var publicKey))
                proofs[publicKey.Fingerprint] = SigningInput.Possession(holder).Sign(PairOf(publicKey));
        }

        return Propose.Of(Current, Service.RecordOf(member), changes, proofs, Key(key ?? $"{member}/admin")) with
        {
            ClientProofs = [.. changes.Values.SelectMany(static change => ProveClients(change.Key, change.Value))],
        };
    }

    public ConfigurationProposal Open(string member, ConfigurationChanges changes) =>
        Send(Proposal(member, changes)).Open!;

    public Respond Response(
        string member,
        ConfigurationProposal proposal,
        ProposalResponse response,
        string? key = null
    ) => Respond.Of(Current, member, proposal, response, Key(key ?? $"{member}/admin"));

    /// <summary>Says that a silo is ready in the proposal's current round, with the identity key that it is to have.</summary>
    public Respond Readiness(string member, ConfigurationProposal proposal, string? key = null)
    {
        var open = Service.Proposals.Single(candidate => candidate.Id == proposal.Id);
        var identity = (Current.Next(open.Changes).Find(member) ?? Current.Find(member)!).IdentityKey;
        return Respond.Of(Current, member, open, ProposalResponse.Ready, key is null ? PairOf(identity) : Key(key));
    }

    /// <summary>Lets members respond, each named by one letter.</summary>
    public void Answer(ConfigurationProposal proposal, string approving = "", string ready = "")
    {
        foreach (var member in approving)
            Send(Response($"{member}", proposal, ProposalResponse.Approve));
        foreach (var member in ready)
            Send(Readiness($"{member}", proposal));
    }

    /// <summary>What the only open proposal still needs.</summary>
    public string? Needs => Service.Proposals.Single().FindObstacle(Current);

    /// <summary>Has a, b and c make a change.</summary>
    public void Pass(ConfigurationChanges changes, string approving = "bc", string ready = "abc")
    {
        var epoch = Current.Epoch;
        Answer(Open("a", changes), approving, ready);
        Assert.Equal(epoch + 1, Current.Epoch);
    }

    public RenewVotingKey Renewal(string member, string next, string? key = null) =>
        RenewVotingKey.Of(Current, member, ProvenKey.Of(member, Key(next)), Now, Key(key ?? $"{member}/admin"));

    private static IEnumerable<string> ProveClients(string setting, string? value) =>
        setting.Split(':') switch
        {
            ["client", var name] when PublicKey.TryParse(value, out var key) =>
            [
                $"{ClientClaim.Prove(name, PairOf(key))}",
            ],
            ["domain", var name, "keys"] => RoleAuthorityList
                .ParseKeys(value ?? "")
                .Select(id => $"{ClientClaim.Prove(ClientClaim.AuthorityOf(name), FindPair(id)!)}"),
            _ => [],
        };

    private void Enter()
    {
        var sequence = File.Start.Sequence.Next.RoundUp(Current.Options.CheckpointInterval);
        var final = StateWith(Service.Name, Service.State, sequence, Now);
        File = After(File, final);
        Service = new(Current, Clients);
        Assert.True(Service.Restore(final.OpenTables()[1]));
        Assert.False(Service.HasEnded);
    }
}
