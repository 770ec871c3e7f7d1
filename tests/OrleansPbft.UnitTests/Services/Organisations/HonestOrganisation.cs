using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.GrainStore;
using OrleansPbft.Simulator.Grains;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Organisations;

/// <summary>Member a with the domain north, which has every kind of thing that another organisation could take.</summary>
internal sealed class HonestOrganisation
{
    /// <summary>A key that north has named and removed.</summary>
    public const string FormerKey = "former@north";

    private readonly FederationUnderTest _cluster;

    public HonestOrganisation(FederationUnderTest cluster)
    {
        _cluster = cluster;
        cluster.Enroll("ada@north");
        cluster.Call("north", GrainCall.SetRoles(IdOf("ada@north"), "ada@north", [], isRelayed: true));
        cluster.Enroll("web@north");
        cluster.Call("north", GrainCall.AllowUsers(IdOf("web@north"), new("north", ["teller"])));
        cluster.Enroll(FormerKey, "teller");
        foreach (var owner in Owners)
            cluster.Call(FormerKey, WalletCall(owner, nameof(IWallet.Deposit)));
        cluster.Call("north", GrainCall.RemoveRoles(IdOf(FormerKey)));
        cluster.Call("north", GrainCall.RemoveRoles(IdOf(ImportedName)));
        // A faulty member can relay another member's answer, and poll for its callback.
        cluster.Call("d/client", AnswerOf(cluster.Collect("ada@north", "a"), "a", "a/voting"));
        cluster.Call("d/client", GrainCall.Remind);
        AssertDone(cluster.Submit("a/client", nameof(KeyValueStore), KeyValueOperation.Put("key", "1"u8)));
        Request = cluster.Collect("ada@north", "a");
    }

    /// <summary>Its keys. new@north has consented to north, which has not named or listed it yet.</summary>
    public static string[] Keys { get; } = ["north", "a/client", "ada@north", "web@north", "new@north", FormerKey];

    /// <summary>The names that own a wallet: of a key, of a user, and of a key that is lost.</summary>
    public static string[] Owners { get; } = ["ada@north", "saver@north", ImportedName];

    /// <summary>A request of the outbox that waits for member a.</summary>
    public Guid Request { get; }

    /// <summary>Lets the correct members agree on a program, and approve a proposal for which no silo is ready yet.</summary>
    public void ApproveProgramAndProposal()
    {
        _cluster.AgreeOnProgram();
        var configuration = _cluster.Configuration;
        configuration.Answer(configuration.Open("a", Changes(("option:MaxStateMiB", "99"))), approving: "bc");
    }

    /// <summary>Describes its names, rights, balances and histories, and the agreed configuration.</summary>
    public IEnumerable<string> Describe()
    {
        var (values, configuration) = (_cluster.Grains.Values, _cluster.Configuration);
        foreach (
            var (row, bytes) in values
                .RangeBytes("")
                .Where(static row => row.Key.Contains("north", StringComparison.OrdinalIgnoreCase))
        )
            yield return $"{row} {Convert.ToBase64String(bytes.Span)}";
        foreach (var key in Keys)
        {
            var id = Key(key).ClientId;
            yield return $"{key} is {JsonSerializer.Serialize(_cluster.Directory.Find(id))}";
            yield return $"{key} is in {_cluster.Directory.DomainOf(id)}, listed by {configuration.Clients.OrganisationOf(id)}";
        }

        yield return $"its request waits for {new OutboxStore(values).Find(Request)?.Waiting.Single()}";
        yield return $"its proposal is {configuration.Service.RecordOf("a").Open?.Id}";
        yield return $"it has declared {configuration.Service.RecordOf("a").Declarations} programs";
        yield return $"it approves of d's proposal: {configuration.Service.RecordOf("d").Open?.Approvals.Contains("a") == true}";
        string[] ofRenewal = [Setting.Epoch, Setting.Previous, Setting.Cluster, Setting.VotingKeyOf("d")];
        foreach (var (name, value) in configuration.Current.Settings.RemoveRange(ofRenewal))
            yield return $"{name} = {value}";
    }

    /// <summary>Asserts that nobody has blocked a name or a key.</summary>
    public void UseRights()
    {
        _cluster.Enroll("new@north", "judge");
        _cluster.Call("north", GrainCall.SetRoles(ConsentOf(FormerKey, $"{ImportedName}@@north"), ImportedName, []));
        _cluster.Call(FormerKey, WalletCall(ImportedName, nameof(IWallet.Withdraw)));
        _cluster.Call("ada@north", WalletCall("ada@north", nameof(IWallet.Withdraw)));
        _cluster.Call(
            "web@north",
            WalletCall("saver@north", nameof(IWallet.Withdraw)) with
            {
                User = new("saver@north", []),
            }
        );
        _cluster.Call("new@north", WalletCall("ada@north", nameof(IWallet.Seize)));
    }
}
