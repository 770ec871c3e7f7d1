using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Server;
using OrleansPbft.Services;
using OrleansPbft.Testing;
using static OrleansPbft.ReplicatedGrains.Tests.Indexes.AssetTester;

namespace OrleansPbft.ReplicatedGrains.Tests.Indexes;

public sealed class IndexFillTests
{
    private static readonly ValueRange Ann = ValueRange.Of("ann");
    private static readonly OperationContext Later = new(
        new(1),
        new(2_000_000_000_000_000),
        new(9999),
        0,
        0,
        FormatVersions.Newest
    );

    [Fact]
    public async Task A_call_that_needs_a_filling_index_leaves_its_id_unsettled()
    {
        var tester = Start<TrimmingAsset>(await StoreAsync<PlainAsset>(["ann"]));
        var asset = tester.Asset("0").WithCallId("a");

        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() =>
            asset.StoreAndFind(new("ann"), "ann")
        );
        Assert.IsType<PbftIndexNotReadyException>(unknown.InnerException);
        tester.RunScheduledWork();
        await asset.StoreAndFind(new("ann"), "ann");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_fill_shows_its_progress_and_survives_writes_restarts_and_a_second_upgrade()
    {
        var tester = Start<TrimmingAsset>(await StoreAsync<PlainAsset>(Enumerable.Repeat("ann", 250)));
        var owners = Enumerable.Range(0, 250).ToDictionary(static number => $"{number}", static string? (_) => "ann");
        var random = new Random(1);
        for (var slices = 0; slices < 2; slices++)
        {
            var refusal = await Assert.ThrowsAsync<PbftIndexNotReadyException>(() => tester.PageAsync(Ann));
            Assert.Contains(
                $"scanned {slices * IndexFill.MaxSliceGrains} grains",
                refusal.Message,
                StringComparison.Ordinal
            );
            await Assert.ThrowsAsync<PbftIndexNotReadyException>(() => tester.Asset("0").Find("ann"));
            tester.PollOnce();
            foreach (var owner in random.GetItems(["ann", "bob", null], 60))
            {
                var key = $"{random.Next(300)}";
                owners[key] = owner;
                await tester.Asset(key).Store(owner is null ? null : new(owner));
            }

            tester = Start<TrimmingAsset>(tester);
        }

        tester = Start<ExtendedAsset>(tester);
        Assert.Equal(new("Owner", IndexState.Filling, 200, 0), await tester.StatusAsync());
        tester.RunScheduledWork();

        var expected = owners
            .Where(static asset => asset.Value is not null)
            .OrderBy(static asset => asset.Value + asset.Key, StringComparer.Ordinal);
        Assert.Equal(
            string.Join(' ', expected.Select(static asset => asset.Key)),
            await tester.FindAsync(ValueRange.All)
        );
    }

    [Fact]
    public async Task An_index_is_filled_again_only_if_the_code_of_its_getter_changes()
    {
        var old = await StoreAsync<TrimmingAsset>("a nn", "a-nn");
        Assert.Equal("0", await Start<ExtendedAsset>(old).FindAsync(Ann));

        var changed = Start<HyphenAsset>(old);

        await Assert.ThrowsAsync<PbftIndexNotReadyException>(() => changed.PageAsync(Ann));
        changed.RunScheduledWork();
        Assert.Equal("1", await changed.FindAsync(Ann));
    }

    [Fact]
    public async Task An_upgrade_that_changes_values_through_a_service_needs_another_version()
    {
        var old = await StoreAsync<ServiceAsset>("an");

        var refusal = Assert.Throws<InvalidDataException>(() => Start<ServiceAsset>(old, static owner => owner + "n"));
        var next = Start<VersionedAsset>(old, static owner => owner + "n");
        next.RunScheduledWork();

        Assert.Matches("Asset/0: the index Owner .* Raise the Version", refusal.Message);
        Assert.Equal("0", await next.FindAsync(Ann));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_index_that_is_removed_and_added_again_has_the_writes_in_between(bool wasFilled)
    {
        var first = Start<IndexedAsset>(await StoreAsync<PlainAsset>("ann", "bob"));
        if (wasFilled)
            first.RunScheduledWork();
        var without = Start<PlainAsset>(first);
        await without.Asset("0").Store(null);
        await without.Asset("1").Store(new("ann"));

        var again = Start<IndexedAsset>(without);
        again.RunScheduledWork();
        without.RunScheduledWork();

        Assert.Equal("1", await again.FindAsync(Ann));
        Assert.DoesNotContain("~index", without.ExportRows(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_removed_index_leaves_no_term_of_any_grain()
    {
        var indexed = Start<IndexedAsset>(await StoreAsync<IndexedAsset>([.. Enumerable.Repeat("ann", 250)]));
        Assert.Contains("~meta/Asset/", indexed.ExportRows(), StringComparison.Ordinal);

        var without = Start<PlainAsset>(indexed);
        without.RunScheduledWork();

        Assert.DoesNotContain("~meta/Asset/", without.ExportRows(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_grain_whose_getter_fails_is_reported_until_a_call_repairs_it()
    {
        var tester = StartUnchecked<FaultyAsset>(await StoreAsync<PlainAsset>("ann", "throw", "loop", "caller", "ann"));

        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);

        Assert.Equal("0 4", await tester.FindAsync(ValueRange.All.AllowIncomplete()));
        Assert.Equal(3, (await tester.PageAsync(Ann.AllowIncomplete())).Unindexed);
        await tester.Asset("1").Store(new("ann"));
        await tester.Asset("2").Store(null);
        tester = Start<FaultyAsset>(tester);
        Assert.Equal("0 1 4", await tester.FindAsync(Ann.AllowIncomplete()));
        Assert.Equal(new("Owner", IndexState.Ready, 5, 1), await tester.StatusAsync());
        Assert.Equal(
            ["3"],
            (await tester.ListUnindexedKeysAsync<IAsset>(new("Owner"), cancellationToken: Cancelled)).Keys
        );
    }

    [Fact]
    public async Task A_grain_on_which_the_replicas_differ_does_not_stop_the_fill()
    {
        var runs = 0;
        var tester = Start<ServiceAsset>(await StoreAsync<PlainAsset>("ann", "ann", "differ", "ann"), owner =>
            owner == "differ" ? $"{runs++}" : owner
        );

        for (var round = 0; round <= IndexFill.MaxPostponements; round++)
        {
            Assert.Throws<ReplicasDisagreeException>(tester.RunScheduledWork);
            tester.Time += TimeSpan.FromHours(1);
        }

        tester.RunScheduledWork();
        Assert.Equal("0 1 3", await tester.FindAsync(ValueRange.All.AllowIncomplete()));
        Assert.Equal(1, (await tester.StatusAsync()).Unindexed);
    }

    [Fact]
    public async Task A_default_from_the_clock_is_indexed_only_once_a_call_has_stored_it()
    {
        var tester = StartUnchecked<DatedAsset>(await StoreAsync<PlainAsset>("ann"));

        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);
        Assert.Equal(1, (await tester.StatusAsync("Created")).Unindexed);
        await tester.Asset("new").Store(new("ann"));

        Assert.Equal("0 new", await tester.Asset("0").Find("ann"));
        Assert.Equal("0 new", await tester.FindAsync(ValueRange.Of(tester.Time.UtcDateTime), "Created"));
    }

    [Fact]
    public async Task A_one_way_call_waits_for_the_index_that_it_queries()
    {
        var old = await StoreAsync<PlainAsset>("ann", "ann");
        old.Time -= TimeSpan.FromSeconds(1);
        await old.Asset("counter").CountLater("ann");
        var tester = Start<IndexedAsset>(old);

        tester.PollOnce();
        Assert.Single(new WorkStore(tester.Values).All, static work => work.Hold is not null);
        tester.RunScheduledWork();

        Assert.Equal("counter", await tester.FindAsync(ValueRange.Of(("red", 2)), "Look"));
    }

    [Fact]
    public async Task A_fill_begins_without_a_call_and_pauses_while_the_state_is_full()
    {
        var clock = new WorkClock();
        var service = Restore<TrimmingAsset>(await StoreAsync<PlainAsset>("ann"), clock);
        Assert.Equal(new(0), clock.Next.Due);
        clock.OnPolled(null, hasRun: true); // as when the journal of the earlier version is replayed
        service.EndBatch();
        Assert.NotEqual(Instant.Never, clock.Next.Due);
        Assert.Equal(IndexState.Filling, StatusOf(service).State);

        Poll(service, Later with { IsStateFull = true });
        Assert.Equal(new("Owner", IndexState.Paused, 0, 0), StatusOf(service));

        Poll(service, Later with { Timestamp = clock.Next.Due });
        Assert.Equal(new("Owner", IndexState.Ready, 1, 0), StatusOf(service));
        Assert.Equal(Instant.Never, clock.Next.Due);
    }

    [Fact]
    public async Task A_failed_call_begins_a_new_index_too_but_a_discarded_trial_does_not()
    {
        var service = Restore<TrimmingAsset>(await StoreAsync<PlainAsset>("ann"), clock: null);
        var runner = service.CreateRunner(service.Options, static (_, _, _) => { });
        var before = service.State.Save();
        runner.Open(service.State);

        var failing = new GrainCall("Asset", "0", "NoSuchMethod", []);
        var first = Run(failing);
        var outcome = first.Outcome.ToArray();
        Assert.NotEmpty(first.Changes);
        Assert.Empty(Run(GrainCall.WhoAmI).Changes);
        service.State.RollbackTo(before);
        runner.Open(service.State);

        Assert.Equal(outcome, Run(failing).Outcome.ToArray());

        TriedCall Run(GrainCall call) => runner.Run(call.Encode(), Later, monitor: null);
    }

    [Fact]
    public async Task The_operator_learns_of_a_fill_and_of_unindexed_grains_until_they_are_repaired()
    {
        var service = Restore<FaultyAsset>(await StoreAsync<PlainAsset>("throw", "ann"), clock: null);
        var query = GrainCall.FindKeys("Asset", "Owner", Ann.Query, after: null, limit: 1);
        var refusal = Assert.ThrowsAny<OperationRejectedException>(() => service.Inspect(query));
        Assert.IsType<PbftIndexNotReadyException>(GrainCaller.Translate(refusal));

        Poll(service, Later);
        Assert.Equal(1, service.UnindexedGrains);

        service.Apply(new GrainCall("Asset", "0", "Store", [JsonElement.Parse("null")]).Encode(), Later);
        service.EndBatch();
        Assert.Equal(0, service.UnindexedGrains);
    }

    [Fact]
    public async Task An_import_during_a_fill_begins_the_fill_again()
    {
        var filling = Start<HyphenAsset>(await StoreAsync<TrimmingAsset>("ann", "bob"));
        var lines = filling
            .ExportRows()
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(ExportedEntry.Parse)
            .ToList();
        var store = new OrderedStore();
        var import = new GrainImport(
            ClassesOf<HyphenAsset>(),
            store,
            new() { Cluster = new(4) },
            GrainFeatures.CreateChecked()
        );

        lines.ForEach(line => import.Write(line.Entry));
        import.EndWriting();
        lines.ForEach(line => import.Check(line.Entry));

        Assert.DoesNotContain(store.State.Rows, static row => row.KeySpan.IndexOf("~index"u8) >= 0);
        Assert.DoesNotContain(store.State.Rows, static row => row.KeySpan.IndexOf("~meta/Asset/"u8) >= 0);
        var tester = Start<HyphenAsset>();
        tester.Import(TestReplica.Export(store.State));
        tester.RunScheduledWork();
        Assert.Equal("0", await tester.FindAsync(Ann));
    }

    [Fact]
    public async Task A_page_scans_only_its_rows_and_a_write_scans_none()
    {
        var service = Restore<IndexedAsset>(await StoreAsync<IndexedAsset>(Enumerable.Repeat("ann", 100)), clock: null);
        var runner = (GrainRunner)
            service.CreateRunner(service.Options, static (_, _, failure) => Assert.Fail($"{failure}"));
        runner.Open(service.State);
        var before = service.State.RowsScanned;

        runner.Inspect(GrainCall.FindKeys("Asset", "Owner", Ann.Query, KeyBounds.CursorOf("ann\0\05"), limit: 10));
        Assert.Equal(2 + 10 + 1, service.State.RowsScanned - before); // two seeks, the page, and whether there is more

        Assert.Equal(0, CountWrites("ann"));
        before = service.State.RowsScanned;
        Assert.Equal(1 + 1, CountWrites("bob")); // the import has left the metadata in its own row
        Assert.Equal(1, CountWrites("cy"));
        Assert.Equal(before, service.State.RowsScanned);

        int CountWrites(string owner)
        {
            var facts = JsonSerializer.SerializeToElement(new Facts(owner), GrainClient.Json);
            return runner
                .Run(new GrainCall("Asset", "0", "Store", [facts]).Encode(), Later, monitor: null)
                .Changes.Length;
        }
    }

    /// <summary>A faulty primary can choose such a timestamp.</summary>
    [Fact]
    public async Task An_index_can_be_replaced_at_the_instant_at_which_its_postponed_fill_is_due()
    {
        var runs = 0;
        var plain = await StoreAsync<PlainAsset>(Enumerable.Repeat("ann", 150).Append("differ"));
        var filling = Start<ServiceAsset>(plain, owner => owner == "differ" ? $"{runs++}" : owner);
        Assert.Throws<ReplicasDisagreeException>(filling.RunScheduledWork);
        var fill = Assert.Single(new WorkStore(filling.Values).All);
        Assert.Equal(1, fill.Postponements);
        var next = Start<IndexedAsset>();
        next.Time = DateTimeOffset.UnixEpoch.AddTicks(fill.Due * TimeSpan.TicksPerMicrosecond);

        next.Import(filling.ExportRows());
        next.RunScheduledWork();

        Assert.Equal(IndexState.Ready, (await next.StatusAsync()).State);
        Assert.Empty(new WorkStore(next.Values).All);
    }

    [Fact]
    public async Task The_removal_of_an_index_ends_a_slice_early_if_the_keys_are_long()
    {
        var indexed = Start<IndexedAsset>();
        for (var number = 0; number < GrainScan.MaxSliceGrains; number++)
            await indexed.Asset($"{number}".PadLeft(1_000, 'k')).Store(new("ann"));
        var plain = Start<PlainAsset>(indexed);

        plain.PollOnce();
        plain.PollOnce();

        Assert.InRange(plain.Values.Keys("~meta/Asset/").Count(), 1, GrainScan.MaxSliceGrains - 1);
        plain.RunScheduledWork();
        Assert.Empty(plain.Values.Keys("~meta/Asset/"));
    }

    /// <summary>Stores an asset for each owner, with keys from 0.</summary>
    private static async Task<ReplicatedGrainTester> StoreAsync<TAsset>(params IEnumerable<string> owners)
    {
        var tester = Start<TAsset>();
        foreach (var (number, owner) in owners.Index())
            await tester.Asset($"{number}").Store(new(owner));
        return tester;
    }

    private static GrainClasses ClassesOf<TAsset>() =>
        new([typeof(TAsset)], new ServiceCollection().BuildServiceProvider());

    private static ReplicatedGrainService Restore<TAsset>(ReplicatedGrainTester old, WorkClock? clock)
    {
        var classes = ClassesOf<TAsset>();
        var service = new ReplicatedGrainService(classes, clock) { Options = new() { Cluster = new(4) } };
        service.Restore(new TestReplica(classes).Parse(old.ExportRows()));
        return service;
    }

    private static void Poll(ReplicatedGrainService service, OperationContext context)
    {
        for (var items = 0; items < 3; items++)
            service.Apply(GrainCall.Remind.Encode(), context);
        service.EndBatch();
    }

    private static IndexStatus StatusOf(ReplicatedGrainService service) =>
        service.Inspect(GrainCall.ListIndexes("Asset"))[0].Deserialize<IndexStatus>(GrainClient.Json)!;
}
