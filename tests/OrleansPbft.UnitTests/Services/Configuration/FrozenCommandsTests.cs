using System.Buffers;
using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Tests;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Configuration;

/// <summary>The members' commands of each release still have the same results, steps and rows (tests/README.md#frozen-files).</summary>
/// <remarks>
/// No frozen journal has them, because a journal ends with its epoch. Never change the files of a release.
/// </remarks>
public sealed class FrozenCommandsTests
{
    private const string ForClients = "clients ";
    private const string ForConfiguration = "configuration ";
    private const string Indent = "  ";

    private static readonly Instant Now = new(1_700_000_000_000_000);

    public static TheoryData<string> Releases => FrozenFiles.Releases;

    [Theory, MemberData(nameof(Releases))]
    public void Each_command_has_its_frozen_outcome(string release)
    {
        var founding = Path.Combine(release, "commands.cluster.json");
        var transcript = Path.Combine(release, "commands.txt");
        if (release == Repository.Freezing)
        {
            var file = Found(isListed: true, hasProgram: false);
            file.Save(founding);
            File.WriteAllLines(transcript, Execute(file.Current, MakeCommands(file)));
        }

        var frozen = File.ReadAllLines(transcript);
        var commands = frozen.Where(static line => !line.StartsWith(Indent, StringComparison.Ordinal));

        Assert.NotEmpty(frozen);
        Assert.Equal(frozen, Execute(ClusterFile.Load(founding).Current, commands));
    }

    /// <summary>Yields each command, followed by its outcome in indented lines.</summary>
    private static IEnumerable<string> Execute(ClusterConfiguration current, IEnumerable<string> commands)
    {
        var clients = new ClientRegister(current.Clients.Select(static client => (client.Key.ClientId, client.Name)));
        var service = new ConfigurationService(current, clients);
        foreach (var command in commands)
        {
            yield return command;
            service.BeginRequest();
            clients.BeginRequest();
            IStateMachine target = command.StartsWith(ForClients, StringComparison.Ordinal) ? clients : service;
            yield return Indent + Apply(target, command.Split(' ', 2)[1]);
            yield return $"{Indent}{service.Steps} steps, {service.State.Root.ToHex()} {clients.State.Root.ToHex()}";
            if (!service.HasEnded)
                continue;
            var table = service.State;
            current = current.Next(ConfigurationService.LastChangesOf(table));
            service = new(current, clients);
            Assert.True(service.Restore(table));
            yield return $"{Indent}epoch {current.Epoch} {current.Digest.ToHex()}";
        }
    }

    private static string Apply(IStateMachine service, string operation)
    {
        var result = new ArrayBufferWriter<byte>();
        try
        {
            service.Apply(
                Encoding.UTF8.GetBytes(operation),
                new(Key("d/client").PublicKey.ClientId, Now, default, 0, 0, FormatVersions.Newest),
                result
            );
            return Encoding.UTF8.GetString(result.WrittenSpan);
        }
        catch (OperationRejectedException refusal)
        {
            // Only the code and its arguments are frozen. The bytes before them are not UTF-8, and become bars.
            return "rejected: " + Encoding.UTF8.GetString(BuiltInError.Of(refusal)!.Bytes).Replace('\uFFFD', '|');
        }
    }

    /// <summary>Makes every kind of command. Most come twice, which is refused.</summary>
    private static List<string> MakeCommands(ClusterFile founding)
    {
        var cluster = new ConfigurationUnderTest(founding) { Now = Now };
        var program = ConfigurationChanges.Of(ClusterConfiguration.BuiltInProgram);
        var (shop, till) = ($"{Key("shop").PublicKey.ClientId}", $"{Key("till").PublicKey.ClientId}");
        ClientCommand[] ofClients =
        [
            new AllowClient(shop, "shop"),
            new AllowClient(shop, "shop", $"{KeyConsent.Create(Key("shop"), "d")}"),
            new AllowClient(till, "till", $"{KeyConsent.Create(Key("till"), "d")}"),
            new AllowClient("typo", "shop"),
            new RemoveClient(till),
            new RemoveClient($"{Key("a/client").PublicKey.ClientId}"),
            new ListClients(""),
        ];
        List<string> commands =
        [
            .. ofClients.Select(static clientCommand => ForClients + Encoding.UTF8.GetString(clientCommand.Encode())),
        ];
        foreach (var member in Founders[..3])
            SendTwice(
                DeclareProgram.Of(cluster.Current, cluster.Service.RecordOf(member), program, Key($"{member}/identity"))
            );
        (string, string?)[] unworkable =
        [
            ("service", "Counter"),
            ("option:MaxSessions", "100"),
            ("option:LogWindow", "5"),
            ("option:FormatVersion", "0"),
            ("option:LedgerMiB", "16"),
            ("client:d", null),
        ];
        foreach (var change in unworkable)
            Add(cluster.Proposal("a", Changes(change)));
        var quota = Changes(("option:MaxStateMiB", "9999"));
        Add(cluster.Proposal("a", quota, key: "b/admin"));
        SendTwice(cluster.Response("b", SendTwice(cluster.Proposal("b", quota)).Open!, ProposalResponse.Withdraw));
        SendTwice(cluster.Proposal("b", quota)); // it outlasts the renewal, and then becomes stale
        SendTwice(cluster.Renewal("c", "c/voting-2"));
        Add(cluster.Renewal("c", "c/voting"));
        Pass(Changes(("client:d", $"{Key("d/client-2")}")));
        Pass(cluster.Current.ToMembers("a", "b", "c", "e"));
        Add(new ReadMember("b"));
        Add(new RequestCheckpoint("a"));
        return commands;

        void Add(ConfigurationCommand command) =>
            commands.Add(ForConfiguration + Encoding.UTF8.GetString(command.Encode()));

        MemberRecord SendTwice(ConfigurationCommand command)
        {
            Add(command);
            Add(command);
            return cluster.Send(command);
        }

        void Pass(ConfigurationChanges changes)
        {
            var proposal = SendTwice(cluster.Proposal("a", changes)).Open!;
            foreach (var member in Founders[1..3])
                SendTwice(cluster.Response(member, proposal, ProposalResponse.Approve));
            foreach (var member in Founders[..3])
                SendTwice(cluster.Readiness(member, proposal));
        }
    }
}
