using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Testing;
using static OrleansPbft.ReplicatedGrains.Tests.Migrations.Members;
using static OrleansPbft.ReplicatedGrains.Tests.Migrations.MigrationTests;

namespace OrleansPbft.ReplicatedGrains.Tests.Migrations;

/// <summary>What the scan costs, and how it gets past grains that misbehave and a state that is full.</summary>
public sealed class MigrationScanTests
{
    private static readonly OperationContext Later = new(
        new(1),
        new(2_000_000_000_000_000),
        new(9999),
        0,
        0,
        FormatVersions.Newest
    );
    private static int _runs;

    [Theory]
    [InlineData(typeof(First), false, false)]
    [InlineData(typeof(Purged), true, false)]
    [InlineData(typeof(Split), true, true)]
    public async Task Only_a_class_that_retires_or_migrates_has_rows_and_a_scan_and_only_migrations_need_a_version(
        Type version,
        bool hasScan,
        bool hasVersion
    )
    {
        var clock = new WorkClock();
        var service = Restore(await StoreAsync("Ada Lovelace"), version, clock);
        clock.OnPolled(null, hasRun: true);
        service.EndBatch();
        var asksForPoll = clock.Next.Due != Instant.Never;

        for (var batch = 1; batch <= 4; batch++)
            service.Apply(GrainCall.Remind.Encode(), Later with { Sequence = new(Later.Sequence.Value + batch) });

        var rows = TestReplica.Export(service.State);
        Assert.Equal(hasScan, asksForPoll);
        Assert.Equal(hasScan, rows.Contains("~migration", StringComparison.Ordinal));
        Assert.Equal(hasVersion, rows.Contains("$version", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_call_costs_the_same_steps_and_rows_while_another_class_is_being_migrated()
    {
        var old = await StoreAsync("Ada Lovelace");
        await old.GetGrain<IClubTill>("till").Add(1);

        var (alone, beside) = (Measure(typeof(First)), Measure(typeof(Split)));

        Assert.Equal(alone, beside);
        Assert.Equal((1, 0), (alone.RowsWritten, alone.RowsScanned));

        (long Work, int RowsWritten, long RowsScanned) Measure(Type neighbour)
        {
            var service = Restore(old, neighbour);
            var runner = Open(service);
            var add = new GrainCall("ClubTill", "till", "Add", [JsonElement.Parse("1")]).Encode();
            runner.Run(add, Later, monitor: null); // records the upgrade
            runner.Run(add, Later, monitor: null); // finds that the state fits the classes
            var scanned = service.State.RowsScanned;
            var tried = runner.Run(add, Later, monitor: null);
            return (tried.Work, tried.Changes.Length, service.State.RowsScanned - scanned);
        }
    }

    /// <remarks>Calls wait while a poll runs, and a poll goes on until it has done the work of one client in a batch.</remarks>
    [Fact]
    public async Task A_poll_migrates_at_most_2000_small_grains()
    {
        var names = Enumerable.Repeat("ada", GrainScan.MaxSliceGrains);
        var runner = Open(Restore(await StoreAsync([.. names]), typeof(Erratic)));
        runner.Run(GrainCall.Remind.Encode(), Later, monitor: null); // records the upgrade
        runner.Run(GrainCall.Remind.Encode(), Later with { Position = 1 }, monitor: null); // drops the old index

        var slice = runner.Run(GrainCall.Remind.Encode(), Later with { Position = 2 }, monitor: null);

        Assert.InRange(Work.OfClientInBatch * GrainScan.MaxSliceGrains / slice.Work, 1000, 2000);
    }

    [Fact]
    public async Task A_migration_on_which_the_replicas_differ_stops_no_other_grain()
    {
        var tester = Upgrade<Erratic>(await StoreAsync("ada", "differs", "alan", "grace"));

        await Assert.ThrowsAsync<ReplicasDisagreeException>(Member(tester, 1).Describe);
        Assert.Throws<ReplicasDisagreeException>(tester.RunScheduledWork);
        Assert.Equal("alan", await Member(tester, 2).Describe()); // while the scan waits
        // In the last round the scan passes the grain, and its second pass tries that grain again.
        for (var round = 0; round <= GrainScan.MaxPostponements; round++)
        {
            tester.Time += TimeSpan.FromHours(1);
            Assert.Throws<ReplicasDisagreeException>(tester.RunScheduledWork);
        }

        var status = await StatusAsync(tester);
        Assert.Equal((false, 4), (status.IsScanning, status.Scanned));
        Assert.True(status.Failures is [{ Key: "1", Migration: 1 }]);
        Assert.Contains("the replicas differ", status.Failures[0].Error, StringComparison.Ordinal);
        Assert.Contains(
            "grace",
            $"{tester.Run(GrainCall.GetState("ClubMember", "3"), isReadOnly: true)}",
            StringComparison.Ordinal
        );
    }

    /// <remarks>The replicas then postpone the slice, as they do when they differ.</remarks>
    [Fact]
    public async Task The_watchdog_learns_which_grain_is_being_migrated_and_can_abandon_its_slice()
    {
        var runner = Open(Restore(await StoreAsync("ada", "hangs", "alan"), typeof(Erratic)));
        var watchdog = new Watchdog(abandonedKey: "1");
        runner.Run(GrainCall.Remind.Encode(), Later, watchdog); // records the upgrade
        runner.Run(GrainCall.Remind.Encode(), Later, watchdog); // drops the old index

        Assert.Throws<CallAbandonedException>(() => runner.Run(GrainCall.Remind.Encode(), Later, watchdog));

        Assert.Equal(["ClubMember.Copy 0", "ClubMember.Copy 1"], watchdog.Calls[^2..]);
    }

    [Fact]
    public async Task In_a_full_state_only_the_scan_migrates()
    {
        var old = await StoreAsync("small", "large");
        await Member(old, 0).Join("small", 3);
        await Member(old, 1).Join("large", 120);
        var tester = Upgrade<Paged>(old);
        tester.IsStateFull = true;

        await Assert.ThrowsAsync<PbftMigrationPendingException>(Member(tester, 0).Describe);
        tester.RunScheduledWork();

        Assert.Equal("small 3 3 True", await Member(tester, 0).Describe());
        Assert.Equal("large 120 120 True", await Member(tester, 1).Describe());
        Assert.Equal("123", await tester.GetGrain<IClubTill>("till").Describe());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_projection_waits_for_the_scan_and_sets_a_failed_grain_aside_until_it_is_migrated()
    {
        await using var rig = new ProjectionRig();
        await rig.UseAsync("SQLite");
        await rig.GrainOf("a").Label("tea");
        await rig.GrainOf("b").Label("bad");
        await ProjectionRig.WaitAsync(await rig.StartAsync());

        var (tester, projection) = await UpgradeAsync<Shouting>(rig.Tester);
        await rig.GrainOf("a").LabelLength(); // migrates this grain
        await ProjectionRig.WaitForFailureAsync(projection, "are being migrated");
        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);

        Assert.Equal(2, await ProjectionRig.WaitAsync(projection)); // the state, and the collection that it may fill
        Assert.Contains("TEA", Labels());
        Assert.All(rig.Query(static database => database.Set<RefusedRow>().ToList()), static row =>
            Assert.Contains("migration 1 has failed", row.Reason, StringComparison.Ordinal)
        );

        (tester, projection) = await UpgradeAsync<Tolerant>(tester);
        tester.RunScheduledWork();

        Assert.Equal(0, await ProjectionRig.WaitAsync(projection));
        Assert.Equal(["BAD", "TEA"], Labels());

        List<string> Labels() =>
            rig.Query(static database => database.Pantries.Select(static row => row.Label).Order().ToList());

        async Task<(ReplicatedGrainTester, Projection<ProjectionRig.Stock>)> UpgradeAsync<T>(ReplicatedGrainTester old)
        {
            await rig.StopAllAsync();
            var next = Upgrade<T>(old);
            next.Client = old.Client;
            rig.Client = next;
            return (next, await rig.StartAsync());
        }
    }

    [Trusted]
    private static string CountRuns() => $"{Interlocked.Increment(ref _runs)}";

    private static ReplicatedGrainService Restore(ReplicatedGrainTester old, Type version, WorkClock? clock = null)
    {
        var classes = new GrainClasses([version, typeof(Till)], new ServiceCollection().BuildServiceProvider());
        var service = new ReplicatedGrainService(classes, clock)
        {
            Options = new() { Cluster = new(4) },
            Removals = Services.RemovalConsent.All,
        };
        service.Restore(new TestReplica(classes).Parse(old.Export()));
        return service;
    }

    private static ICallRunner Open(ReplicatedGrainService service)
    {
        var runner = service.CreateRunner(service.Options, static (_, _, failure) => Assert.Fail($"{failure}"));
        runner.Open(service.State);
        return runner;
    }

    [Retired(0), Retired(1), RetiredState("payments")]
    private sealed class Erratic : Members.Member
    {
        [Id(2)]
        private string _label = "";

        protected override string Text => _label;

        [Migration(1)]
        private void Copy([FromField(0)] string name) => _label = name == "differs" ? CountRuns() : name;
    }

    private sealed class Shouting([FromKeyedServices("items")] IReplicatedDictionary<string, int> items)
        : ProjectedGrain(items)
    {
        [Migration(1)]
        private void Shout() =>
            State.Label = State.Label == "bad" ? throw new InvalidOperationException() : State.Label.ToUpperInvariant();
    }

    private sealed class Tolerant([FromKeyedServices("items")] IReplicatedDictionary<string, int> items)
        : ProjectedGrain(items)
    {
        [Migration(1)]
        private void Shout() => State.Label = State.Label.ToUpperInvariant();
    }

    private sealed class Watchdog(string abandonedKey) : ICallMonitor
    {
        public List<string> Calls { get; } = [];

        public void OnRequest(RequestId request) { }

        public void OnCall(in CallName call)
        {
            Calls.Add($"{call.Method} {call.Key}");
            if (call.Key == abandonedKey)
                throw new CallAbandonedException();
        }
    }
}
