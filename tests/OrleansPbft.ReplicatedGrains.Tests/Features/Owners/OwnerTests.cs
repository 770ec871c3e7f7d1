using OrleansPbft.Client;
using OrleansPbft.Services;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests.Owners;

/// <summary>Tests the rules of docs/guides/authorization.md#owners.</summary>
public sealed partial class OwnerTests
{
    private const string Ada = "ada@north";
    private const string Bob = "bob@south";
    private const string Eve = "eve@rival";
    private const string All = "exists state entries history values events latest wait";

    private ReplicatedGrainTester _tester = new(typeof(OwnedDeal));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private IDeal Deal => _tester.GetGrain<IDeal>("d");

    [Theory]
    [InlineData(Ada, All)]
    [InlineData(Bob, All)]
    [InlineData("amy@north", "")]
    [InlineData("ada@rival", "")]
    [InlineData("bob@south.org", "")]
    [InlineData("bob@deep-south", "")]
    [InlineData("south", "")]
    [InlineData("d", "")]
    public async Task A_grain_is_read_by_the_names_and_domains_that_it_has_named(string reader, string expected)
    {
        await Deal.Share(Ada, "@south", "", "@", null!);

        Assert.Equal(expected, await ReadableByAsync(reader));
    }

    [Fact]
    public async Task A_client_without_a_name_owns_nothing()
    {
        await Deal.Share("", "@", null!, $"{_tester.Client}");

        Assert.Equal("", await ReadableAsync(_tester));
    }

    [Fact]
    public async Task A_user_reads_as_the_user_and_not_as_its_server_or_relay()
    {
        var (signer, stranger) = (_tester.EnrollSigningUser(Ada), _tester.EnrollSigningUser("amy@north"));
        _tester.SignInAs("web@south");
        _tester.AllowUsers(new("south", []));
        var user = _tester.ForUser(UserTests.User("ada@north"), "south");

        await Deal.Share(Ada, "relay@north", "web@south");
        Assert.NotNull(await signer.GetStateAsync<IDeal>("d", Cancelled));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => stranger.GetStateAsync<IDeal>("d", Cancelled));
        Assert.Equal("", await ReadableAsync(user));

        await Deal.Share("@north");
        Assert.NotNull(await stranger.GetStateAsync<IDeal>("d", Cancelled));
        Assert.Equal("", await ReadableAsync(user));

        await Deal.Share("@south");
        Assert.Equal(All, await ReadableAsync(user));
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData("south", false)]
    [InlineData("north", true)]
    public void An_imported_name_without_a_domain_belongs_only_to_the_domain_of_its_import(string? domain, bool isOwner)
    {
        var clients = new ClientDirectory(new(new OrderedStore()), authority: []);
        ClientId client = new(7);
        _ = clients.Import(new(client, "north", []) { Domain = domain }, defaultDomain: null);

        Assert.Equal(isOwner, OwnerRows.Matches("@north", clients.Find(client)));
        Assert.False(OwnerRows.Matches("@", clients.Find(client)));
    }

    [Fact]
    public async Task An_owner_reads_nothing_that_spans_grains()
    {
        await Deal.Share(Ada);
        _tester.SignInAs(Ada);

        foreach (
            var call in new[]
            {
                GrainCall.ListKeys("Deal", after: null, limit: 1),
                GrainCall.ReadEvents("Deal", key: null, after: null),
                GrainCall.ScanValues(["Deal/$fields"], seen: null, after: ""),
                GrainCall.ReadChanges(["Deal/$fields"], seen: null, after: null),
                GrainCall.ReadValue("Deal/$fields", seen: null, "Deal/d", offset: 0, digest: null),
                GrainCall.FindKeys("Deal", "First", RangeQuery.All, after: null, limit: 1),
            }
        )
            Assert.False(await IsAllowedAsync(_tester, call), call.Call);
    }

    [Fact]
    public async Task A_class_that_names_no_owners_stores_none_and_its_key_may_be_a_domain()
    {
        _tester = new(typeof(KeyedDeal));

        await _tester.GetGrain<IDeal>("@north").Share(Eve);

        Assert.Equal(All, await ReadableByAsync(Ada, "@north"));
        Assert.Equal("", await ReadableByAsync(Eve, "@north"));
        Assert.DoesNotContain("~owner", _tester.ExportRows(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_index_and_a_stream_belong_to_the_domain_in_their_first_part_or_key()
    {
        await Deal.Share("@north", Eve);
        _tester.SignInAs(Ada);
        await _tester.GetGrain<IDeal>("of-ada").Follow("@north");
        _tester.SignInAs(Eve); // she owns the publisher, but not the stream
        await _tester.GetGrain<IDeal>("of-eve").Follow("@north");
        await Deal.Announce("@north");
        var items = GrainCall.ReadEvents(new StreamPath("news", "@north").Log, "@north", after: null);

        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        Assert.Equal(0, await _tester.GetGrain<IDeal>("of-eve").CountItems());
        Assert.False(await IsAllowedAsync(_tester, items));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => FindAsync(ValueRange.Of("@north")));
        _tester.SignInAs(Ada);
        Assert.Equal(1, await _tester.GetGrain<IDeal>("of-ada").CountItems());
        Assert.True(await IsAllowedAsync(_tester, items));
        Assert.Equal(["d"], (await FindAsync(ValueRange.Of("@north"))).Keys);
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => FindAsync(ValueRange.All.StartingWith("@north")));

        Task<IndexPage> FindAsync(ValueRange range) =>
            _tester.FindKeysAsync<IDeal>(new("First"), range, cancellationToken: Cancelled);
    }

    [Fact]
    public void The_ledger_shows_a_call_to_the_current_owners_of_its_grain()
    {
        var grains = new ExecutedGrains(typeof(OwnedDeal));
        ClientId ada = new(7),
            bob = new(8);
        grains.Call(GrainCall.SetRoles($"{ada}", Ada, []));
        grains.Call(GrainCall.SetRoles($"{bob}", Bob, []));

        var first = grains.Call(Share("@north"));
        Assert.Equal((true, false), ReadersOf(first));
        grains.Call(Share(Bob));
        Assert.Equal((false, true), ReadersOf(first));
        // One batch has the last call of one grain, and the first of the next.
        var both = grains.Submit(
            ExecutedGrains.Authority,
            Call(nameof(IDeal.Close), false).Encode(),
            Share(Ada).Encode()
        );
        Assert.Equal([(false, true), (false, true), (true, false)], both.Prepend(first).Select(ReadersOf));

        grains = grains.UpgradeTo([], typeof(NarrowDeal));
        Assert.Contains(
            "are being computed",
            Assert.Throws<OperationRejectedException>(() => ReadersOf(both[1])).Message
        );
        grains.RunScheduled();
        Assert.Equal((true, false), ReadersOf(both[1]));

        (bool, bool) ReadersOf(OperationResult call) =>
            (grains.IsInLedgerFor(ada, call), grains.IsInLedgerFor(bob, call));
        static GrainCall Share(string party) => Call(nameof(IDeal.Share), new[] { party });
        static GrainCall Call(string method, object argument) =>
            ExecutedGrains.CallOf<IDeal>(method, argument) with
            {
                Grain = "Deal",
            };
    }

    [Fact]
    public async Task A_former_owner_reads_nothing_and_a_new_owner_reads_the_whole_history()
    {
        await Deal.Share(Ada);
        await Deal.Share(Bob);

        Assert.Equal("", await ReadableByAsync(Ada));
        Assert.Equal(All, await ReadableByAsync(Bob));
        Assert.Equal(2, (await _tester.GetHistoryAsync<IDeal>("d", cancellationToken: Cancelled)).Entries.Count);
    }

    [Fact]
    public async Task A_subscription_fails_without_the_event_of_the_call_that_ends_its_ownership()
    {
        await Deal.Share(Ada);
        _tester.SignInAs(Ada);
        await using var events = _tester
            .WatchAsync<IDeal>("d", cancellationToken: Cancelled)
            .GetAsyncEnumerator(Cancelled);
        Assert.True(await events.MoveNextAsync());
        var next = events.MoveNextAsync().AsTask();

        await Deal.Share(Bob);

        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => next.WaitAsync(SafetyNet.Limit, Cancelled));
    }

    [Fact]
    public async Task A_grain_that_does_not_exist_has_no_owner_and_its_refusal_does_not_say_so()
    {
        Assert.Equal("", await ReadableByAsync(Eve, key: Eve));
        var before = await RefusalAsync();

        await _tester.GetGrain<IDeal>(Eve).Share(Ada);

        Assert.Equal(before, await RefusalAsync());

        async Task<string> RefusalAsync() =>
            (
                await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
                    _tester.GetStateAsync<IDeal>(Eve, Cancelled)
                )
            ).Message;
    }

    [Fact]
    public async Task A_deleted_grain_keeps_its_owners_and_whoever_makes_it_again_cannot_read_its_past()
    {
        await Deal.Share(Ada, Bob);
        await Deal.Close();
        Assert.Equal(All, await ReadableByAsync(Ada));

        await Deal.Share();
        await Deal.Share(Eve, Ada);
        Assert.Equal("entries 4 3, events 0 2", await PastOfAsync(Eve));
        Assert.Equal("entries 4 3 2 1, events 2 0 2", await PastOfAsync(Ada));
        Assert.Equal("entries 2 1, events 2 refused", await PastOfAsync(Bob));
        Assert.Equal("history values events", await ReadableByAsync(Bob));

        await Deal.Close();
        await Deal.Share(Bob);
        Assert.Equal("entries 5 4 3, events 0 2 refused", await PastOfAsync(Eve));
        Assert.Equal("entries 6 2 1, events 2 1", await PastOfAsync(Bob));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            _tester.GetHistoryAsync<IDeal>("d", new() { Number = 3 }, Cancelled)
        );
    }

    [Fact]
    public async Task A_former_owner_cannot_read_a_grain_that_one_call_makes_and_deletes()
    {
        await Deal.Share(Ada, Bob);
        await Deal.Close();
        await Deal.Close(); // records nothing
        Assert.Equal(All, await ReadableByAsync(Ada));

        await Deal.ShareAndClose(Eve, Eve, Eve);
        Assert.Equal("entries 2 1, events 2 refused", await PastOfAsync(Ada));

        await Deal.Share(Ada);
        Assert.Equal("entries 4 2 1, events 2 1", await PastOfAsync(Ada));
    }

    [Fact]
    public async Task Owning_a_new_grain_adds_no_old_values_to_the_history_that_a_role_shows()
    {
        await Deal.Share(Ada);
        await Deal.Close();
        await Deal.Share(Eve);

        _tester.SignInAs(Eve, "auditor");

        var history = await _tester.GetHistoryAsync<IDeal>("d", cancellationToken: Cancelled);
        Assert.Equal([true, false, false], history.Entries.Select(static entry => entry.Changes is not null));
        Assert.Equal([true, false, false], history.Entries.Select(static entry => entry.Events is not null));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            _tester.GetHistoryAsync<IDeal>("d", new() { Parts = HistoryParts.Values }, Cancelled)
        );
    }

    [Fact]
    public async Task A_later_owner_gets_no_event_of_a_grain_that_left_no_owners()
    {
        _tester = new(typeof(BriefDeal));
        await Deal.Share(Ada, Bob);
        await Deal.Close();
        await Deal.Share(Eve);

        UpgradeTo<OwnedDeal>();
        _tester.RunScheduledWork();

        Assert.Equal("entries , events 1", await PastOfAsync(Eve));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Reusing_a_key_very_often_takes_nothing_from_its_first_owner()
    {
        await Deal.Share(Ada, Ada, Ada);
        for (var round = 0; round < (2 * FormerOwners.MaxTenures) + 10; round++)
        {
            await Deal.Close();
            await Deal.Share(round % 2 == 0 ? Eve : Ada);
        }

        Assert.Contains(" 2 1, events 3 1 ", await PastOfAsync(Ada));
        Assert.All(_tester.Values.Range(Formats.ArrayOf<Tenure>(), FormerOwners.Prefix), static row =>
            Assert.Equal(FormerOwners.MaxTenures, row.Value.Length)
        );
    }

    [Fact]
    public async Task Erasing_the_history_gives_a_used_key_to_its_new_owners()
    {
        await Deal.Share(Ada);
        await Deal.Close();

        await Deal.ShareAnew(Eve);

        Assert.Equal(All, await ReadableByAsync(Eve));
        Assert.Single((await _tester.GetHistoryAsync<IDeal>("d", cancellationToken: Cancelled)).Entries);
        Assert.Equal("", await ReadableByAsync(Ada));
    }

    [Theory]
    [InlineData(typeof(OwnedDeal), true)]
    [InlineData(typeof(BriefDeal), false)]
    public async Task A_deleted_grain_without_a_past_leaves_no_owners(Type grain, bool erase)
    {
        _tester = new(grain);
        await Deal.Share(Bob);
        await Deal.Close();
        await Deal.Share(Ada);
        Assert.Contains(OwnerRows.Prefix, _tester.ExportRows(), StringComparison.Ordinal);

        await Deal.Close(erase);
        _tester.RunScheduledWork();

        Assert.DoesNotContain(OwnerRows.Prefix, _tester.ExportRows(), StringComparison.Ordinal);
        Assert.DoesNotContain(FormerOwners.Prefix, _tester.ExportRows(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task After_an_upgrade_or_import_adds_owners_each_grain_gets_them_without_a_call(bool isImport)
    {
        _tester = new(typeof(KeyedDeal));
        await Deal.Share(Ada);
        await _tester.GetGrain<IDeal>("closed").Share(Ada);
        await _tester.GetGrain<IDeal>("closed").Close();

        UpgradeTo<OwnedDeal>(isImport);

        await AssertPendingAsync(Ada);
        _tester.RunScheduledWork();
        Assert.Equal("", await ReadableByAsync("d"));
        Assert.Equal(All, await ReadableByAsync(Ada));
        await _tester.GetGrain<IDeal>("closed").Share(Eve);
        Assert.Equal("entries 3, events 1", await PastOfAsync(Eve, "closed"));
    }

    [Fact]
    public async Task An_upgrade_that_removes_the_owners_returns_to_the_key_and_the_old_owners_never_come_back()
    {
        await Deal.Share(Ada);

        UpgradeTo<KeyedDeal>();
        Assert.Equal("", await ReadableByAsync(Ada));
        Assert.Equal(All, await ReadableByAsync("d"));
        await Deal.Share(Bob);
        _tester.RunScheduledWork();
        Assert.DoesNotContain(OwnerRows.Prefix, _tester.ExportRows(), StringComparison.Ordinal);

        UpgradeTo<OwnedDeal>();
        await AssertPendingAsync(Ada);
        _tester.RunScheduledWork();
        Assert.Equal("", await ReadableByAsync(Ada));
        Assert.Equal(All, await ReadableByAsync(Bob));
    }

    [Fact]
    public async Task An_import_keeps_the_current_and_the_earlier_owners_unless_the_class_names_none()
    {
        await Deal.Share(Ada);
        await Deal.Close();
        await Deal.Share(Ada, Eve);
        var lines = _tester.ExportRows();

        _tester = new(typeof(OwnedDeal));
        _tester.Import(Import<OwnedDeal>(lines));
        _tester.RunScheduledWork();
        await Deal.Share(Eve);

        Assert.Equal("entries 2 1, events refused", await PastOfAsync(Ada));
        Assert.Equal("entries 4 3, events 1", await PastOfAsync(Eve));
        _tester.Import(Import<OwnedDeal>(Import<KeyedDeal>(lines)));
        _tester.RunScheduledWork();
        Assert.DoesNotContain(FormerOwners.Prefix, _tester.ExportRows(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("null")]
    [InlineData("[null,null]")]
    [InlineData("[\"ada\",null]")]
    public async Task An_import_refuses_malformed_owners(string json)
    {
        await Deal.Share(Ada);
        var lines = ReplaceOwners(_tester.ExportRows(), json);

        var refusal = Assert.Throws<InvalidDataException>(() => Import<OwnedDeal>(lines));

        Assert.Contains("cannot be imported", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("throw", "Deal.Owners throws InvalidOperationException for Deal/d.")]
    [InlineData("time", "Deal.Owners may only read")]
    [InlineData("random", "Deal.Owners may only read")]
    [InlineData("caller", "Deal.Owners may only read")]
    [InlineData("call", "Deal.Owners may only read")]
    [InlineData("write", "Deal.Owners may only read")]
    [InlineData("endless", "Deal.Owners may have at most 32 strings")]
    public async Task A_call_fails_and_keeps_the_owners_if_their_getter_breaks_a_rule(string fault, string message)
    {
        _tester = new(typeof(FaultyDeal));
        await Deal.Share(Ada);

        var failure = await Assert.ThrowsAsync<PbftOperationException>(() => Deal.Share(fault));

        Assert.Contains(message, failure.Message, StringComparison.Ordinal);
        Assert.Equal("state entries", await ReadableByAsync(Ada));
    }

    [Fact]
    public async Task A_grain_has_up_to_32_owners_of_up_to_320_characters()
    {
        string[] most = [.. Enumerable.Range(0, 32).Select(static number => $"{number:D320}")];

        await Deal.Share(most);

        await Assert.ThrowsAsync<PbftOperationException>(() => Deal.Share([.. most, Ada]));
        await Assert.ThrowsAsync<PbftOperationException>(() => Deal.Share(most[0] + "0"));
    }

    [Fact]
    public void A_class_is_refused_if_its_owners_come_from_a_field_that_is_not_stored() =>
        Assert.Contains(
            "Deal.Owners uses _cached of CachingDeal, which is not stored",
            Assert.Throws<NotSupportedException>(static () => new ReplicatedGrainTester(typeof(CachingDeal))).Message,
            StringComparison.Ordinal
        );

    /// <summary>Converts an export as <c>pbft cluster import</c> does, and exports the result.</summary>
    private static string Import<TDeal>(string lines)
    {
        var file = Path.GetTempFileName();
        try
        {
            File.WriteAllText(file, lines);
            return ImportTests.Export(ImportTests.ImportFile(file, [typeof(TDeal)]));
        }
        finally
        {
            File.Delete(file);
        }
    }

    private static async Task<bool> IsAllowedAsync(IPbftClient client, GrainCall call)
    {
        var result = (await client.QueryAsync([call.Encode()], Cancelled)).Results[0];
        if (result.Status != ExecutionStatus.Done)
            Assert.Contains("may not", $"{result}", StringComparison.Ordinal);
        return result.Status == ExecutionStatus.Done;
    }

    /// <summary>Lists each built-in call that reads one grain. A proof is such a call, which is ordered.</summary>
    private static (string Name, GrainCall Call)[] ReadsOf(string key) =>
        [
            ("exists", GrainCall.Exists("Deal", key)),
            ("state", GrainCall.GetState("Deal", key)),
            ("entries", GrainCall.ReadEntries("Deal", key, new("notes", RangeQuery.All, null, 1))),
            ("history", GrainCall.ReadHistory("Deal", key, new())),
            ("values", GrainCall.ReadHistory("Deal", key, new() { Parts = HistoryParts.Values })),
            ("events", GrainCall.ReadEvents("Deal", key, after: null)),
            ("latest", GrainCall.LatestEvent("Deal", key)),
            ("wait", GrainCall.WaitForEvents("Deal", key, after: default)),
        ];

    private static async Task<string> ReadableAsync(IPbftClient client, string key = "d")
    {
        List<string> allowed = [];
        foreach (var (name, call) in ReadsOf(key))
        {
            if (await IsAllowedAsync(client, call))
                allowed.Add(name);
        }

        return string.Join(' ', allowed);
    }

    private Task<string> ReadableByAsync(string name, string key = "d")
    {
        _tester.SignInAs(name);
        return ReadableAsync(_tester, key);
    }

    private static string ReplaceOwners(string lines, string json) =>
        string.Join(
            '\n',
            lines
                .Split('\n')
                .Select(line =>
                    line.Contains(OwnerRows.Prefix, StringComparison.Ordinal)
                        ? $"{line[..line.IndexOf("\"json\"", StringComparison.Ordinal)]}\"json\":{json}}}"
                        : line
                )
        );

    /// <summary>Lists the numbers of the entries that a client gets in pages of one, and the parties of each event.</summary>
    private async Task<string> PastOfAsync(string name, string key = "d")
    {
        _tester.SignInAs(name);
        List<long> entries = [];
        for (HistoryQuery? query = new() { Limit = 1 }; query is not null; )
        {
            var page = await _tester.GetHistoryAsync<IDeal>(key, query, Cancelled);
            entries.AddRange(page.Entries.Select(static entry => entry.Number));
            query = page.Next is null ? null : query with { After = page.Next };
        }

        List<string> events = [];
        for (EventPage? page = null; page?.HasMore != false; )
        {
            var read = GrainCall.ReadEvents("Deal", key, page?.Position);
            if (!await IsAllowedAsync(_tester, read))
            {
                events.Add("refused");
                break;
            }

            page = await new GrainClient(_tester).ReadAsync<EventPage>(read, Cancelled);
            events.AddRange(page.Events.Select(static published => $"{published.Data.GetProperty("parties")}"));
        }

        return $"entries {string.Join(' ', entries)}, events {string.Join(' ', events)}";
    }

    /// <summary>Requires the passing error for each read of one grain.</summary>
    private async Task AssertPendingAsync(string name, string key = "d")
    {
        _tester.SignInAs(name);
        foreach (var (_, call) in ReadsOf(key))
            await Assert.ThrowsAsync<PbftIndexNotReadyException>(() =>
                new GrainClient(_tester).AskAsync(call, isReadOnly: true, Cancelled)
            );
    }

    /// <summary>Replaces the tester, after the check of an upgrade.</summary>
    private void UpgradeTo<TDeal>(bool isImport = false)
    {
        var lines = isImport ? Import<TDeal>(_tester.ExportRows()) : _tester.ExportRows();
        _tester = new(typeof(TDeal));
        _tester.Import(lines);
    }
}
