using System.Data.Common;
using System.Diagnostics.Metrics;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using OrleansPbft.Client;
using OrleansPbft.Projections;
using OrleansPbft.Testing;
using OrleansPbft.Tests;
using static OrleansPbft.ReplicatedGrains.Tests.ProjectionHosts<OrleansPbft.ReplicatedGrains.Tests.ProjectionRig.Stock>;
using static OrleansPbft.ReplicatedGrains.Tests.ProjectionRig;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The tables of a projection match the grains, or the projection says what is wrong.</summary>
[Trait("Category", "Long")]
public sealed class ProjectionTests : IAsyncDisposable
{
    /// <summary>With this key, a page has only about 50 entries.</summary>
    private static readonly string LongKey = new('k', 1000);

    private readonly ProjectionRig _rig = new();

    public static TheoryData<string> Providers => ["SQLite", "PostgreSQL"];

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private List<RefusedRow> Refused => _rig.Refused;

    private int Items => _rig.Query(static database => database.Items.Count());

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task The_default_database_and_its_log_are_private()
    {
        const string Database = $"{nameof(Stock)}.db";
        await GrainOf("a").Label("secret");
        try
        {
            await WaitAsync(await _rig.StartAsync());

            OtherAccounts.AssertCannotRead(Database);
            OtherAccounts.AssertCannotRead($"{Database}-wal");
        }
        finally
        {
            await _rig.StopAllAsync();
            using var connection = new SqliteConnection($"Data Source={Database}");
            SqliteConnection.ClearPool(connection);
            File.Delete(Database);
        }
    }

    [Fact]
    public async Task A_projection_and_its_readers_wait_for_a_migration()
    {
        await _rig.UseAsync("SQLite");
        await GrainOf("a").Label("stored");
        var upgraded = new ReplicatedGrainTester(typeof(RelabelledGrain));
        upgraded.Import(_rig.Tester.Export());
        upgraded.SignInAs("reports", "reader");
        _rig.Client = upgraded;

        var projection = await _rig.StartAsync();
        await WaitForFailureAsync(projection, "are being migrated");
        var waiting = WaitAsync(projection);
        Assert.False(waiting.IsCompleted);
        upgraded.RunScheduledWork();

        Assert.Equal(0, await waiting);
        Assert.Equal("migrated", _rig.Query(static database => database.Pantries.Single().Label));
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_projection_starts_from_the_current_state_and_a_reader_can_wait_for_its_write(string provider)
    {
        await _rig.UseAsync(provider);
        await GrainOf("a").Fill(2000); // several pages
        await GrainOf("b").Label(new('x', 150_000)); // several parts
        await GrainOf("gone").Put("tea", 1);
        var projection = await _rig.StartAsync();
        await _rig.AssertCurrentAsync(projection, "a", "b", "gone");
        Assert.True(_rig.Query(static database => Upsert.For(database, typeof(ItemRow)) is not null));
        Assert.True(_rig.Query(static database => Upsert.For(database, typeof(StateRow)) is null));

        await GrainOf("a").Fill(2000, count: 5);
        await GrainOf("a").Put("2", 0);
        await GrainOf("c/'").Put("", 1);
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => GrainOf("b").Put("tea", -1));
        await GrainOf("gone").Delete();
        await _rig.AssertCurrentAsync(projection, "a", "b", "c/'");

        await GrainOf("a").Replace("rice");
        await _rig.AssertCurrentAsync(projection, "a", "b", "c/'");
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_crash_at_any_database_command_loses_no_change(string provider)
    {
        await _rig.UseAsync(provider);
        await GrainOf("a").Fill(100);
        for (var commands = 0; commands < 24; commands++)
        {
            await GrainOf("a").Put($"{commands}", 0);
            await GrainOf("b").Replace($"{commands}");
            var crash = new CrashInterceptor(commands);
            var doomed = await _rig.StartAsync(version: commands, interceptor: crash);
            for (var count = 1; !crash.HasCrashed.IsCompleted; count++)
            {
                await GrainOf("a").Put("tea", count);
                await Task.Delay(5, Cancelled);
            }

            await doomed.StopAsync(Cancelled);
            await _rig.AssertCurrentAsync(await _rig.StartAsync(version: commands), "a", "b");
            await _rig.StopAllAsync();
        }
    }

    [Theory]
    [Trait("Category", "Nightly")]
    [MemberData(nameof(Providers))]
    public async Task Two_processes_share_the_tables(string provider)
    {
        await _rig.UseAsync(provider);
        var first = await _rig.StartAsync();
        var second = await _rig.StartAsync();

        for (var count = 1; count < 10; count++)
            await GrainOf(LongKey).Fill(60, count);

        await _rig.AssertCurrentAsync(first, LongKey);
        await _rig.AssertCurrentAsync(second, LongKey);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_refused_row_is_set_aside_with_its_grain_and_reason_and_blocks_no_other_row(string provider)
    {
        await _rig.UseAsync(provider);
        _rig.MapItem = static item =>
            item.Value switch
            {
                // SQLite's driver refuses the number, and PostgreSQL's driver the offset.
                2 => new()
                {
                    Name = item.Key,
                    Count = double.NaN,
                    Opened = DateTimeOffset.UnixEpoch.ToOffset(TimeSpan.FromHours(2)),
                },
                3 => new() { Name = null! },
                4 => throw new FormatException("No such\0item."),
                _ => ItemRow.Of(item),
            };
        await GrainOf("a").Fill(40);
        await GrainOf("driver").Put("tea", 2);
        await GrainOf("mapping").Put("tea", 4);
        await GrainOf("label").Label(null);
        var projection = await _rig.StartAsync();
        Assert.Equal(3, await WaitAsync(projection));
        await GrainOf("a").Put("7", 3);
        await GrainOf("a").Put("later", 1);

        Assert.Equal(4, await WaitAsync(projection));

        var reasons = Refused.ToDictionary(static row => $"{row.RowType} {row.Grain}", static row => row.Reason);
        Assert.Matches("NaN|Offset", reasons["ItemRow ProjectedGrain/driver"]);
        Assert.Contains("No such\uFFFDitem.", reasons["ItemRow ProjectedGrain/mapping"]);
        Assert.Contains("Label", reasons["StateRow ProjectedGrain/label"]);
        Assert.Contains("Name", reasons["ItemRow ProjectedGrain/a"]);
        Assert.Equal(40, Items); // without the earlier row of the refused change
        await WaitForMetricAsync(projection, "refused_rows", 4);
        Assert.Equal(HealthStatus.Degraded, await _rig.CheckHealthAsync());
        Assert.Equal(4, await projection.RetryRefusedAsync(Cancelled).InTime());

        await GrainOf("label").Label("corrected");
        await GrainOf("a").Replace("rice");
        Assert.Equal(2, await WaitAsync(projection));
        _rig.MapItem = ItemRow.Of;
        Assert.Equal(0, await projection.RetryRefusedAsync(Cancelled).InTime());
        await _rig.AssertCurrentAsync(projection, "a", "driver", "label", "mapping");
        await WaitForMetricAsync(projection, "refused_rows", 0);
        Assert.Equal(HealthStatus.Healthy, await _rig.CheckHealthAsync());

        await GrainOf("\0").Put("tea", 1);
        Assert.Equal(provider == "SQLite" ? 0 : 2, await WaitAsync(projection));
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task Constraints_outside_the_model_lose_nothing_and_a_missing_table_refuses_no_row(string provider)
    {
        await _rig.UseAsync(provider);
        await GrainOf("a").Put("tea", 1);
        var projection = await _rig.StartAsync();
        await _rig.AssertCurrentAsync(projection, "a");
        _rig.Execute(
            """
            CREATE UNIQUE INDEX names ON "Items" ("Name");
            CREATE TABLE notes (item uuid REFERENCES "Items" ("Id") ON DELETE CASCADE);
            INSERT INTO notes SELECT "Id" FROM "Items";
            ALTER TABLE "Items" RENAME TO gone;
            """
        );
        await GrainOf("a").Put("tea", 2);
        await GrainOf("b").Put("tea", 1);

        await WaitForFailureAsync(projection, "Items");
        Assert.Empty(Refused);
        Assert.Equal(HealthStatus.Unhealthy, await _rig.CheckHealthAsync());

        _rig.Execute("""ALTER TABLE gone RENAME TO "Items";""");
        Assert.Equal(1, await WaitAsync(projection));
        _rig.Execute("DROP INDEX names");
        await projection.RetryRefusedAsync(Cancelled).InTime();
        await _rig.AssertCurrentAsync(projection, "a", "b");
        Assert.Equal(1, _rig.Query(static database => database.Database.ExecuteSqlRaw("DELETE FROM notes")));
    }

    [Fact]
    public void A_model_with_constraints_across_rows_is_refused()
    {
        using var database = new Constrained();

        Assert.Contains("unique index or key on Email", RefusalOf<UniqueRow>());
        Assert.Contains("UniqueRow has a foreign key to StateRow", RefusalOf<StateRow>());

        string RefusalOf<TRow>()
            where TRow : ProjectedRow
        {
            var projection = new ProjectionBuilder();
            projection.From<IProjectedGrain>().MapState<ProjectedState, TRow>("state", static (_, _) => null);
            return Assert.Throws<InvalidOperationException>(() => projection.Mappings[0].Prepare(database)).Message;
        }
    }

    [Fact]
    public async Task Text_that_is_too_long_for_its_column_is_refused_and_not_cut()
    {
        await _rig.UseAsync("PostgreSQL");
        _rig.MapItem = static item => new() { Name = item.Key, Day = (DayOfWeek)1234567890 }; // stored as varchar(9)
        await GrainOf("a").Put("tea", 1);

        Assert.Equal(1, await WaitAsync(await _rig.StartAsync()));

        Assert.Contains("22001", Assert.Single(Refused).Reason); // PostgreSQL's code for text that is too long
        Assert.Equal(0, Items);
    }

    [Theory]
    [Trait("Category", "Nightly")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_refill_keeps_the_rows_and_ends_although_it_cannot_keep_up_with_the_feed(bool expiresFeed)
    {
        await _rig.UseAsync("SQLite");
        await GrainOf(LongKey).Fill(120);
        await GrainOf("gone").Put("tea", 1);
        await _rig.AssertCurrentAsync(await _rig.StartAsync(), LongKey, "gone");
        await _rig.StopAllAsync();
        await GrainOf("gone").Delete();
        List<int> counts = [];
        var busy = new InterruptedClient(_rig.Tester, async () =>
        {
            counts.Add(Items);
            if (expiresFeed)
                Upgrade();
            else
                await GrainOf(LongKey).Fill(120, count: counts.Count + 1); // more than two pages
        });

        Assert.Equal(0, await WaitAsync(await _rig.StartAsync(version: 1, connect: () => busy)));

        await _rig.StopAllAsync();
        Assert.Equal(120, Items);
        Assert.True(counts.Count >= 4);
        Assert.All(counts, static count => Assert.InRange(count, 120, 121));
        await _rig.AssertCurrentAsync(await _rig.StartAsync(version: 1), LongKey);
    }

    [Fact]
    public async Task A_refill_whose_mapping_fails_leaves_no_outdated_row()
    {
        await _rig.UseAsync("SQLite");
        await GrainOf("a").Fill(3);
        var projection = await _rig.StartAsync();
        await _rig.AssertCurrentAsync(projection, "a");
        _rig.MapItem = static _ => throw new FormatException();

        Upgrade();

        Assert.Equal(3, await WaitAsync(projection));
        Assert.Equal(0, Items);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public async Task After_a_restore_no_row_of_the_lost_history_is_current(int laterWrites)
    {
        await _rig.UseAsync("SQLite");
        await GrainOf("a").Put("tea", 1);
        var backup = _rig.Tester.Export();
        await GrainOf("lost").Put("tea", 1);
        await _rig.AssertCurrentAsync(await _rig.StartAsync(), "a", "lost");
        await _rig.StopAllAsync();

        _rig.Tester.Import(backup);
        for (var count = 1; count <= laterWrites; count++)
            await GrainOf("a").Put("rice", count);

        await _rig.AssertCurrentAsync(await _rig.StartAsync(), "a");
    }

    [Fact]
    public async Task A_reader_notices_a_restore_to_a_point_between_its_position_and_its_values()
    {
        var reader = new ChangeReader(_rig.Tester, ["ProjectedGrain/items/"]);
        var start = await reader.GetLatestAsync(Cancelled);
        await GrainOf(LongKey).Fill(100);
        var backup = _rig.Tester.Export();
        await GrainOf(LongKey).Put("0", 2);
        var page = await reader.ReadAsync(start, Cancelled);
        Assert.InRange(page!.Value.Changes.Count, 1, 99);

        _rig.Tester.Import(backup);

        await Assert.ThrowsAsync<LostHistoryException>(() => reader.ReadAsync(page.Value.Position, Cancelled));
    }

    [Fact]
    public async Task A_large_value_that_keeps_changing_is_a_problem_of_that_value_alone()
    {
        await GrainOf("large").Label(new('x', 100_000));
        await GrainOf("small").Label("x");
        var busy = new InterruptedClient(_rig.Tester, () => GrainOf("large").Put("tea", 1)) { OrdersReads = true };

        var (values, _) = await new ChangeReader(busy, ["ProjectedGrain/state"]).ScanAsync("", Cancelled);

        Assert.Contains("changes faster", values[1].Value.Problem);
        Assert.NotNull(values[0].Value.Bytes);
    }

    [Fact]
    public async Task Unordered_reads_complete_a_large_value_although_it_changes_between_its_parts()
    {
        await GrainOf("large").Label(new('x', 100_000));
        var busy = new InterruptedClient(_rig.Tester, () => GrainOf("large").Put("tea", 1));

        var (values, _) = await new ChangeReader(busy, ["ProjectedGrain/state"]).ScanAsync("", Cancelled);

        Assert.Equal(100_000, Assert.Single(values).Value.Bytes.AsSpan().Count((byte)'x'));
    }

    [Fact]
    public async Task A_large_value_is_fetched_once_for_a_backlog_and_again_after_its_next_change()
    {
        var reader = new ChangeReader(_rig.Tester, ["ProjectedGrain/state", "ProjectedGrain/items/"]);
        var position = await reader.GetLatestAsync(Cancelled);
        await GrainOf("large").Label(new('x', 100_000));
        await GrainOf(LongKey).Fill(60);
        await GrainOf("large").Label(new('y', 100_000));

        Assert.True(await HasLargeAsync());
        Assert.False(await HasLargeAsync());
        await GrainOf("large").Label(new('z', 100_000));
        Assert.True(await HasLargeAsync());

        async Task<bool> HasLargeAsync()
        {
            (var changes, position) = (await reader.ReadAsync(position, Cancelled))!.Value;
            return changes.Exists(static change => change.Location.Grain.Key == "large");
        }
    }

    [Fact]
    public async Task A_process_that_vanishes_in_a_transaction_keeps_the_others_out_only_for_its_lease()
    {
        await _rig.UseAsync("PostgreSQL");
        await GrainOf("a").Put("tea", 1);
        var frozen = new FreezeInterceptor();
        await _rig.StartAsync(interceptor: frozen, map: static projection => MapItems(projection, leaseSeconds: 1));
        await frozen.HasFrozen.InTime();

        var successor = await _rig.StartAsync(map: static projection => MapItems(projection, leaseSeconds: 30));

        Assert.Equal(0, await WaitAsync(successor));
        Assert.Equal(1, Items);

        static void MapItems(ProjectionBuilder projection, int leaseSeconds)
        {
            projection.Lease = TimeSpan.FromSeconds(leaseSeconds);
            projection
                .From<IProjectedGrain>()
                .MapCollection("items", static (string _, KeyValuePair<string, int> item) => ItemRow.Of(item));
        }
    }

    [Fact]
    public async Task Tables_whose_rows_were_never_read_back_are_filled_again()
    {
        await _rig.UseAsync("SQLite");
        await GrainOf("a").Put("tea", 1);
        await _rig.AssertCurrentAsync(await _rig.StartAsync(), "a");
        await _rig.StopAllAsync();

        // What 1.0.0-rc.4 leaves behind.
        _rig.Execute(
            """
            UPDATE "Items" SET "Count" = 7;
            UPDATE "Positions" SET "Source" = 'ProjectedGrain/items/=ItemRow ProjectedGrain/state=StateRow';
            """
        );

        await _rig.AssertCurrentAsync(await _rig.StartAsync(), "a");
    }

    [Fact]
    public async Task A_state_that_has_its_default_has_a_row_while_its_grain_exists()
    {
        await _rig.UseAsync("SQLite");
        await GrainOf("before").Stash("tea");
        var projection = await _rig.StartAsync();
        await _rig.AssertCurrentAsync(projection, "before");

        await GrainOf("after").Stash("tea");
        await _rig.AssertCurrentAsync(projection, "before", "after");

        await GrainOf("before").Delete();
        await _rig.AssertCurrentAsync(projection, "after");
    }

    [Fact]
    public async Task The_lag_grows_while_a_change_waits_and_not_while_there_is_none()
    {
        await _rig.UseAsync("SQLite");
        var reading = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var released = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var slow = new InterruptedClient(_rig.Tester, () =>
            reading.TrySetResult() ? released.Task : Task.CompletedTask
        );
        await GrainOf("a").Put("tea", 1);
        var projection = await _rig.StartAsync(connect: () => slow);
        await reading.Task.InTime();
        Assert.Equal(HealthStatus.Degraded, await _rig.CheckHealthAsync());

        _rig.Time.Advance(TimeSpan.FromSeconds(61));
        await WaitForMetricAsync(projection, "lag", 61);
        await WaitForMetricAsync(projection, "changes", 0);
        Assert.Equal(HealthStatus.Unhealthy, await _rig.CheckHealthAsync());

        released.SetResult();
        await slow.HasWaited.InTime();
        _rig.Time.Advance(TimeSpan.FromHours(1));
        await WaitForMetricAsync(projection, "lag", 0);
        Assert.Equal(HealthStatus.Healthy, await _rig.CheckHealthAsync());
    }

    [Fact]
    public async Task A_client_without_the_role_gets_nothing_and_says_why()
    {
        await _rig.UseAsync("SQLite");
        await GrainOf("a").Put("tea", 1);
        _rig.Tester.SignInAs("reports");

        var projection = await _rig.StartAsync();

        await WaitForFailureAsync(projection, nameof(UnauthorizedAccessException));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => WaitAsync(projection));
        Assert.Equal(0, Items);
        _rig.Tester.SignInAs("reports", "reader");
        await _rig.AssertCurrentAsync(projection, "a");
    }

    [Fact]
    public async Task Only_a_higher_version_takes_over_the_tables()
    {
        await _rig.UseAsync("SQLite");
        var old = await _rig.StartAsync(version: 1);
        await _rig.AssertCurrentAsync(old);
        var next = await _rig.StartAsync(version: 2);
        await _rig.AssertCurrentAsync(next);

        var restarted = await _rig.StartAsync(version: 1);
        var different = await _rig.StartAsync(version: 2, mapsItems: false);
        await GrainOf("a").Put("tea", 1);

        foreach (var refused in new[] { old, restarted, different })
            await WaitForFailureAsync(refused, "set its projection.Version to 3");
        await _rig.AssertCurrentAsync(next, "a");
    }

    [Fact]
    public async Task A_changed_mapping_fills_its_table_again_and_an_unchanged_one_does_not()
    {
        await _rig.UseAsync("SQLite");
        await GrainOf("a").Put("tea", 500);
        await WaitAsync(await StartAsync(divisor: 1));
        var generation = _rig.Query(static database => database.Positions.Single().Generation);
        await _rig.StopAllAsync();

        var cents = await StartAsync(divisor: 1);
        await WaitAsync(cents);
        Assert.Equal(generation, _rig.Query(static database => database.Positions.Single().Generation));

        var euros = await StartAsync(divisor: 100);
        await WaitAsync(euros);
        Assert.Equal(5, _rig.Query(static database => database.Items.Single().Count));

        // The earlier process does not take the tables back.
        await GrainOf("a").Put("tea", 700);
        var refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => WaitAsync(cents));
        Assert.Contains("If this process is outdated, stop it.", refusal.Message);
        await WaitAsync(euros);
        Assert.Equal(7, _rig.Query(static database => database.Items.Single().Count));

        Task<Projection<ProjectionRig.Stock>> StartAsync(int divisor)
        {
            _rig.MapItem = item => new() { Name = item.Key, Count = item.Value / divisor };
            return _rig.StartAsync();
        }
    }

    [Fact]
    public async Task A_final_failure_ends_every_wait_until_it_is_repaired()
    {
        await _rig.UseAsync("PostgreSQL");
        await GrainOf("a").Put("tea", 1);
        await WaitAsync(await _rig.StartAsync());
        await _rig.StopAllAsync();
        _rig.Execute("""UPDATE "Positions" SET "Cluster" = 'production'; ALTER TABLE "Items" RENAME "Price" TO cost""");

        var projection = await _rig.StartAsync();

        await AssertWaitsFailAsync("lacks the columns Price. Add a migration");
        _rig.Execute("""ALTER TABLE "Items" RENAME cost TO "Price";""");
        await AssertWaitsFailAsync("The tables belong to the cluster production");
        _rig.Execute("""DELETE FROM "Positions";""");
        await _rig.AssertCurrentAsync(projection, "a");
        await projection.StopAsync(Cancelled);
        await GrainOf("a").Put("tea", 2);
        Assert.Contains("has stopped", await FailureOfAsync(WaitAsync(projection)));

        async Task AssertWaitsFailAsync(string reason) =>
            Assert.All(
                await Task.WhenAll(
                    FailureOfAsync(WaitAsync(projection)),
                    FailureOfAsync(projection.RetryRefusedAsync(Cancelled))
                ),
                message => Assert.Contains(reason, message)
            );

        static async Task<string> FailureOfAsync(Task<long> wait) =>
            (await Assert.ThrowsAsync<InvalidOperationException>(() => wait.InTime())).Message;
    }

    [Theory]
    [InlineData("SQLite")]
    [InlineData("PostgreSQL", Traits = ["Category", "Long"])]
    public async Task Only_a_local_cluster_with_SQLite_takes_the_tables_of_another_cluster_by_itself(string provider)
    {
        await _rig.UseAsync(provider);
        await _rig.AssertCurrentAsync(await _rig.StartAsync());
        await _rig.StopAllAsync();
        var positions = _rig.Query(static database =>
            database.Model.FindEntityType(typeof(ProjectionPosition))!.GetTableName()
        );
        _rig.Execute($"""UPDATE "{positions}" SET "Cluster" = 'production'""");
        await GrainOf("a").Put("tea", 1);

        var newer = await _rig.StartAsync(version: 1);

        if (provider != "SQLite")
        {
            await WaitForFailureAsync(newer, "The tables belong to the cluster production");
            Assert.EndsWith($"of the table \"{positions}\".", newer.Failure!.Message, StringComparison.Ordinal);
            Assert.Equal(0, Items);
            await _rig.StopAllAsync();
            _rig.Execute($"DELETE FROM \"{positions}\"");
            newer = await _rig.StartAsync(version: 1);
        }

        await _rig.AssertCurrentAsync(newer, "a");
    }

    [Fact]
    public async Task A_rehearsal_takes_over_no_tables_even_with_SQLite()
    {
        await _rig.UseAsync("SQLite");
        await _rig.AssertCurrentAsync(await _rig.StartAsync());
        await _rig.StopAllAsync();
        await GrainOf("a").Put("tea", 1);

        var copy = await _rig.StartAsync(connect: () => new RehearsalClient(_rig.Client));

        await WaitForFailureAsync(copy, "The tables belong to the cluster");
        Assert.Equal(0, Items);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_projection_given_a_federation_members_address_reports_the_remedy_and_reconnects()
    {
        await _rig.UseAsync("SQLite");
        using var key = KeyPair.Create();
        using var silo = await HostTests.StartAsync(typeof(ProjectedGrain), options =>
            options.RoleAuthority = $"{key.PublicKey.ClientId}"
        );
        await using var client = await PbftClient.ConnectAsync(
            new PbftClientOptions { Key = key }.UseOrleans(silo.Services.GetRequiredService<IClusterClient>()),
            Cancelled
        );
        await client.SetRolesAsync(client.Id, "reports", ["reader"], Cancelled);
        _rig.Client = client;
        await GrainOf("a").Fill(2000);
        await GrainOf("a").Label(new('x', 200_000));
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrel().UseUrls("http://127.0.0.1:0");
        await using var member = builder.Build();
        member.Run(static http =>
        {
            http.Response.StatusCode = StatusCodes.Status409Conflict;
            return Task.CompletedTask;
        });
        await member.StartAsync(Cancelled);
        await using var connection = ClusterTarget.Silo(new(member.Urls.Single())).Connect(client.Cluster);
        await using var misdirected = connection.CreateClient(key);
        var configured = misdirected;

        var projection = await _rig.StartAsync(connect: () => configured);

        await WaitForFailureAsync(projection, "with a client's folder");
        Assert.Equal(HealthStatus.Unhealthy, await _rig.CheckHealthAsync());
        var cancelled = await Assert.ThrowsAsync<OperationCanceledException>(() =>
            projection.WaitUntilCurrentAsync(new(canceled: true))
        );
        Assert.Contains("with a client's folder", cancelled.Message);
        configured = client;
        await HostTests.EventuallyAsync(() => Task.FromResult(projection.Failure is null));
        await _rig.AssertCurrentAsync(projection, "a");
        await _rig.StopAllAsync();
        await silo.StopAsync(Cancelled);
    }

    private static async Task WaitForMetricAsync(object projection, string name, double expected)
    {
        var measured = double.NaN;
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == projection)
                listener.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((instrument, value, _, _) => Record(instrument, value));
        listener.SetMeasurementEventCallback<double>((instrument, value, _, _) => Record(instrument, value));
        listener.Start();
        await HostTests.EventuallyAsync(() =>
        {
            listener.RecordObservableInstruments();
            return Task.FromResult(measured == expected);
        });

        void Record(Instrument instrument, double value) =>
            measured = instrument.Name == $"pbft.projection.{name}" ? value : measured;
    }

    private IProjectedGrain GrainOf(string key) => _rig.GrainOf(key);

    /// <summary>Makes the data look like that of a program that did not feed the grains.</summary>
    private void Upgrade() =>
        _rig.Tester.Import(_rig.Tester.Export().Replace("ProjectedGrain/$defaults", "Other", StringComparison.Ordinal));

    internal sealed class RelabelledGrain([FromKeyedServices("items")] IReplicatedDictionary<string, int> items)
        : ProjectedGrain(items)
    {
        [Migration(1)]
        private void Relabel() => State.Label = "migrated";
    }

    /// <summary>Runs something before each call that reads values.</summary>
    private sealed class InterruptedClient(IPbftClient inner, Func<Task> interrupt) : IFakeClient
    {
        private readonly TaskCompletionSource _waited = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task HasWaited => _waited.Task;

        public bool OrdersReads { get; init; }

        public IPbftClient For(string service) => this;

        public Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => inner.SubmitAsync(operations, cancellationToken);

        public async Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        )
        {
            if (!GrainCall.Decode(operations[0].Span).Args[2].Json.Span.SequenceEqual("null"u8))
                await interrupt().WaitAsync(cancellationToken);
            return OrdersReads
                ? await inner.SubmitAsync(operations, cancellationToken)
                : await inner.QueryAsync(operations, cancellationToken);
        }

        Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken)
        {
            _waited.TrySetResult();
            return inner.WaitAsync(operation, cancellationToken);
        }
    }

    /// <summary>
    /// Simulates a killed process: after the given number of commands and commits, all database access fails.
    /// </summary>
    private sealed class CrashInterceptor(int commands) : DbCommandInterceptor, IDbTransactionInterceptor
    {
        private readonly TaskCompletionSource _killed = new();

        public Task HasCrashed => _killed.Task;

        public override ValueTask<InterceptionResult<DbDataReader>> ReaderExecutingAsync(
            DbCommand command,
            CommandEventData eventData,
            InterceptionResult<DbDataReader> result,
            CancellationToken cancellationToken = default
        ) => new(Pass(result));

        public override ValueTask<InterceptionResult<int>> NonQueryExecutingAsync(
            DbCommand command,
            CommandEventData eventData,
            InterceptionResult<int> result,
            CancellationToken cancellationToken = default
        ) => new(Pass(result));

        public ValueTask<InterceptionResult> TransactionCommittingAsync(
            DbTransaction transaction,
            TransactionEventData eventData,
            InterceptionResult result,
            CancellationToken cancellationToken = default
        ) => new(Pass(result));

        public Task TransactionCommittedAsync(
            DbTransaction transaction,
            TransactionEndEventData eventData,
            CancellationToken cancellationToken = default
        ) => Pass(Task.CompletedTask);

        private T Pass<T>(T result)
        {
            if (commands-- > 0)
                return result;
            _killed.TrySetResult();
            throw new IOException("The process has ended.");
        }
    }

    /// <summary>Simulates a machine that has lost its power: its connection stays open, and never sends the commit.</summary>
    private sealed class FreezeInterceptor : DbTransactionInterceptor
    {
        private readonly TaskCompletionSource _frozen = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task HasFrozen => _frozen.Task;

        public override async ValueTask<InterceptionResult> TransactionCommittingAsync(
            DbTransaction transaction,
            TransactionEventData eventData,
            InterceptionResult result,
            CancellationToken cancellationToken = default
        )
        {
            _frozen.TrySetResult();
            await Task.Delay(Timeout.Infinite, cancellationToken);
            return result;
        }
    }

    private sealed class Constrained : DbContext
    {
        public DbSet<UniqueRow> Rows => Set<UniqueRow>();

        protected override void OnConfiguring(DbContextOptionsBuilder optionsBuilder) => optionsBuilder.UseSqlite();
    }

    [Index(nameof(Email), IsUnique = true)]
    private sealed class UniqueRow : ProjectedRow
    {
        public string? Email { get; init; }

        public StateRow? QuotaGrain { get; init; }
    }

    private sealed class RehearsalClient(IPbftClient inner) : DelegatingPbftClient(inner), IPbftClient
    {
        IPbftClient IPbftClient.Signer => this;

        ClusterInfo? IPbftClient.Cluster { get; } =
            new(TestMembers.Found().Current.Membership, new() { Cluster = new(4) }, GrainCall.Service)
            {
                IsRehearsal = true,
            };

        IPbftClient IPbftClient.For(string service) => new RehearsalClient(For(service));
    }
}
