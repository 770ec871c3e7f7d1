using System.Buffers;
using OrleansPbft.Core;
using OrleansPbft.Services.Tests.Configuration;
using OrleansPbft.Tests;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests;

/// <summary>The list of clients remembers the keys of an earlier cluster, and never takes them for its clients.</summary>
public sealed class InheritedKeyTests
{
    private static readonly ClientId Operator = Key("a/client").ClientId;
    private static readonly ClientId OldSilo = Key("old silo").ClientId;
    private static readonly ClientId Shop = Key("shop").ClientId;

    private static readonly ListedEntry[] Earlier =
    [
        new($"{Operator}", "a", MayChange: true),
        new($"{OldSilo}", "old", MayChange: true),
        new($"{Shop}", "shop", By: $"{Operator}"),
    ];

    private readonly ConfigurationUnderTest _cluster = new(Found(isListed: true));

    public InheritedKeyTests() => KeyInheritance.Default.Apply(List, Earlier, mayLackRevocations: false);

    private ClientRegister List => _cluster.Clients;

    [Fact]
    public void An_inherited_key_is_no_client_also_after_a_restart()
    {
        foreach (var list in new[] { List, ClientRegister.Open(List.State.Copy()) })
        {
            Assert.Equal([OldSilo, Shop], InheritedOf(list));
            Assert.False(list.Allows(OldSilo) || list.Allows(Shop));
            Assert.Equal((4, default, null), (list.PermanentClients, list.AllowedBy(Shop), list.OrganisationOf(Shop)));
        }

        var refusal = Assert.Throws<OperationRejectedException>(() => Send(AllowShop("old"), OldSilo));
        Assert.Equal(ClientRegister.OnlyPermanentClients, refusal.Message);
    }

    [Fact]
    public void A_page_has_either_clients_or_inherited_keys()
    {
        var (first, second) = (new[] { OldSilo, Shop }.Min(), new[] { OldSilo, Shop }.Max());

        Assert.Equal(Founders, Send(new ListClients("")).Select(static entry => entry.Name).Order());
        Assert.Empty(Send(new ListClients("~")));
        Assert.Equal([$"{first}", $"{second}"], Send(new ListClients("", true)).Select(static entry => entry.Client));
        Assert.Equal($"{second}", Assert.Single(Send(new ListClients($"{first}", true))).Client);
    }

    [Fact]
    public void No_client_can_remove_an_inherited_key()
    {
        var root = List.State.Root;

        Assert.Empty(Send(new RemoveClient($"{Shop}")));
        Assert.Empty(Send(new RemoveClient($"~inherited/{Shop}")));

        Assert.Equal(root, List.State.Root);
    }

    [Fact]
    public void A_key_that_is_allowed_and_then_removed_is_revoked()
    {
        Send(AllowShop("a"));
        Send(new RemoveClient($"{Shop}"));

        AssertInherited(OldSilo);
    }

    [Fact]
    public void A_key_that_enters_and_leaves_the_cluster_file_is_revoked()
    {
        _cluster.Pass(Changes(("client:shop", $"{Key("shop").PublicKey}")));
        _cluster.Pass(Changes(("client:shop", null)));

        AssertInherited(OldSilo);
    }

    [Fact]
    public void A_quorum_removes_an_inherited_key_for_good()
    {
        var proposal = _cluster.Open("a", Removal($"{Shop}"));
        _cluster.Answer(proposal, approving: "bc", ready: "ab");
        AssertInherited(OldSilo, Shop);

        _cluster.Answer(proposal, ready: "c");
        AssertInherited(OldSilo);

        _cluster.Pass(Changes(("option:LogWindow", "512")));
        _cluster.Pass(Removal($"{OldSilo}"));
        AssertInherited();
    }

    [Fact]
    public void A_proposal_removes_only_inherited_keys()
    {
        _cluster.AssertRefused($"{Operator} is no inherited key", _cluster.Proposal("a", Removal($"{Operator}")));
        foreach (var malformed in new[] { "", "shop", $"{Shop},{Shop}", $"{Shop}".ToUpperInvariant() })
            _cluster.AssertRefused("must have client ids", _cluster.Proposal("a", Removal(malformed)));
    }

    [Theory]
    [InlineData(false, "", "", "Inherited Inherited")]
    [InlineData(false, "shop", "", "Inherited Inherited")]
    [InlineData(false, "", "shop", "Inherited LeftOut")]
    [InlineData(true, "", "", "MayBeRevoked MayBeRevoked")]
    [InlineData(true, "shop", "", "MayBeRevoked Inherited")]
    [InlineData(true, "old silo", "shop", "Inherited LeftOut")]
    public void A_second_recovery_decides_again(bool mayLackRevocations, string kept, string leftOut, string expected)
    {
        var keys = new KeyInheritance(IdsOf(kept), IdsOf(leftOut)).Apply(List, List.ReadAll(), mayLackRevocations);

        var statuses = keys.ToDictionary(static key => key.Client, static key => key.Status);
        Assert.Equal((2, expected), (keys.Length, $"{statuses[$"{OldSilo}"]} {statuses[$"{Shop}"]}"));
        AssertInherited([.. new[] { OldSilo, Shop }.Where(id => statuses[$"{id}"] == EarlierKeyStatus.Inherited)]);
    }

    [Theory]
    [InlineData("stranger", "", "or the earlier one did not")]
    [InlineData("", "stranger", "or the earlier one did not")]
    [InlineData("", "a/client", "the new cluster lists it")]
    [InlineData("shop", "shop", "both inherited and left out")]
    public void The_founders_decide_only_on_keys_that_the_list_loses(string kept, string leftOut, string reason)
    {
        var inheritance = new KeyInheritance(IdsOf(kept), IdsOf(leftOut));

        var refusal = Assert.Throws<InvalidDataException>(() => inheritance.Apply(List, Earlier, false));

        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_cluster_without_a_list_inherits_nothing()
    {
        Assert.Empty(KeyInheritance.Default.Apply(list: null, Earlier, false));
        Assert.Throws<InvalidDataException>(() => new KeyInheritance([], [$"{Shop}"]).Apply(null, Earlier, false));
    }

    private static string[] IdsOf(string key) => key == "" ? [] : [$"{Key(key).ClientId}"];

    private static ClientId[] InheritedOf(ClientRegister list) =>
        [.. new[] { Operator, OldSilo, Shop }.Where(list.IsInherited)];

    private static ConfigurationChanges Removal(string ids) => Changes((Setting.RemovedInheritedKeys, ids));

    private static AllowClient AllowShop(string by) => new($"{Shop}", "shop", $"{KeyConsent.Create(Key("shop"), by)}");

    private void AssertInherited(params ClientId[] expected)
    {
        Assert.Equal(expected, InheritedOf(List));
        Assert.Equal(expected, InheritedOf(ClientRegister.Open(List.State.Copy())));
    }

    private ListedEntry[] Send(ClientCommand command, ClientId? by = null)
    {
        var result = new ArrayBufferWriter<byte>();
        List.BeginRequest();
        List.Apply(command.Encode(), new(by ?? Operator, new(1), new(1), 0, 0, FormatVersions.Newest), result);
        return ServiceJson.Decode<ListedEntry[]>(result.WrittenSpan);
    }
}
