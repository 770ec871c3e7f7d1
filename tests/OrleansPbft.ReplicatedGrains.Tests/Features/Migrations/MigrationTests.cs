using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains.Tests.Indexes;
using OrleansPbft.Server;
using OrleansPbft.Testing;
using static OrleansPbft.ReplicatedGrains.Tests.Migrations.Members;

namespace OrleansPbft.ReplicatedGrains.Tests.Migrations;

public sealed class MigrationTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_migration_runs_once_without_a_caller_before_a_call_sees_the_grain()
    {
        var tester = Upgrade<Split>(await StoreAsync("Ada Lovelace", "Alan Turing"));
        tester.SignInAs("visitor");

        Assert.Equal("Lovelace, Ada 0 0", await Member(tester, 0).Describe());
        Assert.Equal("Turing, Alan 0 0", await Member(tester, 0).Ask("1"));
        await Member(tester, 2).Join("Grace", 0);
        tester.RunScheduledWork();

        Assert.Equal("Lovelace, Ada 0 0", await Member(tester, 0).Describe());
        Assert.Equal("Turing, Alan 0 0", await Member(tester, 1).Describe());
        Assert.Equal("new, Grace 0 0", await Member(tester, 2).Describe());
        Assert.DoesNotContain("Ada Lovelace", tester.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_scan_migrates_quiet_grains_and_goes_on_after_a_restart()
    {
        var tester = Upgrade<Split>(await StoreAsync([.. Enumerable.Repeat("Ada Lovelace", 130)]));
        while (await StatusAsync(tester) is { IsScanning: true, Scanned: 0 }) // the fill of the index has its turn too
            tester.PollOnce();
        var begun = await StatusAsync(tester);

        tester = Upgrade<Split>(tester);
        tester.RunScheduledWork();

        Assert.Equal((1, true, 100), (begun.Version, begun.IsScanning, begun.Scanned));
        Assert.True(await StatusAsync(tester) is { IsScanning: false, Scanned: 130, Failed: 0 });
        Assert.Equal(130, (await FindAsync(tester, "Lovelace")).Keys.Count);
    }

    [Fact]
    public async Task No_read_shows_a_grain_before_its_migration()
    {
        var tester = Upgrade<Split>(await StoreAsync("Ada Lovelace"));
        var scan = GrainCall.ScanValues(["ClubMember/$fields"], seen: null, after: "");

        await Assert.ThrowsAsync<PbftIndexNotReadyException>(() => FindAsync(tester, "Lovelace"));
        Assert.All(
            [
                GrainCall.GetState("ClubMember", "0"),
                GrainCall.ReadEntries("ClubMember", "0", new("payments", ValueRange.All.Query, null, 10)),
                scan,
            ],
            read => Assert.Throws<PbftMigrationPendingException>(() => tester.Run(read, isReadOnly: true))
        );
        tester.RunScheduledWork();

        Assert.Equal(["0"], (await FindAsync(tester, "Lovelace")).Keys);
        tester.Run(scan, isReadOnly: true);
    }

    [Fact]
    public async Task A_failed_migration_keeps_its_grain_and_its_work_until_the_next_upgrade_corrects_it()
    {
        var old = await StoreAsync("Ada Lovelace", "Euclid", "Alan Turing");
        await Member(old, 1).Remind();
        var tester = Upgrade<Split>(old);

        var (failure, cause) = (Assert.Throws<PbftOperationException>(tester.RunScheduledWork), tester.LastFailure);
        var refusal = Assert.Throws<PbftMigrationPendingException>(() =>
            tester.Run(GrainCall.GetState("ClubMember", "1"), isReadOnly: true)
        );
        var status = await StatusAsync(tester);
        await Assert.ThrowsAsync<PbftIndexNotReadyException>(() => FindAsync(tester, "Euclid"));
        var page = await FindAsync(tester, "Euclid", allowsIncomplete: true);
        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() =>
            Member(tester, 0).WithCallId("a").Ask("1")
        );
        Assert.Equal("Turing, Alan 0 0", await Member(tester, 2).Describe());
        tester = Upgrade<Corrected>(tester);
        tester.Time += TimeSpan.FromSeconds(2);
        tester.RunScheduledWork();

        Assert.Equal(
            new("1", 1, "ClubMember.SplitName failed with IndexOutOfRangeException."),
            Assert.Single(status.Failures)
        );
        Assert.StartsWith("ClubMember/1: ", failure.Message, StringComparison.Ordinal);
        Assert.IsType<IndexOutOfRangeException>(cause);
        Assert.Contains(
            "Held for it: ReceiveReminder waits for the migration 1",
            refusal.Message,
            StringComparison.Ordinal
        );
        Assert.Equal((0, 1), (page.Keys.Count, page.Unindexed));
        Assert.IsType<PbftMigrationPendingException>(unknown.InnerException);
        Assert.Equal(0, (await StatusAsync(tester)).Failed);
        Assert.Equal("Euclid,  0 0!", await Member(tester, 0).WithCallId("a").Ask("1"));
        Assert.True(await FindAsync(tester, "Euclid") is { Keys: ["1"], Unindexed: 0 });
    }

    [Fact]
    public async Task A_signed_call_that_waits_for_a_migration_leaves_its_id_unsettled()
    {
        var old = await StoreAsync("large");
        await Member(old, 0).Join("large", 320);
        var tester = Upgrade<Paged>(old);
        var member = tester.EnrollSigningUser("ada@club").GetGrain<IClubMember>("0");

        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() => member.WithCallId("a").Join("", 0));
        await Assert.ThrowsAsync<PbftMigrationPendingException>(member.Describe);
        tester.RunScheduledWork();

        Assert.IsType<PbftMigrationPendingException>(unknown.InnerException);
        await member.WithCallId("a").Join("", 0);
    }

    [Fact]
    public async Task The_operator_learns_of_failed_grains_and_their_errors()
    {
        var classes = new GrainClasses([typeof(Split), typeof(Till)], new ServiceCollection().BuildServiceProvider());
        var service = new ReplicatedGrainService(classes, clock: null) { Options = new() { Cluster = new(4) } };
        var tester = Upgrade<Split>(await StoreAsync("Ada Lovelace", "Euclid"));
        service.Restore(new TestReplica(classes).Parse(tester.Export()));

        for (var sequence = 9000; sequence < 9005; sequence++)
            service.Apply(
                GrainCall.Remind.Encode(),
                new(new(1), new(2_000_000_000_000_000), new(sequence), 0, 0, FormatVersions.Newest)
            );
        service.EndBatch();

        var status = service.Inspect(GrainCall.GetMigrationStatus("ClubMember", after: null));
        var refusal = Assert.ThrowsAny<OperationRejectedException>(() =>
            service.CopyRecord(new("ClubMember", "1")).Inspect(GrainCall.GetState("ClubMember", "1"))
        );
        Assert.Equal(1, service.UnmigratedGrains);
        Assert.Contains(nameof(IndexOutOfRangeException), $"{status}", StringComparison.Ordinal);
        Assert.IsType<PbftMigrationPendingException>(GrainCaller.Translate(refusal));
    }

    [Fact]
    public async Task Large_collections_move_in_pages_and_each_page_runs_once()
    {
        var old = await StoreAsync("small", "large");
        await Member(old, 0).Join("small", 3);
        await Member(old, 1).Join("large", 320);
        var tester = Upgrade<Paged>(old);

        Assert.Equal("small 3 3 True", await Member(tester, 0).Describe());
        await Assert.ThrowsAsync<PbftMigrationPendingException>(Member(tester, 1).Describe);
        tester.RunScheduledWork();

        Assert.Equal("large 320 320 True", await Member(tester, 1).Describe());
        Assert.Equal("323", await tester.GetGrain<IClubTill>("till").Describe());
        Assert.DoesNotContain("$page", tester.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_failed_page_changes_nothing_and_purges_nothing()
    {
        var old = await StoreAsync("fails");
        await Member(old, 0).Join("fails", 200);
        var tester = Upgrade<Paged>(old);

        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);
        tester = Upgrade<Paged>(tester);
        tester.Time += TimeSpan.FromHours(1);
        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);

        Assert.Equal(new("0", 2, "No."), Assert.Single((await StatusAsync(tester)).Failures));
        Assert.Equal("100", await tester.GetGrain<IClubTill>("till").Describe());
        Assert.Equal(201, tester.Export().Split("a-secret-note").Length);
        Assert.Contains("\"fails\"", tester.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_scan_purges_retired_fields_and_members_of_entries()
    {
        var old = await StoreAsync("Ada Lovelace");
        await Member(old, 0).Join("Ada Lovelace", 250);
        var tester = Upgrade<Purged>(old);

        tester.RunScheduledWork();

        Assert.DoesNotMatch("a-secret-note|Ada Lovelace", tester.Export());
        Assert.Equal($"{249 * 250 / 2} 250", await Member(tester, 0).Describe());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_migration_that_exceeds_a_limit_stops_no_other_grain()
    {
        string[] names = ["small", "large", "endless", .. Enumerable.Repeat("medium", 25)];
        var tester = Upgrade<Costly>(await StoreAsync(names));

        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() =>
            Member(tester, 1).WithCallId("a").Join("", 0)
        );
        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);

        var status = await StatusAsync(tester);
        Assert.Contains("first try again", unknown.Message, StringComparison.Ordinal);
        Assert.Equal((false, 28), (status.IsScanning, status.Scanned));
        Assert.Collection(
            status.Failures,
            static large => Assert.Contains("writes too much", large.Error, StringComparison.Ordinal),
            static endless => Assert.Contains("steps", endless.Error, StringComparison.Ordinal)
        );
    }

    [Fact]
    public async Task A_migration_can_go_only_when_no_grain_needs_it_and_its_number_stays_taken()
    {
        var tester = Upgrade<Corrected>(await StoreAsync("Ada Lovelace"));

        var early = Assert.Throws<InvalidDataException>(() => Upgrade<Tidied>(tester));
        tester.RunScheduledWork();
        var tidied = Upgrade<Tidied>(tester);
        var reused = Assert.Throws<InvalidDataException>(() => Upgrade<Corrected>(tidied));

        Assert.Contains("ClubMember/0: it still needs the migration 1", early.Message, StringComparison.Ordinal);
        Assert.Contains("Give it a number above 1", reused.Message, StringComparison.Ordinal);
        Assert.Equal("Lovelace, Ada 0 0", await Member(tidied, 0).Describe());
    }

    [Fact]
    public async Task A_field_that_was_retired_by_mistake_returns_with_the_values_that_are_left()
    {
        var mistaken = Upgrade<Purged>(await StoreAsync("Ada Lovelace"));

        var refusal = Assert.Throws<InvalidDataException>(() => Upgrade<Reused>(mistaken));
        var tester = Upgrade<Returned>(mistaken);
        tester.RunScheduledWork();

        Assert.Contains("would get the discarded values", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("Ada Lovelace", await Member(tester, 0).Describe());
    }

    [Fact]
    public async Task A_migration_cannot_read_what_an_earlier_upgrade_has_retired()
    {
        var tester = Upgrade<Costly>(await StoreAsync("small"));
        tester.RunScheduledWork();

        var refusal = Assert.Throws<InvalidDataException>(() => Upgrade<ReadsPurged>(tester));

        Assert.Contains(
            "reads 'payments', which an earlier version has retired",
            refusal.Message,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(typeof(ReadsPurgedByName), "name")]
    [InlineData(typeof(ReadsPurgedEntries), "note")]
    public async Task A_migration_cannot_read_a_purged_member_by_its_name_or_inside_another_value(
        Type version,
        string member
    )
    {
        var purged = Upgrade<Purged>(await StoreAsync("ada"));
        purged.RunScheduledWork();

        var refusal = Assert.Throws<InvalidDataException>(() =>
            new ReplicatedGrainTester(version, typeof(Till)).Import(purged.Export(), "*")
        );

        Assert.Contains(
            $"reads '{member}', which an earlier version has retired",
            refusal.Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_collection_whose_entries_retire_a_member_can_return()
    {
        var old = await StoreAsync("ada");
        await Member(old, 0).Join("ada", 3);

        var tester = Upgrade<Purged>(Upgrade<WithoutPayments>(Upgrade<Purged>(old)));

        Assert.Equal("3 3", await Member(tester, 0).Describe());
    }

    [Fact]
    public async Task A_migration_cannot_query_an_index_of_its_own_class()
    {
        var tester = Upgrade<CountsItself>(await StoreAsync("Ada", "Alan"));

        var failure = Assert.Throws<PbftOperationException>(tester.RunScheduledWork);

        Assert.Contains("A migration cannot query", failure.Message, StringComparison.Ordinal);
        Assert.Equal(2, (await StatusAsync(tester)).Failed);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_grain_with_very_many_pages_keeps_no_other_grain_waiting()
    {
        var old = await StoreAsync("huge", "large");
        for (var calls = 0; calls < 6; calls++)
            await Member(old, 0).Join("huge", 1000);
        await Member(old, 1).Join("large", 120);
        var tester = Upgrade<Paged>(old);

        while ((await StatusAsync(tester)).IsScanning)
            tester.PollOnce();
        Assert.True(new MigrationStore(tester.Values, new(typeof(Paged))).IsMigrating); // so indexes still wait
        var other = await Member(tester, 1).Describe();
        await Assert.ThrowsAsync<PbftMigrationPendingException>(Member(tester, 0).Describe);
        tester.RunScheduledWork();

        Assert.Equal("large 120 120 True", other);
        Assert.Equal("6120", await tester.GetGrain<IClubTill>("till").Describe());
        Assert.Equal(0, (await StatusAsync(tester)).Failed);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_field_that_nearly_fills_its_record_can_be_migrated()
    {
        var old = new ReplicatedGrainTester(typeof(Bulky));
        for (var calls = 0; calls < 20; calls++)
            await Member(old, 0).Join("", payments: 400_000);
        var tester = Upgrade<Weighed>(old);

        tester.RunScheduledWork();

        Assert.Equal("8000000", await Member(tester, 0).Describe());
    }

    [Theory]
    [InlineData(typeof(ReadsLiveField), "does not retire")]
    [InlineData(typeof(ReadsNothing), "needs [FromField] or [FromState]")]
    [InlineData(typeof(HasOneNumberTwice), "needs a unique number")]
    public void A_malformed_migration_is_refused_with_a_remedy(Type grain, string remedy) =>
        Assert.Contains(
            remedy,
            Assert.Throws<NotSupportedException>(() => new ReplicatedGrainTester(grain)).Message,
            StringComparison.Ordinal
        );

    [Fact]
    public async Task The_check_reads_the_arguments_of_each_migration()
    {
        var old = await StoreAsync("Ada Lovelace");

        var refusal = Assert.Throws<InvalidDataException>(() => Upgrade<Misreads>(old));

        Assert.Contains(
            "ClubMember/0: The argument name of the migration 1",
            refusal.Message,
            StringComparison.Ordinal
        );
    }

    internal static ReplicatedGrainTester Upgrade<TGrain>(ReplicatedGrainTester old)
    {
        var tester = new ReplicatedGrainTester(typeof(TGrain), typeof(Till)) { Time = old.Time };
        tester.Import(old.Export(), "*");
        return tester;
    }

    internal static IClubMember Member(ReplicatedGrainTester tester, int key) => tester.GetGrain<IClubMember>($"{key}");

    internal static Task<MigrationStatus> StatusAsync(ReplicatedGrainTester tester) =>
        tester.GetMigrationStatusAsync<IClubMember>(cancellationToken: Cancelled);

    private static Task<IndexPage> FindAsync(
        ReplicatedGrainTester tester,
        string surname,
        bool allowsIncomplete = false
    ) =>
        tester.FindKeysAsync<IClubMember>(
            new("Surname"),
            new(ValueRange.Of(surname).Query, allowsIncomplete),
            after: null,
            limit: 1000,
            Cancelled
        );

    internal static async Task<ReplicatedGrainTester> StoreAsync(params string[] names)
    {
        var tester = new ReplicatedGrainTester(typeof(First), typeof(Till));
        foreach (var (key, name) in names.Index())
            await Member(tester, key).Join(name, payments: 0);
        return tester;
    }
}
