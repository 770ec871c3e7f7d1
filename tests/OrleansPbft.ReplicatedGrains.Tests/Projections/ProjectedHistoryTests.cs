using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The tables of histories have each entry once, and never claim a value that the history lacks.</summary>
[Trait("Category", "Long")]
public sealed class ProjectedHistoryTests : IAsyncDisposable
{
    private static readonly DateTimeOffset Start = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly Hosts _rig = new();
    private ReplicatedGrainTester _tester;

    public ProjectedHistoryTests()
    {
        _tester = _rig.Tester;
        _tester.Time = Start;
    }

    public static TheoryData<string> Providers => ProjectionTests.Providers;

    private string[] Moves =>
        _rig.Query<string[]>(static database =>
            [
                .. database
                    .Moves.AsEnumerable()
                    .Select(static row => $"{row.GrainKey} {row.Number} {row.Name}")
                    .Order(StringComparer.Ordinal),
            ]
        );

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task Entries_arrive_once_from_the_fill_and_the_feed_and_go_with_an_erasure(string provider)
    {
        await DeedOf("a").WithCallId("sale-1").Give("ann");
        await DeedOf("b").Give("bob");
        var projection = await StartAsync(provider);
        NextDay();
        await DeedOf("a").Sell("cy", 5);
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => DeedOf("a").Sell("dee", -1));
        Assert.Equal(0, await Hosts.WaitAsync(projection));

        string[] ofA = ["a 1 state.holder", "a 1 state.price", "a 2 state.holder", "a 2 state.price"];
        Assert.Equal([.. ofA, "b 1 state.holder", "b 1 state.price"], Moves);
        var first = _rig.Query(static database => database.Moves.First(row => row.GrainKey == "a" && row.Number == 1));
        Assert.Equal(
            (Start.UtcDateTime, "Give", "sale-1", true),
            (first.Time, first.Method, first.CallId, first.IsComplete)
        );
        Assert.StartsWith("reports", first.Caller);
        Assert.Contains("\"ann\"", first.Changes);

        NextDay();
        await DeedOf("b").Forget();
        Assert.Equal(0, await Hosts.WaitAsync(projection));
        Assert.Equal(ofA, Moves);
        Assert.Equal(["unknown", "unknown", "unknown"], HoldersOf("b", days: 3));

        await _rig.StopAllAsync();
        Assert.Equal(0, await Hosts.WaitAsync(await _rig.StartHostAsync(builder => Map(builder, version: 1))));
        Assert.Equal(ofA, Moves);
        Assert.Equal(["ann", "cy", "cy"], HoldersOf("a", days: 3));
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task Each_day_has_the_value_of_that_day_or_says_why_not(string provider)
    {
        // A fill reads the first half in the order of its rows, and the feed brings the second.
        Projection<Deeds>? projection = null;
        Random random = new(7);
        string[] keys = ["a", "b", "c"];
        var expected = keys.ToDictionary(static key => key, static _ => new List<string>());
        for (var day = 0; day < 40; day++)
        {
            projection ??= day == 20 ? await StartAsync(provider) : null;
            foreach (var key in keys)
            {
                var holder = expected[key].LastOrDefault("absent");
                for (var calls = random.Next(3); calls > 0; calls--)
                    holder = await ChangeAsync(DeedOf(key), holder, random);
                expected[key].Add(holder);
            }

            NextDay();
        }

        Assert.Equal(0, await Hosts.WaitAsync(projection!));
        Assert.All(keys, key => Assert.Equal(expected[key], HoldersOf(key, days: 40)));
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task Versions_compare_by_value_in_plain_SQL_and_their_times_are_UTC(string provider)
    {
        (string Holder, int Price)[] sales =
        [
            ("2030-01-02T08:00:00+09:00", 9),
            ("2030-01-01T23:30:00.1234567Z", 100),
            ("2030-01-01", 20),
            ("1.02:00:00", 5),
        ];
        foreach (var (holder, price) in sales)
            await DeedOf("a").Sell(holder, price);
        await _rig.UseAsync(provider);

        var projection = await _rig.StartHostAsync(static builder =>
            builder.From<IProjectedDeed>().MapVersions<HolderRow>("state.holder", "state.price")
        );

        Assert.Equal(0, await Hosts.WaitAsync(projection));
        Assert.Equal(["5", "9", "20", "100", "1.02:00:00"], ValuesBy(nameof(VersionRow.NumericValue)));
        Assert.Equal([sales[2].Holder, sales[0].Holder, sales[1].Holder], ValuesBy(nameof(VersionRow.TimeValue)));
        var row = _rig.Query(static database => database.Holders.First(row => row.TimeValue != null));
        Assert.All([row.ValidFrom, row.ValidUntil, row.TimeValue!.Value], static time =>
            Assert.Equal(DateTimeKind.Utc, time.Kind)
        );

        string[] ValuesBy(string column)
        {
            var sql = $"""SELECT "Value" FROM "Holders" WHERE "{column}" IS NOT NULL ORDER BY "{column}";""";
            return _rig.Query(database => database.Database.SqlQueryRaw<string>(sql).ToArray());
        }
    }

    [Fact]
    public async Task An_erasure_rewrites_no_version_of_another_grain()
    {
        for (var change = 0; change < 20; change++)
        {
            await DeedOf("a").Give($"{change}");
            NextDay();
        }

        await DeedOf("b").Give("bob");
        await StartAsync("SQLite");
        await _rig.StopAllAsync();
        _rig.Execute(
            """
            CREATE TABLE updates (grain);
            CREATE TRIGGER counting AFTER UPDATE ON Holders BEGIN INSERT INTO updates VALUES (new.GrainKey); END
            """
        );
        await DeedOf("a").Give("ann");
        await DeedOf("b").Forget();

        await Hosts.WaitAsync(await _rig.StartHostAsync(static builder => Map(builder)));

        Assert.Equal(1, _rig.Query(static db => db.Database.ExecuteSqlRaw("DELETE FROM updates WHERE grain = 'a'")));
        Assert.Equal(["19", "ann"], HoldersOf("a", days: 21)[^2..]);
    }

    [Fact]
    public async Task No_value_is_carried_across_a_time_without_a_history()
    {
        await DeedOf("called").Give("ann");
        await DeedOf("quiet").Give("ann");
        await DeedOf("gone").Give("ann");
        await DeedOf("announced").Give("ann");
        NextDay();
        Upgrade<Deed>();
        await DeedOf("called").Give("bob");
        await DeedOf("new").Give("bob");
        await DeedOf("gone").Delete();
        NextDay();
        Upgrade<KeptDeed>();
        await DeedOf("called").Price(1);
        NextDay();
        await DeedOf("called").Give("cy");

        var projection = await StartAsync("SQLite");
        await DeedOf("announced").Announce(); // an entry that changes no stored value
        Assert.Equal(0, await Hosts.WaitAsync(projection));

        Assert.Equal(["unknown", "unknown", "unknown", "cy"], HoldersOf("called", days: 4));
        Assert.All(["quiet", "new", "gone", "announced"], key =>
            Assert.Equal(["unknown", "unknown"], HoldersOf(key, days: 2))
        );
        Assert.False(_rig.Query(static database => database.Moves.First(row => row.Number == 2).IsComplete));
    }

    [Fact]
    public async Task A_collection_changes_no_version_of_a_field_with_its_name()
    {
        _rig.Client = _tester = new(typeof(Pledge)) { Time = Start };
        _tester.SignInAs("reports", "reader");
        var pledge = _tester.GetGrain<IProjectedPledge>("a");
        await pledge.Give("ann");
        NextDay();
        await pledge.Note("bob");
        NextDay();
        await pledge.ClearNotes();
        await _rig.UseAsync("SQLite");

        var projection = await _rig.StartHostAsync(static builder =>
            builder.From<IProjectedPledge>().MapVersions<HolderRow>("holder")
        );

        Assert.Equal(0, await Hosts.WaitAsync(projection));
        Assert.Equal(["ann", "ann", "ann"], HoldersOf("a", days: 3));
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task Expired_entries_leave_the_tables_which_say_how_far_back_they_reach(string provider)
    {
        Upgrade<ExpiringDeed>();
        await DeedOf("a").Give("ann");
        NextDay();
        await DeedOf("a").Give("bob");
        NextDay();
        await DeedOf("a").Give("cy");
        await StartAsync(provider);

        _tester.Time = Start.AddDays(11.5);
        _tester.RunScheduledWork();
        _rig.Time.Advance(TimeSpan.FromMinutes(1));

        var price = 0;
        await HostTests.EventuallyAsync(async () =>
        {
            await DeedOf("b").Price(++price);
            return HoldersOf("a", days: 3) is ["absent", "absent", "cy"];
        });
        Assert.Equal(["a 3 state.holder"], Moves.Where(static move => move.StartsWith('a')));
        Assert.Equal(
            Start.AddDays(2).UtcDateTime,
            _rig.Query(static database => database.Holders.Single(row => row.Number == 0).ValidUntil),
            TimeSpan.FromHours(1)
        );
    }

    [Fact]
    public async Task No_value_is_carried_across_a_time_in_which_its_member_had_another_name()
    {
        _rig.Client = _tester = new(typeof(Named.Deed)) { Time = Start };
        await DeedOf("a").Give("ann");
        NextDay();
        Upgrade<Renamed.Deed>();
        await DeedOf("a").Give("bob");
        NextDay();
        Upgrade<Named.Deed>();
        await DeedOf("other").Give("ann");
        NextDay();
        await DeedOf("a").Give("cy");
        await _rig.UseAsync("SQLite");

        await Hosts.WaitAsync(
            await _rig.StartHostAsync(static builder => builder.From<IProjectedDeed>().MapVersions<HolderRow>("holder"))
        );

        Assert.Equal(["unknown", "unknown", "unknown", "cy"], HoldersOf("a", days: 4));
    }

    [Fact]
    public async Task A_version_that_the_database_refuses_ends_the_one_before()
    {
        await DeedOf("a").Give("ann");
        NextDay();
        await DeedOf("a").Give("\0");
        await _rig.UseAsync("PostgreSQL");

        Assert.Equal(1, await Hosts.WaitAsync(await _rig.StartHostAsync(static builder => Map(builder))));

        Assert.Equal(["ann", "unknown"], HoldersOf("a", days: 2));
    }

    [Theory]
    [InlineData(typeof(KeptDeed), "holder", "has no member 'holder'. In that place it has: state.holder, state.price.")]
    [InlineData(typeof(Deed), "state.holder", "keeps no history")]
    [InlineData(typeof(SecretDeed), "state.holder", nameof(UnauthorizedAccessException))]
    public async Task A_projection_says_why_it_gets_no_history(Type grain, string member, string reason)
    {
        _rig.Client = _tester = new(grain);
        _tester.SignInAs("reports", "reader");
        await DeedOf("a").Give("ann");
        await _rig.UseAsync("SQLite");

        var projection = await _rig.StartHostAsync(builder =>
            builder.From<IProjectedDeed>().MapVersions<HolderRow>(member)
        );

        await Hosts.WaitForFailureAsync(projection, reason);
        Assert.Equal(0, _rig.Query(static database => database.Holders.Count()));
    }

    private static void Map(ProjectionBuilder projection, int version = 0)
    {
        projection.Version = version;
        projection
            .From<IProjectedDeed>()
            .MapHistory(static (_, entry) => entry.Changes!.Select(static change => new MoveRow { Name = change.Name }))
            .MapVersions<HolderRow>("state.holder");
    }

    /// <returns>What the table should say of the holder afterwards.</returns>
    private static async Task<string> ChangeAsync(IProjectedDeed deed, string holder, Random random)
    {
        var exists = holder is not ("absent" or VersionRow.Deleted);
        var name = $"p{random.Next()}";
        (var call, holder) = random.Next(8) switch
        {
            0 when exists => (deed.Delete(), VersionRow.Deleted),
            1 => (deed.Give(name + new string('x', 5000)), VersionRow.Unknown),
            2 when exists => (deed.Give(null), "null"),
            3 or 4 => (deed.Price(random.Next()), exists ? holder : "null"),
            _ => (deed.Give(name), name),
        };
        await call;
        return holder;
    }

    private IProjectedDeed DeedOf(string key) => _tester.GetGrain<IProjectedDeed>(key);

    private void NextDay() => _tester.Time = _tester.Time.AddDays(1);

    private void Upgrade<TGrain>()
    {
        ReplicatedGrainTester next = new(typeof(TGrain)) { Time = _tester.Time };
        next.Import(_tester.Export(), "*");
        next.SignInAs("reports", "reader");
        _rig.Client = _tester = next;
    }

    private async Task<Projection<Deeds>> StartAsync(string provider)
    {
        await _rig.UseAsync(provider);
        var projection = await _rig.StartHostAsync(static builder => Map(builder));
        Assert.Equal(0, await Hosts.WaitAsync(projection));
        return projection;
    }

    /// <summary>Asks for the holder at noon of each day.</summary>
    private string[] HoldersOf(string key, int days) =>
        _rig.Query<string[]>(database =>
            [
                .. Enumerable
                    .Range(0, days)
                    .Select(static day => Start.AddDays(day + 0.5).UtcDateTime)
                    .Select(noon =>
                        database.Holders.SingleOrDefault(row =>
                            row.GrainKey == key && row.ValidFrom <= noon && noon < row.ValidUntil
                        )
                    )
                    .Select(static row =>
                        row is { Status: VersionRow.Known } ? row.Value ?? "null" : row?.Status ?? "absent"
                    ),
            ]
        );

    private sealed class Hosts() : ProjectionHosts<Deeds>(typeof(KeptDeed));

    internal sealed class Deeds(DbContextOptions<Deeds> options) : DbContext(options)
    {
        public DbSet<MoveRow> Moves => Set<MoveRow>();

        public DbSet<HolderRow> Holders => Set<HolderRow>();

        public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
    }

    internal sealed class MoveRow : HistoryRow
    {
        public required string Name { get; init; }
    }

    internal sealed class HolderRow : VersionRow;

    internal sealed class DeedState
    {
        public string? Holder { get; set; }

        public int Price { get; set; }
    }

    [AllowRead(GrainData.Changes, Roles = "reader")]
    internal class Deed : ReplicatedGrain<DeedState>, IProjectedDeed
    {
        public Task Give(string? holder) => Task.FromResult(State.Holder = holder);

        public Task Price(int price) => Task.FromResult(State.Price = price);

        public Task Sell(string holder, int price)
        {
            (State.Holder, State.Price) = (holder, price);
            ArgumentOutOfRangeException.ThrowIfNegative(price);
            return Task.CompletedTask;
        }

        public Task Announce()
        {
            Publish(new Announced(State.Holder));
            return Task.CompletedTask;
        }

        public Task Forget()
        {
            EraseHistory();
            return Task.CompletedTask;
        }

        public Task Delete()
        {
            DeleteGrain();
            return Task.CompletedTask;
        }
    }

    internal sealed record Announced(string? Holder);

    [KeepHistory, AllowRead(GrainData.Changes | GrainData.History, Roles = "reader")]
    internal sealed class Pledge([FromKeyedServices("holder")] IReplicatedDictionary<int, string> notes)
        : ReplicatedGrain,
            IProjectedPledge
    {
        private string? _holder;

        public Task Give(string holder) => Task.FromResult(_holder = holder);

        public Task Note(string text) => Task.FromResult(notes[notes.Count] = $"{_holder}: {text}");

        public Task ClearNotes()
        {
            notes.Clear();
            return Task.CompletedTask;
        }
    }

    internal static class Named
    {
        [KeepHistory, AllowRead(GrainData.History, Roles = "reader")]
        internal sealed class Deed : ProjectedHistoryTests.Deed, IProjectedDeed
        {
            [Id(0)]
            public string? Holder { get; private set; }

            Task IProjectedDeed.Give(string? holder) => Task.FromResult(Holder = holder);
        }
    }

    internal static class Renamed
    {
        [KeepHistory, AllowRead(GrainData.History, Roles = "reader")]
        internal sealed class Deed : ProjectedHistoryTests.Deed, IProjectedDeed
        {
            [Id(0)]
            public string? Owner { get; private set; }

            Task IProjectedDeed.Give(string? holder) => Task.FromResult(Owner = holder);
        }
    }

    [KeepHistory]
    internal sealed class SecretDeed : Deed;

    [KeepHistory, AllowRead(GrainData.History, Roles = "reader")]
    internal sealed class KeptDeed : Deed;

    [KeepHistory(Days = 10), AllowRead(GrainData.History, Roles = "reader")]
    internal sealed class ExpiringDeed : Deed;
}

public interface IProjectedDeed : IReplicatedGrain, IGrainWithStringKey
{
    Task Give(string? holder);

    Task Price(int price);

    Task Sell(string holder, int price);

    Task Announce();

    Task Forget();

    Task Delete();
}

public interface IProjectedPledge : IReplicatedGrain, IGrainWithStringKey
{
    Task Give(string holder);

    Task Note(string text);

    Task ClearNotes();
}
