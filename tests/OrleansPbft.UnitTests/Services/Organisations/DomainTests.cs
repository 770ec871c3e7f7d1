using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Storage;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Organisations;

/// <summary>What an authority can do inside its domain, and what a quorum can do to a domain.</summary>
public sealed class DomainTests
{
    private readonly FederationUnderTest _cluster = new(quotaMiB: 1);

    public DomainTests()
    {
        _cluster.AgreeOnProgram();
        _cluster.Enroll("ada@north", "judge", "teller");
    }

    [Theory]
    [InlineData("ada@rival", "teller", "only names that end with @north")]
    [InlineData("ada", "teller", "only names that end with @north")]
    [InlineData("ada@rival@north", "teller", "one @")]
    [InlineData("ada@North", "teller", "small letters")]
    [InlineData("@north", "teller", "A name must consist of")]
    [InlineData("ada@north", "minter", "only these roles: judge, teller")]
    public void A_refusal_says_what_the_authority_may_grant(string name, string role, string reason) =>
        AssertRefused(reason, "north", GrainCall.SetRoles(IdOf("ada@north"), name, [role]));

    [Fact]
    public void A_server_acts_only_for_users_of_its_own_domain_whose_names_have_one_at_sign()
    {
        AssertRefused(
            "for users whose names end with @rival",
            "rival",
            GrainCall.AllowUsers(IdOf("web@rival"), new("north", []))
        );
        AssertRefused("no other @", "web@rival", GrainCall.WhoAmI with { User = new("ada@north@rival", []) });
    }

    [Fact]
    public void Other_members_see_that_an_authority_gave_itself_a_name_of_its_own_domain()
    {
        _cluster.Call(
            "rival",
            GrainCall.SetRoles(ConsentOf("rival", "saver@rival"), "saver@rival", ["teller", "teller"])
        );
        _cluster.Call("rival", GrainCall.RemoveRoles(IdOf("rival")));
        var read = GrainCall.ReadHistory(RoleCalls.HistorySubject, "rival", new() { OldestFirst = true });

        var page = HistoryJson.Decode(_cluster.Call("a/client", read).Span);

        Assert.Equal(
            [$"SetRoles {IdOf("rival")} saver@rival [\"teller\"]", $"RemoveRoles {IdOf("rival")} saver@rival "],
            page.Entries.Select(static entry =>
                $"{entry.Method} {string.Join(' ', entry.Changes!.Select(static change => change.Value))}"
            )
        );
        Assert.EndsWith(
            ", the authority of rival",
            HistoryText.Describe(page, default).First(),
            StringComparison.Ordinal
        );
        AssertRefused("Only role authorities and members", "ada@north", read);
    }

    [Fact]
    public void A_role_removed_from_a_domain_no_longer_counts_for_keys_users_or_queued_work()
    {
        var user = new GrainUser("saver@north", ["judge", "teller"]);
        var seize = WalletCall("bob@north", nameof(IWallet.Seize));
        _cluster.Call("north", GrainCall.AllowUsers(IdOf("ada@north"), new("north", user.Roles)));
        _cluster.Call("ada@north", seize);
        _cluster.Call("ada@north", seize with { User = user });

        _cluster.Grains.RoleAuthority = _cluster.Grains.RoleAuthority.With("domain=north roles=teller");

        AssertRefused("the role judge", "ada@north", seize);
        AssertRefused("the role judge", "ada@north", seize with { User = user });
        Assert.Equal(
            ["teller"],
            _cluster.Directory.Readmit(new(TestMembers.Key("ada@north").ClientId, user), listed: null)?.User?.Roles
        );
    }

    [Fact]
    public void A_full_state_lets_rights_shrink_and_not_grow()
    {
        var ada = IdOf("ada@north");
        _cluster.Call("north", GrainCall.AllowUsers(ada, new("north", ["teller"])));
        for (var key = 0; key < 20; key++)
            _cluster.Submit("north", nameof(KeyValueStore), KeyValueOperation.Put($"{key}", new byte[60_000]));

        _cluster.Call("north", GrainCall.SetRoles(ada, "ada@north", ["teller"]));
        AssertRefused("quota", "north", GrainCall.SetRoles(ada, "ada@north", ["judge", "teller"]));
        _cluster.Call("north", GrainCall.AllowUsers(ada, new("north", [])));
        AssertRefused("quota", "north", GrainCall.AllowUsers(ada, new("north", ["teller"])));
        _cluster.Call("north", GrainCall.AllowUsers(ada, users: null));
        _cluster.Call("north", GrainCall.RemoveRoles(ada));
        var size = _cluster.Grains.Values.Size;
        _cluster.Call("north", GrainCall.RemoveRoles(ada));
        _cluster.Call("north", GrainCall.SetRoles(IdOf(ImportedName), ImportedName, []));

        Assert.Null(_cluster.Directory.Find(Key("ada@north").ClientId));
        Assert.Equal(size, _cluster.Grains.Values.Size);
    }

    [Fact]
    public void A_domain_that_has_used_its_share_of_the_quota_can_only_remove_names()
    {
        var named = Enumerable
            .Range(0, 1000)
            .TakeWhile(number => _cluster.Submit("rival", Name(number)).Status == ExecutionStatus.Done)
            .Count();

        AssertRefused("has used its share", "rival", Name(named));
        for (var number = 0; number < named; number++)
            _cluster.Call("rival", GrainCall.RemoveRoles(IdOf($"x/{number}")));
        _cluster.Enroll("bob@north");
        Assert.InRange(_cluster.Grains.Values.Size, _cluster.State.Quota!.Limit, 2 * _cluster.State.Quota.Limit);

        static GrainCall Name(int number) =>
            GrainCall.SetRoles(ConsentOf($"x/{number}", $"{number:d58}@rival"), $"{number:d58}@rival", ["teller"]);
    }

    [Theory]
    [InlineData("ada@north")]
    [InlineData("north")]
    [InlineData("a/client")]
    [InlineData("unnamed")]
    public void Only_the_authority_of_its_own_organisation_erases_the_call_of_a_key(string key)
    {
        _cluster.Allow("a/client", "unnamed");
        AssertDone(_cluster.Submit(key, nameof(KeyValueStore), KeyValueOperation.Put("key", "secret"u8)));
        var entry = _cluster.LastEntry;
        _cluster.Call("north", GrainCall.RemoveRoles(IdOf("ada@north")));

        var refusal = _cluster.Submit("rival", ILedger.ServiceName, new EraseBody(entry).Encode());
        AssertDone(_cluster.Submit("north", ILedger.ServiceName, new EraseBody(entry).Encode()));

        Assert.Contains("own organisation", $"{refusal}", StringComparison.Ordinal);
        Assert.True(_cluster.IsErased(entry));
    }

    [Fact]
    public void A_quorum_can_remove_the_keys_of_a_domain_but_adding_a_key_needs_its_member()
    {
        var configuration = _cluster.Configuration;
        configuration.Pass(Changes(("domain:rival:keys", null)));
        Assert.False(configuration.Clients.Allows(Key("rival").ClientId));

        var proposal = configuration.Open("a", Changes(("domain:rival:keys", IdOf("successor"))));
        configuration.Answer(proposal, approving: "bc", ready: "abc");
        Assert.Equal("the approval of d, whose domain gets a new key", configuration.Needs);
        configuration.Answer(proposal, approving: "d", ready: "abc");

        Assert.Equal("rival", configuration.Clients.OrganisationOf(Key("successor").ClientId));
    }

    [Fact]
    public void A_domain_never_passes_to_another_organisation()
    {
        var configuration = _cluster.Configuration;
        (string, string?)[] closing = [("domain:rival:keys", null), ("domain:rival:roles", null)];
        var leaving = configuration.Current.ToMembers("a", "b", "c", "e");
        Refused("stays with d for ever", Changes(("domain:rival:member", "a")));
        Refused("stays with d for ever", Changes([.. closing, ("domain:rival:member", null)]));
        Refused("no other member or client", Changes(("client:rival", $"{Key("spare")}")));
        Refused("no other member or client", Changes(("domain:b:member", "a")));
        Refused("or none has", Changes((Setting.RoleAuthority, IdOf("spare"))));
        Refused("only while it belongs to a member", leaving);

        configuration.Pass(new([.. leaving.Values, .. Changes([.. closing, ("client:d", null)]).Values]));

        Refused("only while it belongs to a member", Changes(("domain:rival:keys", IdOf("spare"))));
        Refused("a former member d", configuration.Current.ToMembers("a", "b", "c", "d"));

        void Refused(string reason, ConfigurationChanges changes) =>
            configuration.AssertRefused(reason, configuration.Proposal("a", changes));
    }

    [Fact]
    public void Neither_a_domain_nor_a_member_can_take_over_a_permanent_client_of_the_same_name()
    {
        var configuration = _cluster.Configuration;
        configuration.Pass(Changes(("client:audit", $"{Key("audit")}")));
        var domain = configuration.Proposal(
            "d",
            Changes(("domain:audit:member", "d"), ("domain:audit:keys", IdOf("audit")))
        );
        var member = configuration.Proposal("d", configuration.Current.ToMembers([.. Founders, "audit"]));

        configuration.AssertRefused(
            "keys consent FILE audit --authority",
            domain with
            {
                ClientProofs = [$"{ClientClaim.Prove("audit", Key("audit"))}"],
            }
        );
        configuration.AssertRefused("has a client audit already", member);
    }

    [Fact]
    public void A_proposal_adds_a_limited_number_of_clients()
    {
        var clients = Enumerable
            .Range(0, ClientClaim.MaxInProposal + 1)
            .Select(static number => ($"client:x{number}", (string?)$"{Key($"x/{number}")}"));

        _cluster.Configuration.AssertRefused(
            "adds at most",
            _cluster.Configuration.Proposal("d", Changes([.. clients]))
        );
    }

    [Fact]
    public void The_refusal_to_change_a_key_of_another_domain_has_advice_for_that_call()
    {
        AssertRefused("needs a new key", "rival", GrainCall.SetRoles(IdOf("ada@north"), "ada@rival", []));
        AssertRefused("Only the authority of its own domain", "rival", GrainCall.RemoveRoles(IdOf("ada@north")));
    }

    [Fact]
    public void A_key_can_be_listed_under_its_name() =>
        AssertDone(
            _cluster.Submit("north", IClientList.ServiceName, new AllowClient(IdOf("ada@north"), "ada@north").Encode())
        );

    [Fact]
    public void An_unlisted_client_is_told_to_provide_a_consent_and_to_keep_its_key() =>
        Assert.Matches(
            "keys consent.*Keep the key file",
            new PbftNotListedException(Key("spare").ClientId, mayHaveExecuted: false).Message
        );

    [Fact]
    public void No_proposal_adds_an_authority_without_a_domain()
    {
        var refusal = Assert.Throws<InvalidDataException>(() =>
            ConfigurationRules.Check(Found().Current, Changes((Setting.RoleAuthority, IdOf("spare"))))
        );

        Assert.Contains("decided when it is founded", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("domain=Bank", "small letters")]
    [InlineData("domain=bank role=teller", "no 'role'")]
    [InlineData("domain=bank roles=a, b", "is malformed")]
    [InlineData("domain=bank roles=a/b", "A role has")]
    [InlineData("domain=bank keys=ada.pem", "not a client id")]
    [InlineData("domain=bank keys=ID; domain=shop keys=ID", "in two domains")]
    [InlineData("domain=bank; ID", "or none has")]
    public void A_malformed_list_of_authorities_is_refused(string text, string reason)
    {
        Assert.False(
            RoleAuthorityList.TryParse(
                text.Replace("ID", IdOf("north"), StringComparison.Ordinal),
                out _,
                out var problem
            )
        );
        Assert.Contains(reason, problem, StringComparison.Ordinal);
    }

    [Fact]
    public void A_recovery_names_the_keys_that_it_revives()
    {
        var configuration = _cluster.Configuration;
        var (names, list, recovered) = (
            _cluster.Grains.State.Copy(),
            configuration.Clients.State.Copy(),
            configuration.Current
        );
        _cluster.Call("north", GrainCall.RemoveRoles(IdOf("ada@north")));
        configuration.Pass(Changes(("domain:rival:keys", null)));
        using var file = new StringWriter();

        var report = RevivedKeys.Write(names, list, RevivedKeys.FindChanged([(new(9), _cluster.LastBatch)])!, file);

        Assert.Equal(2, report.Count);
        Assert.StartsWith($"Revived: the key {IdOf("ada@north")} as ada@north", report[0], StringComparison.Ordinal);
        Assert.Equal(
            2,
            $"{file}".Split('\n').Count(static line => line.Contains(IdOf("web@rival"), StringComparison.Ordinal))
        );
        Assert.Contains(
            IdOf("rival"),
            Assert.Single(RevivedKeys.FindSettings(recovered, recovered, configuration.Current)),
            StringComparison.Ordinal
        );
    }

    private void AssertRefused(string reason, string key, GrainCall call) =>
        Assert.Matches($"^Rejected: .*{reason}", $"{_cluster.Submit(key, call)}");
}
