using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;

namespace OrleansPbft.Services.Tests.Organisations;

/// <summary>
/// No organisation can act for another, and each kind of key can do only what
/// docs/guides/domains.md#what-each-key-can-do-alone says.
/// </summary>
public sealed class HostileOrganisationTests
{
    private const int Seeds = 6;
    private const int Rounds = 30;

    private static readonly string[] Unerasable =
    [
        "Grains/SetRoles",
        "Grains/AllowUsers",
        "Grains/RemoveRoles",
        "Grains/SetSealingKey",
        "Clients/allow",
        "Clients/remove",
        "TransparencyLog/erase",
    ];

    /// <summary>The operations in the last column of the documented table, by kind of key.</summary>
    private static Dictionary<string, string[]> Table =>
        File.ReadLines(Path.Combine(Repository.Root, "docs", "guides", "domains.md"))
            .Where(static line => line.StartsWith("| **", StringComparison.Ordinal))
            .ToDictionary(static row => row.Split("**")[1], static row => OperationsIn(row.Split('|')[^2]));

    [Fact]
    public void Every_built_in_operation_has_an_attack_and_an_entry_in_the_table()
    {
        var cluster = new FederationUnderTest();
        var attacker = new HostileOrganisation(cluster, new(cluster), random: null);
        var operations = BuiltInOperations.All.Append(HostileOrganisation.ForUser).Order().ToArray();

        Assert.Equal(operations, attacker.Reads.Keys.Concat(attacker.Writes.Keys).Order());
        Assert.Equal(operations, Table.Values.SelectMany(static row => row).Distinct().Order());
        Assert.Equal(
            [
                "client",
                "web server",
                "authority",
                "member",
                "administrator",
                "signing user",
                "customer who enrolls",
                "relay",
                "operator's token",
                "application's token",
                "OpenID provider",
                "founder",
                "retired voting keys",
            ],
            Table.Keys
        );
    }

    [Theory]
    [InlineData("client", "eve@rival", "eve@rival")]
    [InlineData("web server", "web@rival", "web@rival")]
    [InlineData("authority", "rival", "rival")]
    [InlineData("member", "d/client", "d/client d/identity d/voting")]
    [InlineData("administrator", "d/admin", "d/admin")]
    public void Each_kind_of_key_succeeds_with_exactly_the_operations_of_its_row(
        string kind,
        string sender,
        string signers
    )
    {
        var cluster = new FederationUnderTest();
        var victim = new HonestOrganisation(cluster);
        var attacker = new HostileOrganisation(cluster, victim, random: null);
        cluster.Allow("rival", "d/admin");
        var name = Domain.In(sender) is null ? "sender@rival" : sender;
        cluster.Call("rival", GrainCall.SetRoles(FederationUnderTest.ConsentOf(sender, name), name, ["teller"]));

        var succeeded = attacker.Writes.Keys.Take(1).Where(Succeeds).ToList();
        victim.ApproveProgramAndProposal();
        succeeded.AddRange(attacker.Reads.Keys.Concat(attacker.Writes.Keys.Skip(1)).Where(Succeeds));

        // Each sender has a name, and so can relay.
        Assert.Equal(Table["client"].Union(Table["relay"]).Union(Table[kind]).Order(), succeeded.Order());

        bool Succeeds(string operation) =>
            signers
                .Split(' ')
                .Any(signer =>
                    attacker.Try(operation, sender, signer, isOrdered: attacker.Writes.ContainsKey(operation))
                );
    }

    [Fact]
    public void The_keys_of_one_organisation_cannot_change_the_data_of_another()
    {
        var succeeded = Enumerable.Range(1, Seeds).SelectMany(Attack).Distinct();

        Assert.Equal(BuiltInOperations.All.Append(HostileOrganisation.ForUser).Order(), succeeded.Order());
    }

    [Theory]
    [InlineData("authority@rival")]
    [InlineData("d")]
    [InlineData("further")]
    public void An_approved_proposal_takes_over_no_key_of_another_organisation(string holder)
    {
        var cluster = new FederationUnderTest();
        var victim = new HonestOrganisation(cluster);
        var attacker = new HostileOrganisation(cluster, victim, random: null);
        var configuration = cluster.Configuration;
        cluster.AgreeOnProgram();
        var before = victim.Describe().ToArray();

        foreach (var key in HonestOrganisation.Keys)
        {
            ProposeAndApprove(key);
            AssertUnchanged(before, victim, $"The claim of {key}");
        }

        ProposeAndApprove("spare"); // the same steps succeed with a key that the attacker holds
        Assert.Contains(new(holder, TestMembers.Key("spare").ClientId), ClientClaim.In(configuration.Current));
        victim.UseRights();

        // To the other members, each of these proposals looks like the rotation of a key.
        void ProposeAndApprove(string key)
        {
            foreach (var proposal in attacker.Claim(key, holder))
            {
                cluster.Submit("rival", IConfigurationService.ServiceName, proposal.Encode());
                if (configuration.Service.RecordOf("d").Open is { } open)
                    configuration.Answer(open, approving: "bc", ready: "bcd");
            }
        }
    }

    /// <summary>Reads a cell such as "Grains: `Exists`, `GetState`. Clients: `list`".</summary>
    private static string[] OperationsIn(string cell) =>
        [
            .. from service in cell.Split('.', StringSplitOptions.TrimEntries)
            from operation in service.Split('`').Where(static (_, index) => index % 2 == 1)
            select $"{service.Split(':')[0]}/{operation}",
        ];

    /// <returns>The operations that have succeeded.</returns>
    private static HashSet<string> Attack(int seed)
    {
        var random = new Random(seed);
        var cluster = new FederationUnderTest();
        var victim = new HonestOrganisation(cluster);
        var kept = Enumerable.Sequence(0, cluster.LastEntry, 1).ToList();
        var attacker = new HostileOrganisation(cluster, victim, random);
        Assert.All([nameof(Wallet), RoleCalls.HistorySubject], subject =>
            Assert.Contains(victim.Describe(), row =>
                row.StartsWith(HistoryStore.Prefix + subject, StringComparison.Ordinal)
            )
        );
        HashSet<string> succeeded = [];
        for (var round = 0; round < Rounds; round++)
        {
            if (round == Rounds / 3)
                victim.ApproveProgramAndProposal();
            var before = victim.Describe().ToArray();
            if (round % 10 == 0)
            {
                attacker.ImpersonateOwners();
                AssertUnchanged(before, victim, $"Seed {seed}, round {round}: a call as an owner");
            }

            string[] operations =
            [
                .. attacker.Writes.Keys,
                .. Unerasable,
                .. attacker.Reads.Keys.Where(_ => round % 5 == 0),
            ];
            random.Shuffle(operations);
            if (round == 0) // the attacker's random changes soon end the grant of its own web server
                operations =
                [
                    .. Enumerable.Repeat(HostileOrganisation.ForUser, 30),
                    .. Enumerable.Repeat(HostileOrganisation.Signed, 10),
                    .. operations,
                ];
            foreach (var operation in operations)
            {
                var usual = operation is "Grains/Method" or HostileOrganisation.ForUser or HostileOrganisation.Signed
                    ? "web@rival"
                    : "rival";
                var sender = attacker.Choose(usual, "rival", "d/client", "web@rival", "eve@rival", "spare");
                var signer = random.GetItems(["d/admin", "d/identity", "d/voting", sender], 1)[0];
                var isOrdered = random.Next(attacker.Writes.ContainsKey(operation) ? 10 : 2) > 0;
                if (!attacker.Try(operation, sender, signer, isOrdered))
                    continue;
                succeeded.Add(operation);
                if (Unerasable.Contains(operation))
                    kept.Add(cluster.LastEntry);
                AssertUnchanged(before, victim, $"Seed {seed}, round {round}: {operation} by {sender}");
            }

            AssertUnchanged(before, victim, $"Seed {seed}, round {round}: a refused operation");
        }

        foreach (var entry in kept)
            cluster.Submit("rival", ILedger.ServiceName, new EraseBody(entry).Encode());
        Assert.DoesNotContain(kept, cluster.IsErased);
        victim.UseRights();
        return succeeded;
    }

    private static void AssertUnchanged(string[] before, HonestOrganisation victim, string cause)
    {
        var difference = victim.Describe().ToHashSet();
        difference.SymmetricExceptWith(before);
        Assert.True(difference.Count == 0, $"{cause} has changed:\n{string.Join('\n', difference)}");
    }
}
