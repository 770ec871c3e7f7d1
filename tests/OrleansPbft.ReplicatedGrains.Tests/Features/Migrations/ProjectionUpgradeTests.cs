using Microsoft.Extensions.Diagnostics.HealthChecks;
using OrleansPbft.Testing;
using OrleansPbft.Tests;
using static OrleansPbft.ReplicatedGrains.Tests.Migrations.Purses;
using static OrleansPbft.ReplicatedGrains.Tests.ProjectionHosts<OrleansPbft.ReplicatedGrains.Tests.ProjectionRig.Stock>;
using static OrleansPbft.ReplicatedGrains.Tests.ProjectionRig;

namespace OrleansPbft.ReplicatedGrains.Tests.Migrations;

/// <summary>A row is right, or is absent and listed as refused, while the grains and the mappings change.</summary>
[Trait("Category", "Long")]
public sealed class ProjectionUpgradeTests : IAsyncDisposable
{
    private const int UnmappedEvent = 4104;

    private readonly ProjectionRig _rig = new();
    private readonly UpgradedCluster _cluster = new();

    public ProjectionUpgradeTests() => _rig.Client = _cluster;

    public static TheoryData<string> Providers => ProjectionTests.Providers;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private string[] Rows =>
        _rig.Query<string[]>(static database =>
            [
                .. database
                    .Pantries.AsEnumerable()
                    .Select(static row => $"{row.GrainKey} {row.Label}")
                    .Concat(
                        database.Items.AsEnumerable().Select(static row => $"{row.GrainKey} {row.Name} {row.Count}")
                    )
                    .Order(StringComparer.Ordinal),
            ]
        );

    private List<RefusedRow> Refused => _rig.Refused;

    private IEnumerable<string> RefusedGrains =>
        Refused.Select(static row => $"{row.RowType} {row.Grain}").Order(StringComparer.Ordinal);

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_number_that_the_type_of_an_older_mapping_would_round_is_refused()
    {
        await PurseOf("a").Weigh(0.1);
        await PurseOf("b").Weigh(2);
        var projection = await StartAsync("SQLite", static purses =>
            purses.MapFields(static (string _, Weight purse) => Label(purse.Grams))
        );

        _cluster.Upgrade<Widened.Purse>();
        await PurseOf("b").Weigh(16_777_217);

        Assert.Equal(1, await WaitAsync(projection));
        Assert.Equal(["StateRow ProjectedPurse/b"], RefusedGrains);
        Assert.Contains("$.grams", Refused[0].Reason);
        Assert.Equal(["a 0.1"], Rows);
        await RedeployAsync(static purses =>
            purses.MapFields(static (string _, WideWeight purse) => Label(purse.Grams))
        );
        Assert.Equal(["a 0.1", "b 16777217"], Rows);
    }

    [Fact]
    public async Task A_renamed_member_makes_the_rows_of_an_older_mapping_refused()
    {
        await PurseOf("a").Pay(5100);
        var projection = await StartAsync("SQLite", MapCents);

        _cluster.Upgrade<Renamed.Purse>();

        Assert.Equal(1, await WaitAsync(projection));
        Assert.Contains("has no member 'cents'", Assert.Single(Refused).Reason);
        Assert.Equal(["a card 25"], Rows);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_migration_reaches_the_tables_of_a_running_projection(string provider)
    {
        await PurseOf("called").Pay(100);
        await PurseOf("quiet").Pay(200);
        var projection = await StartAsync(provider, MapCents);
        var generation = _rig.Query(static database => database.Positions.Single().Generation);

        _cluster.Upgrade<Refunded.Purse>();
        await PurseOf("called").Weigh(1);
        await WaitForFailureAsync(projection, nameof(PbftMigrationPendingException));
        Assert.Equal(["called 100", "called card 25", "quiet 200", "quiet card 25"], Rows);
        _cluster.Tester.RunScheduledWork();

        Assert.Equal(0, await WaitAsync(projection));
        Assert.Equal(["called 125", "called refund -25", "quiet 225", "quiet refund -25"], Rows);
        Assert.Equal(generation, _rig.Query(static database => database.Positions.Single().Generation));
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_member_that_a_migration_has_retired_is_refused_until_the_mapping_is_updated(string provider)
    {
        await PurseOf("a").Pay(5100);
        var projection = await StartAsync(provider, MapCents);

        _cluster.Upgrade<InEuros.Purse>();
        _cluster.Tester.RunScheduledWork();

        Assert.Equal(1, await WaitAsync(projection));
        Assert.Contains("has no member 'cents'", Assert.Single(Refused).Reason);
        Assert.Equal(["a card 25", "a exchange 10"], Rows);
        await RedeployAsync(static purses =>
            MapEntries(purses, "fees").MapFields(static (string _, Converted purse) => Label(purse.Euros))
        );
        Assert.Equal(["a 51", "a card 25", "a exchange 10"], Rows);
    }

    [Fact]
    public async Task A_retired_collection_stops_an_older_projection_and_its_successor_reaches_the_table()
    {
        await PurseOf("a").Pay(100);
        var projection = await StartAsync("SQLite", MapCents);

        _cluster.Upgrade<Moved.Purse>();
        _cluster.Tester.RunScheduledWork();

        await WaitForFailureAsync(projection, "has no collection 'fees'");
        await Assert.ThrowsAnyAsync<PbftException>(() => WaitAsync(projection));
        await RedeployAsync(MapMoved);
        Assert.Equal(["a card 25", "a moved"], Rows);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task The_rows_that_a_failed_migration_would_add_are_refused_until_it_succeeds(string provider)
    {
        await PurseOf("a").Pay(100);
        await PurseOf("b").Pay(-1);
        await PurseOf("c").Pay(-2);
        _cluster.Upgrade<Moved.Purse>();
        Assert.Throws<PbftOperationException>(_cluster.Tester.RunScheduledWork);
        await _rig.UseAsync(provider);

        var projection = await _rig.StartAsync(map: static builder => MapMoved(builder.From<IProjectedPurse>()));

        Assert.Equal(4, await WaitAsync(projection));
        Assert.Equal(4, await projection.RetryRefusedAsync(Cancelled).InTime());
        Assert.All(Refused, static row => Assert.Contains("migration 1 has failed", row.Reason));
        Assert.Equal(["a card 25", "a moved"], Rows);

        _cluster.Tester.Time = _cluster.Tester.Time.AddYears(1);
        Assert.Throws<PbftOperationException>(_cluster.Tester.RunScheduledWork);
        Assert.Equal(2, await WaitAsync(projection));
        Assert.Equal(["ItemRow ProjectedPurse/c", "StateRow ProjectedPurse/c"], RefusedGrains);

        _cluster.Tester.Time = _cluster.Tester.Time.AddYears(1);
        _cluster.Tester.RunScheduledWork();
        Assert.Equal(0, await WaitAsync(projection));
        Assert.Equal(["a card 25", "a moved", "b card 25", "b moved", "c card 25", "c moved"], Rows);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task The_table_of_a_removed_mapping_is_reported_until_the_reported_command_has_run(string provider)
    {
        await PurseOf("a").Pay(100);
        await StartAsync(provider, MapCents);

        await RedeployAsync(MapFields);
        await RedeployAsync(MapFields, version: 2); // a later version and process still know of the table

        var health = await _rig.ReportHealthAsync();
        var warnings = _rig.Log.GetSnapshot().Where(static entry => entry.Id == UnmappedEvent).ToList();
        var command = health.Description!.Split("run: ")[1];
        Assert.Equal((HealthStatus.Degraded, """DROP TABLE "Items";"""), (health.Status, command));
        Assert.Equal(["\"Items\""], (string[])health.Data["unmappedTables"]);
        Assert.Equal(2, warnings.Count);
        Assert.All(warnings, warning => Assert.EndsWith(command, warning.Message));

        _rig.Execute(command);
        await HostTests.EventuallyAsync(async () =>
        {
            await PurseOf("a").Pay(1);
            return await _rig.CheckHealthAsync() == HealthStatus.Healthy;
        });
        Assert.Equal("\"Pantries\"", _rig.Query(static database => database.Positions.Single().Tables));
    }

    private static StateRow Label(object value) => new() { Label = FormattableString.Invariant($"{value}") };

    private static void MapFields(GrainProjectionBuilder purses) =>
        purses.MapFields(static (string _, InCents purse) => Label(purse.Cents));

    private static GrainProjectionBuilder MapEntries(GrainProjectionBuilder purses, string name) =>
        purses.MapCollection(name, static (string _, KeyValuePair<string, long> fee) =>
            new ItemRow { Name = fee.Key, Count = fee.Value }
        );

    private static void MapCents(GrainProjectionBuilder purses) => MapFields(MapEntries(purses, "fees"));

    private static void MapMoved(GrainProjectionBuilder purses) =>
        MapEntries(purses, "charges").MapState("statement", static (string _, Statement state) => Label(state.Text));

    private IProjectedPurse PurseOf(string key) => _cluster.Tester.GetGrain<IProjectedPurse>(key);

    /// <summary>Starts a projection on a new database, and waits until it is current.</summary>
    private async Task<Projection<ProjectionRig.Stock>> StartAsync(string provider, Action<GrainProjectionBuilder> map)
    {
        await _rig.UseAsync(provider);
        var projection = await _rig.StartAsync(map: builder => map(builder.From<IProjectedPurse>()));
        await WaitAsync(projection);
        return projection;
    }

    /// <summary>Replaces the projection with a later version, which must refuse no row.</summary>
    private async Task RedeployAsync(Action<GrainProjectionBuilder> map, int version = 1)
    {
        await _rig.StopAllAsync();
        var projection = await _rig.StartAsync(version, map: builder => map(builder.From<IProjectedPurse>()));
        Assert.Equal(0, await WaitAsync(projection));
    }

    private sealed record InCents(long Cents = 0);

    private sealed record Converted(decimal Euros);

    private sealed record Weight(float Grams);

    private sealed record WideWeight(double Grams);

    /// <summary>A client whose cluster changes its classes while the client is in use.</summary>
    private sealed class UpgradedCluster : IFakeClient
    {
        private volatile ReplicatedGrainTester _tester = new(typeof(First.Purse));
        private volatile TaskCompletionSource _upgraded = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public ReplicatedGrainTester Tester => _tester;

        private IPbftClient Current => _tester;

        public void Upgrade<TGrain>()
        {
            var (next, upgraded) = (new ReplicatedGrainTester(typeof(TGrain)), _upgraded);
            next.Import(_tester.Export(), "*");
            _tester = next;
            _upgraded = new(TaskCreationOptions.RunContinuationsAsynchronously);
            upgraded.SetResult();
        }

        public IPbftClient For(string service) => this;

        public Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => Current.SubmitAsync(operations, cancellationToken);

        public Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => Current.QueryAsync(operations, cancellationToken);

        async Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
            await await Task.WhenAny(_upgraded.Task, Current.WaitAsync(operation, cancellationToken));
    }
}
