using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Services.Tests.SignedCalls;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;

namespace OrleansPbft.Services.Tests.Organisations;

/// <summary>Who can get a name, and how a name passes from a server to a key, and from one key to the next.</summary>
public sealed class NameTests
{
    private const string Web = "web@north";
    private const string Carol = "carol@north";

    private readonly FederationUnderTest _cluster = new(quotaMiB: 1);

    public NameTests()
    {
        _cluster.Enroll(Web);
        _cluster.Call("north", GrainCall.AllowUsers(IdOf(Web), new("north", [])));
    }

    [Fact]
    public void A_key_gets_another_name_only_after_its_name_was_removed_and_with_a_new_consent()
    {
        var rename = SetRoles(Web, "www:1@north");

        AssertRefused("remove that name first", "north", rename);
        _cluster.Call("north", GrainCall.RemoveRoles(IdOf(Web)));
        AssertRefused("has not consented", "north", GrainCall.SetRoles(IdOf(Web), Web, []));
        AssertRefused("has not consented", "north", GrainCall.SetRoles(ConsentOf(Web, Web), "www:1@north", []));
        _cluster.Call("north", rename);
    }

    [Theory]
    [InlineData(ImportedName)]
    [InlineData($"{ImportedName}@north")]
    [InlineData($"{ImportedName}@@rival")]
    public void An_imported_name_needs_a_consent_that_means_nothing_else(string other)
    {
        _cluster.Call("north", GrainCall.RemoveRoles(IdOf(ImportedName)));

        AssertRefused("FILE old-north@@north", "north", GrainCall.SetRoles(ConsentOf("new", other), ImportedName, []));
        _cluster.Call("north", GrainCall.SetRoles(ConsentOf("new", "old-north@@north"), ImportedName, []));
    }

    [Theory]
    [InlineData("north", true)]
    [InlineData("rival", false)]
    public void Only_the_domain_of_a_name_can_list_a_key_with_the_consent_to_that_name(string sender, bool can)
    {
        var allow = new AllowClient(IdOf("new"), "new", ConsentOf("new", "rival@north"));

        Assert.Equal(
            can,
            _cluster.Submit(sender, IClientList.ServiceName, allow.Encode()).Status == ExecutionStatus.Done
        );
    }

    [Theory]
    [InlineData("ada\uFF20rival")]
    [InlineData("ada\uFE6Brival")]
    [InlineData("ada\u202E")]
    [InlineData("a\u200Bda")]
    [InlineData("ada\u00A0")]
    [InlineData("ada\u3164")]
    [InlineData("ada\U000E0041")]
    [InlineData("ada\u070F")]
    [InlineData("ada\U0001107F")]
    [InlineData("ada\U000110BD")]
    [InlineData("ada\U00013441")]
    [InlineData("ada\U00016FE4")]
    [InlineData("ada\U0001D159")]
    [InlineData("ada\n")]
    [InlineData(" ada")]
    [InlineData("ada ")]
    [InlineData("ada  l")]
    public void A_name_that_could_pass_for_another_is_refused_unless_it_was_imported(string local)
    {
        var call = GrainCall.WhoAmI with { User = new($"{local}@rival", []) };

        AssertRefused("A name must consist of", "rival", GrainCall.SetRoles(IdOf("new"), call.User.Name, []));
        AssertRefused(
            "A name must consist of",
            "rival",
            GrainCall.SetRoles(IdOf("new"), call.User.Name, [], movesUser: true)
        );
        AssertRefused("A user's name must", "web@rival", call);
        _cluster.Directory.ImportUser(call.User.Name);
        AssertDone(_cluster.Submit("web@rival", GrainCall.Service, call.Encode(), isOrdered: false));
    }

    [Theory]
    [InlineData("Zoë O'Neil@north")]
    [InlineData("\U00020BB7田@north")]
    [InlineData("auth0|ada%40example.org@north")]
    public void A_user_can_have_a_name_in_any_script(string name) =>
        Assert.Equal(name, WhoAmI(Web, new(name, [])).Name);

    [Theory]
    [InlineData("x%40mail.com", 1)]
    [InlineData("auth0|123", 1)]
    [InlineData("Zoë O'Neil", 1)]
    [InlineData("田", 314)]
    public void Only_a_move_gives_a_key_a_name_in_the_form_of_a_user_and_an_import_keeps_it(string part, int repeats)
    {
        var name = $"{string.Concat(Enumerable.Repeat(part, repeats))}@north";
        AssertRefused("A name must consist of", "north", SetRoles("first", name));

        _cluster.Call("north", SetRoles("first", name, movesUser: true));
        _cluster.Call("north", GrainCall.RemoveRoles(IdOf("first")));
        _cluster.Call("north", SetRoles("second", name));

        var imported = new FederationUnderTest().Directory;
        imported.Import(_cluster.Directory.FindStored(TestMembers.Key("second").ClientId)!, defaultDomain: null);
        Assert.True(imported.IsOfKey(name));
    }

    [Fact]
    public void A_read_or_a_failed_call_of_a_server_does_not_take_a_name()
    {
        WhoAmI(Web, new(Carol, []));
        AssertRefused("the role judge", Web, ForCarol(nameof(IWallet.Seize)) with { Id = "1" });

        _cluster.Enroll(Carol);

        Assert.False(WhoAmI(Carol).IsMovedFromServer);
    }

    [Fact]
    public void A_move_shows_to_each_key_of_the_user_and_in_the_history_and_shuts_the_server_out()
    {
        _cluster.Call(Web, ForCarol(nameof(IWallet.Withdraw)));
        var queued = new StoredCaller(TestMembers.Key(Web).ClientId, new(Carol, []));
        Assert.NotNull(_cluster.Directory.Readmit(queued, listed: null));

        _cluster.Call("north", SetRoles("first", Carol, movesUser: true));
        _cluster.Call("north", GrainCall.RemoveRoles(IdOf("first")));
        AssertRefused("only a key can have it again", Web, ForCarol(nameof(IWallet.Withdraw)));
        _cluster.Enroll(Carol);

        Assert.True(WhoAmI(Carol).IsMovedFromServer);
        Assert.Null(_cluster.Directory.Readmit(queued, listed: null));
        var read = GrainCall.ReadHistory(RoleCalls.HistorySubject, "north", new() { OldestFirst = true });
        var move = HistoryJson.Decode(_cluster.Call("north", read).Span).Entries[^3];
        Assert.Equal($"{IdOf("first")} {Carol} [] True", string.Join(' ', move.Changes!.Select(static c => c.Value)));
    }

    [Fact]
    public void A_member_at_its_limit_can_replace_keys_at_a_rate_that_no_other_domain_can_use_up()
    {
        foreach (var domain in (string[])["north", "rival"])
        {
            for (var key = 0; key < 20; key++)
                _cluster.Submit(
                    domain,
                    nameof(KeyValueStore),
                    KeyValueOperation.Put($"{domain}{key}", new byte[60_000])
                );
            AssertRefused("this call would make it larger", domain, SetRoles("new", $"new@{domain}"));
        }

        _cluster.Wait(TimeSpan.FromMinutes(61));
        for (var number = 0; number < 8; number++)
        {
            _cluster.Call("north", GrainCall.RemoveRoles(IdOf(number == 0 ? Web : $"x/{number - 1}")));
            _cluster.Call("north", SetRoles($"x/{number}", Web));
        }

        _cluster.Call("north", GrainCall.RemoveRoles(IdOf("x/7")));
        AssertRefused("at most 16 changes in an hour", "north", SetRoles("new", Web));
        _cluster.Call("rival", GrainCall.RemoveRoles(IdOf("web@rival")));
        _cluster.Call("rival", SetRoles("other", "web@rival"));
        _cluster.Wait(TimeSpan.FromMinutes(61));
        _cluster.Call("north", SetRoles("new", Web));
    }

    [Fact]
    public async Task A_signing_user_reads_her_name_and_roles_and_accepts_no_old_answer()
    {
        using var relay = new RelayUnderTest();
        var receipt = "";
        relay.Behaviour = token => receipt = relay.Prove(token);

        var own = await relay.User.GetOwnRolesAsync(TestContext.Current.CancellationToken);

        Assert.Equal((RelayUnderTest.Zoe, "teller"), (own!.Name, own.Roles.Single()));
        relay.Behaviour = _ => receipt;
        await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() =>
            relay.User.GetOwnRolesAsync(TestContext.Current.CancellationToken)
        );
    }

    private static GrainCall SetRoles(string key, string name, bool movesUser = false) =>
        GrainCall.SetRoles(ConsentOf(key, name), name, [], movesUser: movesUser);

    private static GrainCall ForCarol(string method) => WalletCall(Carol, method) with { User = new(Carol, []) };

    private ClientInfo WhoAmI(string key, GrainUser? user = null) =>
        ServiceJson.Decode<ClientInfo>(_cluster.Call(key, GrainCall.WhoAmI with { User = user }).Span);

    private void AssertRefused(string reason, string key, GrainCall call) =>
        Assert.Matches($"^Rejected: .*{reason}", $"{_cluster.Submit(key, call)}");
}
