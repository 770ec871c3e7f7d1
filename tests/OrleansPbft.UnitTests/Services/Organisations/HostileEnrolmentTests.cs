using OrleansPbft.Client;
using OrleansPbft.Services.Tests.SignedCalls;
using OrleansPbft.Simulator.Grains;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;
using static OrleansPbft.Services.Tests.SignedCalls.RelayUnderTest;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Organisations;

/// <summary>Attackers inside a domain whose authority follows the guides: a customer, a relay and a web server.</summary>
public sealed class HostileEnrolmentTests
{
    private const string Eve = "eve@north";
    private const string Carol = "carol@north";

    [Fact]
    public void A_customer_gets_her_name_for_no_key_but_her_own()
    {
        var cluster = new FederationUnderTest();
        var victim = new HonestOrganisation(cluster);
        AssertDone(Enroll(cluster, ConsentOf(Eve, Eve), Eve));
        cluster.Call("north", GrainCall.RemoveRoles(IdOf(Eve))); // she reports that she has lost her key
        var before = victim.Describe().ToArray();

        foreach (var consent in HonestOrganisation.Keys.SelectMany(FalseConsents))
        {
            Assert.Equal(ExecutionStatus.Rejected, Enroll(cluster, consent, Eve).Status);
            Assert.Equal(before, victim.Describe());
        }

        AssertDone(Enroll(cluster, ConsentOf("eve/new", Eve), Eve));
        victim.UseRights();

        static string[] FalseConsents(string key)
        {
            var overheard = SignedName.TryParse(ConsentOf(key, key.Contains('@') ? key : "staff@north"))!;
            return
            [
                $"{overheard with { Name = Eve, Signature = new byte[overheard.Signature.Length] }}",
                $"{overheard}",
                $"{overheard with { Name = Eve }}",
                ConsentOf(key, "north"),
                $"{SignedName.TryParse(ConsentOf("eve/new", Eve))! with { Key = overheard.Key }}",
                IdOf(key),
            ];
        }
    }

    [Fact]
    public void A_relay_acts_for_a_user_neither_before_nor_after_her_enrolment()
    {
        using var relay = new RelayUnderTest();
        var cluster = relay.Cluster;
        using var carol = Key(Carol).ToECDsa();
        var withdraw = WalletCall(Carol, nameof(IWallet.Withdraw));

        AssertPowerless();
        AssertDone(Enroll(cluster, ConsentOf(Carol, Carol), Carol));
        AssertPowerless();

        var before = cluster.Grains.Values.FindBytes($"{nameof(Wallet)}/{Carol}");
        AssertDone(relay.Submit(relay.Sign(withdraw, key: carol)));
        Assert.Null(before);
        Assert.True(cluster.Grains.Values.Contains($"{nameof(Wallet)}/{Carol}"));

        void AssertPowerless()
        {
            var root = cluster.Grains.State.Root;
            cluster.Submit(Web, withdraw);
            cluster.Submit(Web, withdraw with { User = new(Carol, []) });
            cluster.Submit(Web, GrainCall.AllowUsers(IdOf(Web), new("north", [])));
            cluster.Submit(Web, GrainCall.SetRoles(ConsentOf("thief", Carol), Carol, [], isRelayed: true));
            Assert.Equal(root, cluster.Grains.State.Root);
        }
    }

    [Fact]
    public void No_enrolment_gives_a_key_a_name_under_which_a_server_has_written()
    {
        var cluster = new FederationUnderTest();
        cluster.Enroll(Web);
        cluster.Call("north", GrainCall.AllowUsers(IdOf(Web), new("north", [])));
        cluster.Call(Web, WalletCall(Carol, nameof(IWallet.Collect), "a") with { User = new(Carol, []) });

        Assert.Matches("^Rejected: .*MoveUserAsync", $"{Enroll(cluster, ConsentOf(Carol, Carol), Carol)}");
    }

    private static OperationResult Enroll(FederationUnderTest cluster, string consent, string name) =>
        cluster.Submit("north", GrainCall.SetRoles(consent, name, [], isRelayed: true));
}
