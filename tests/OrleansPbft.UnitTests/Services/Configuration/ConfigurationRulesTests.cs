using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Configuration;

/// <summary>A change that cannot work is refused with the reason, however many members would approve it.</summary>
public sealed class ConfigurationRulesTests
{
    private static readonly ClusterConfiguration Current = Found().Current;

    [Theory]
    [InlineData("option:LogWindow", "256", "changes nothing")]
    [InlineData("epoch", "7", "epoch cannot change")]
    [InlineData("cluster", "00000000000000000000000000000000", "cluster cannot change")]
    [InlineData("service", "Counter", "service cannot change")]
    [InlineData("recovered:from", "x", "recovered:from cannot change")]
    [InlineData("option:CheckpointInterval", "16", "CheckpointInterval cannot change")]
    [InlineData("option:SessionWindow", "2", "SessionWindow cannot change")]
    [InlineData("option:MaxSessions", "100", "MaxSessions can only be raised")]
    [InlineData("option:MaxRequestBytes", "4096", "MaxRequestBytes can only be raised")]
    [InlineData("option:CallIdRetentionSeconds", "59", "60 or more")]
    [InlineData("option:LogWindow", "5", "LogWindow (5)")]
    [InlineData("option:FormatVersion", "0", "can only be raised to 4")]
    [InlineData("option:FormatVersion", "5", "can only be raised to 4")]
    [InlineData("option:LogWindow", "0512", "must be a number")]
    [InlineData("option:LogWindow", null, "option:LogWindow is missing")]
    [InlineData("option:LogWidth", "5", "'option:LogWidth' is not a setting")]
    [InlineData("authentication", "Macs", "'authentication' is not a setting")]
    [InlineData("roleAuthority", "alice", "must be client ids")]
    [InlineData("program:protocol", null, "names its version")]
    [InlineData("removal:*", "all", "each removal by its name")]
    [InlineData("members", "a,b,c", "but not 3")]
    [InlineData("members", "a,b,c,d,d", "Two members have the name d")]
    [InlineData("members", "a,b,c,d,e", "member:e:address is missing")]
    [InlineData("members", "a,b,c,d:", "A member's name has")]
    [InlineData("member:e:address", "e:1", "is not a setting")]
    [InlineData("member:d:address", "d.example", "must be host:port")]
    [InlineData("member:d:address", "a.example:7000", "Two members have the address")]
    [InlineData("member:d:votingKey", "AAAA", "is not a P-256 public key")]
    public void An_unworkable_setting_is_refused(string name, string? value, string reason) =>
        AssertRefused(reason, Current, Changes((name, value)));

    /// <summary>
    /// If one change could both raise the version and use its new settings, old and new builds would disagree about
    /// whether the change is valid.
    /// </summary>
    [Fact]
    public void The_format_version_changes_alone_and_a_client_accepts_the_settings_of_a_newer_format()
    {
        AssertRefused(
            "changes nothing else",
            Current,
            Changes(("option:FormatVersion", $"{Core.FormatVersions.Newest + 1}"), ("group", "1"))
        );

        var newer = ConfigurationRules.Check(
            Current,
            Changes(("option:FormatVersion", $"{Core.FormatVersions.Newest + 1}"))
        );

        Assert.Equal("1", newer.Next(Changes(("group", "1"))).Settings["group"]);
    }

    [Fact]
    public void An_upgrade_names_the_checked_removals_and_a_type_goes_only_under_its_program()
    {
        var program = Current.Program.Add("program:app", "2");
        var found = NextProgram.WithRemovals(program, ["field:Account.0", "type:Applicant"]);

        var named = Propose("field:Account.0", "type:Applicant");

        Assert.Null(named.DescribeDifference(found));
        Assert.Equal(["field:Account.0", "type:Applicant"], named.Removals.Names.Order());
        Assert.Null(NextProgram.FindOmitted(found, named));
        Assert.Null(NextProgram.FindOmitted(found, Propose("field:Account.0"))); // a client can make a type appear
        Assert.Equal("field:Account.0", NextProgram.FindOmitted(found, Propose("type:Applicant")));
        var hiding = NextProgram.WithRemovals(program, ["hide-past:field:Account.0"]);
        Assert.Equal(
            "hide-past:field:Account.0",
            NextProgram.FindOmitted(hiding, Propose("keep-past:field:Account.0"))
        );
        Assert.Equal(["field:Account.0"], named.Next(Changes(("program:app", "1"))).Removals.Names);

        ClusterConfiguration Propose(params string[] removals) =>
            ConfigurationRules.Check(
                Current,
                ConfigurationChanges.Between(Current.Program, NextProgram.WithRemovals(program, removals))
            );
    }

    [Fact]
    public void A_proposal_has_a_limited_length() =>
        AssertRefused("at most 32000 characters", Current, Changes(("program:app", new string('x', 32_000))));

    [Fact]
    public void A_cluster_neither_opens_to_all_clients_nor_closes()
    {
        AssertRefused("serves all clients", Current, Changes(("client:x", $"{Key("x/client")}")));
        AssertRefused(
            "last client cannot be removed",
            Found(isListed: true).Current,
            Changes([.. Founders.Select(static name => ($"client:{name}", (string?)null))])
        );
    }

    [Fact]
    public void The_client_of_a_member_can_be_replaced_but_not_removed()
    {
        var listed = Found(isListed: true).Current;

        AssertRefused("The silo of d needs its client", listed, Changes(("client:d", null)));

        var next = ConfigurationRules.Check(listed, Changes(("client:d", $"{Key("x/client")}")));
        Assert.Contains(new(Key("x/client").PublicKey, "d"), next.Clients);
    }

    [Theory]
    [InlineData("abcd", "abce", null)]
    [InlineData("abcd", "dcba", null)]
    [InlineData("abcd", "abcdef", null)]
    [InlineData("abcde", "abcd", null)]
    [InlineData("abcdefg", "abcdexy", null)]
    [InlineData("abcdefg", "abcde", null)]
    [InlineData("abcd", "abef", "Only 2 members would stay as they are, and 3 must")]
    [InlineData("abcd", "abcef", "Only 3 members would stay as they are, and 4 must")]
    [InlineData("abcd", "abcdefg", "Only 4 members would stay as they are, and 5 must")]
    [InlineData("abcdefg", "abcd", "Only 4 members would stay as they are, and 5 must")]
    [InlineData("abcd", "a", "Only 1 members would stay as they are, and 3 must")]
    public void Unchanged_members_must_have_the_state_and_form_a_quorum(string before, string after, string? reason)
    {
        var current = Found(NamesIn(before)).Current;
        var changes = current.ToMembers(NamesIn(after));

        if (reason is null)
            Assert.Equal(
                NamesIn(after),
                ConfigurationRules.Check(current, changes).Members.Select(member => member.Name)
            );
        else
            AssertRefused(reason, current, changes);

        static string[] NamesIn(string letters) => [.. letters.Select(static letter => $"{letter}")];
    }

    [Fact]
    public void A_member_with_a_new_address_or_voting_key_does_not_count_as_unchanged() =>
        AssertRefused(
            "Only 2 members would stay",
            Current,
            Changes((Setting.AddressOf("c"), "elsewhere:1"), (Setting.VotingKeyOf("d"), $"{Key("d/2")}"))
        );

    /// <summary>
    /// An attacker can attach arbitrary settings to a genuine checkpoint, and callers catch only the expected exception
    /// type.
    /// </summary>
    [Fact]
    public void Any_setting_value_is_accepted_or_refused_as_invalid_data()
    {
        string?[] values = [null, "", "0", "1", "-1", "2147483647", "9007199254740991", ",", "[:1", new('0', 128)];
        string[] more = ["client:", "roleAuthority", "recovered:from"];

        foreach (var name in Current.Settings.Keys.Concat(more))
        {
            foreach (var value in values)
            {
                var failure = Record.Exception(() => Current.Next(Changes((name, value))));
                Assert.True(failure is null or InvalidDataException, $"{name} = {value}: {failure}");
            }
        }
    }

    private static void AssertRefused(string reason, ClusterConfiguration current, ConfigurationChanges changes) =>
        Assert.Contains(
            reason,
            Assert.Throws<InvalidDataException>(() => ConfigurationRules.Check(current, changes)).Message,
            StringComparison.Ordinal
        );
}
