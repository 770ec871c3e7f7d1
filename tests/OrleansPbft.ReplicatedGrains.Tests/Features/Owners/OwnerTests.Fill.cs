using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests.Owners;

// The tests of the scan that computes owners again.
public sealed partial class OwnerTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_owner_that_a_new_getter_leaves_out_never_reads_again(bool isImport)
    {
        await Deal.Share(Ada, Bob);
        await _tester.GetGrain<IDeal>("closed").Share(Ada, Bob);
        await _tester.GetGrain<IDeal>("closed").Close();

        UpgradeTo<NarrowDeal>(isImport);

        await AssertPendingAsync(Bob);
        await AssertPendingAsync(Eve, "none"); // so that the answer does not tell which grains exist
        _tester.IsStateFull = true;
        _tester.RunScheduledWork();
        _tester.IsStateFull = false;
        Assert.Equal(All, await ReadableByAsync(Ada));
        Assert.Equal("", await ReadableByAsync(Bob));
        Assert.Equal(All, await ReadableByAsync(Bob, "closed"));
    }

    [Theory]
    [InlineData("scan")]
    [InlineData("call")]
    [InlineData("import")]
    public async Task Adding_owners_gives_them_no_past_of_a_deleted_grain(string how)
    {
        _tester = new(typeof(KeyedDeal));
        await Deal.Share(Ada);
        await Deal.Close();
        await Deal.Share(Eve, "d");
        await Deal.Share(Eve, "d", Bob);
        await _tester.GetGrain<IDeal>("kept").Share(Ada);

        UpgradeTo<OwnedDeal>(isImport: how == "import");
        if (how == "call")
            await Deal.CountItems();
        else
            _tester.RunScheduledWork();

        Assert.Equal($"entries 4 3, events {(how == "import" ? "" : "2 3")}", await PastOfAsync(Eve));
        Assert.Equal($"entries 4 3 2 1, events {(how == "import" ? "" : "1 2 3")}", await PastOfAsync("d"));
        _tester.RunScheduledWork();
        Assert.StartsWith("entries 1,", await PastOfAsync(Ada, "kept"));
    }

    [Fact]
    public async Task Without_a_history_added_owners_get_the_events_from_the_upgrade_on()
    {
        _tester = new(typeof(SilentDeal));
        await Deal.Share(Ada);
        await Deal.Close();
        await Deal.Share(Eve, Bob);

        UpgradeTo<OwnedDeal>();
        await Deal.Share(Eve, Bob, Ada);

        Assert.Equal("entries 1, events 3", await PastOfAsync(Eve));
    }

    [Fact]
    public async Task An_upgrade_that_keeps_the_getter_interrupts_no_read()
    {
        await Deal.Share(Ada);

        UpgradeTo<OwnedDeal>();

        Assert.Equal(All, await ReadableByAsync(Ada));
        Assert.Empty(new WorkStore(_tester.Values).All);
    }

    [Fact]
    public async Task Deleting_a_grain_ahead_of_the_scan_keeps_no_outdated_owner()
    {
        await Deal.Share(Ada, Bob);
        UpgradeTo<NarrowDeal>();

        await Deal.Close();

        _tester.RunScheduledWork();
        Assert.Equal(All, await ReadableByAsync(Ada));
        Assert.Equal("", await ReadableByAsync(Bob));
    }

    [Fact]
    public async Task An_owner_reads_once_the_scan_has_reached_its_grain_and_a_second_upgrade_begins_anew()
    {
        for (var number = 0; number <= GrainScan.MaxSliceGrains; number++)
            await _tester.GetGrain<IDeal>($"{number:D3}").Share(Ada, Bob);
        UpgradeTo<NarrowDeal>();

        _tester.Run(GrainCall.Remind, isReadOnly: false);

        Assert.Equal(All, await ReadableByAsync(Ada, "099"));
        await AssertPendingAsync(Ada, "100");
        UpgradeTo<OwnedDeal>();
        _tester.RunScheduledWork();
        Assert.Equal(All, await ReadableByAsync(Bob, "099"));
        Assert.Equal(All, await ReadableByAsync(Bob, "100"));
    }

    [Fact]
    public async Task An_import_computes_the_owners_that_its_lines_lack_or_get_wrong()
    {
        await Deal.Share(Ada);
        var (id, lines) = (
            _tester.Values.Get(Formats.ArrayOf<OwnersGetter>(), OwnerRows.GettersKey)![0].Id,
            _tester.ExportRows()
        );
        var withoutOwners = string.Join(
            '\n',
            lines.Split('\n').Where(static line => !line.Contains("~owner", StringComparison.Ordinal))
        );

        foreach (var edited in new[] { withoutOwners, ReplaceOwners(lines, $"[[\"{Eve}\"],null,{id}]") })
        {
            _tester = new(typeof(OwnedDeal));
            _tester.Import(Import<OwnedDeal>(edited));
            await AssertPendingAsync(Eve);
            _tester.RunScheduledWork();

            Assert.Equal(All, await ReadableByAsync(Ada));
            Assert.Equal("", await ReadableByAsync(Eve));
        }
    }

    [Fact]
    public async Task A_new_getter_that_fails_is_refused_and_admits_nobody_if_it_is_installed_nevertheless()
    {
        await Deal.Share(Ada, "throw");
        var lines = _tester.ExportRows();
        _tester = new(typeof(FaultyDeal));

        Assert.Contains(
            "Deal/d: its owners cannot be computed",
            Assert.Throws<InvalidDataException>(() => _tester.Import(lines)).Message
        );
        Assert.Contains(
            "Deal/d: its owners cannot be computed",
            Assert.Throws<InvalidDataException>(() => Import<FaultyDeal>(lines)).Message
        );

        _tester.ImportUnchecked(lines);
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        _tester.SignInAs(Ada);
        var unknown = await Assert.ThrowsAsync<PbftIndexNotReadyException>(() =>
            _tester.GetStateAsync<IDeal>("d", Cancelled)
        );
        Assert.Contains("their getter has failed", unknown.Message);
        await Deal.Share(Ada);
        Assert.Equal("state entries", await ReadableByAsync(Ada));
    }

    [Fact]
    public async Task An_upgrade_that_changes_owners_through_a_service_is_refused()
    {
        _tester = Start(static party => party);
        await Deal.Share(Ada);

        var refusal = Assert.Throws<InvalidDataException>(() => Start(static _ => Bob).Import(_tester.ExportRows()));

        Assert.Contains("Deal/d: its stored owners differ", refusal.Message);

        static ReplicatedGrainTester Start(Func<string, string> convert) =>
            new(new ServiceCollection().AddSingleton(convert).BuildServiceProvider(), typeof(ServiceDeal));
    }

    [Fact]
    public void Format_1_writes_no_new_row_and_raising_it_computes_the_owners_without_a_call()
    {
        ProtocolOptions first = new()
        {
            Cluster = new(4),
            LedgerMiB = 16,
            FormatVersion = 1,
        };
        var grains = new ExecutedGrains(replicas: 1, first, new ServiceCollection(), typeof(OwnedDeal));
        ClientId ada = new(7),
            bob = new(8),
            eve = new(9);
        foreach (var (client, name) in new[] { (ada, Ada), (bob, Bob), (eve, Eve) })
            grains.Call(GrainCall.SetRoles($"{client}", name, []));
        Call(nameof(IDeal.Share), new[] { Ada, Bob });
        Call(nameof(IDeal.Close), false);
        Call(nameof(IDeal.Share), new[] { Eve, Ada, Bob });
        grains.RunScheduled();
        Assert.Contains(
            $"[[\"{Ada}\",\"{Bob}\",\"{Eve}\"],[\"{Ada}\",\"{Bob}\"]]}}",
            TestReplica.Export(grains.Service.State)
        );
        Assert.DoesNotContain(grains.Service.Values.Keys("~"), static key =>
            GrainRows.KindOf($"~{key}")!.FormatVersion > 1
        );

        grains = grains.UpgradeTo(first with { FormatVersion = 2 }, [], typeof(OwnedDeal));
        Assert.Contains("are being computed", RefusalOf(ada, GrainCall.GetState("Deal", "a")));
        grains.RunScheduled();

        Assert.Null(RefusalOf(eve, GrainCall.GetState("Deal", "a")));
        Call(nameof(IDeal.Close), false);
        Call(nameof(IDeal.Share), new[] { "@other" });
        var oldest = GrainCall.ReadHistory("Deal", "a", new() { Number = 1 });
        Assert.Equal((null, null), (RefusalOf(ada, oldest), RefusalOf(bob, oldest)));
        Assert.Contains("may not read", RefusalOf(eve, oldest));

        void Call(string method, object argument) =>
            grains.Call(ExecutedGrains.CallOf<IDeal>(method, argument) with { Grain = "Deal" });
        string? RefusalOf(ClientId reader, GrainCall read) =>
            Record.Exception(() => grains.Service.Query(read.Encode(), reader))?.Message;
    }
}
