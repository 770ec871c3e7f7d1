using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using Npgsql;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A new database, and processes that project the grains of <see cref="IProjectedGrain"/> into it.</summary>
internal sealed class ProjectionRig : IAsyncDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-projection-");
    private readonly List<IHost> _hosts = [];
    private Action<DbContextOptionsBuilder>? _database;

    public ProjectionRig()
    {
        Client = Tester;
        Tester.SignInAs("reports", "reader");
    }

    public ReplicatedGrainTester Tester { get; } = new(typeof(ProjectedGrain));

    public IPbftClient Client { get; set; }

    public ManualTime Time { get; } = new();

    public FakeLogCollector Log { get; } = new();

    public Func<KeyValuePair<string, int>, ItemRow> MapItem { get; set; } = ItemRow.Of;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public IProjectedGrain GrainOf(string key) => Client.GetGrain<IProjectedGrain>(key);

    public async Task UseAsync(string provider)
    {
        var server = Environment.GetEnvironmentVariable("PBFT_POSTGRES");
        if (provider != "SQLite" && server is null)
            Requires.Missing("postgresql", "Set PBFT_POSTGRES to a connection string. .ci/run does.");
        _database =
            provider == "SQLite"
                ? options => options.UseSqlite($"Data Source={Path.Combine(_folder.FullName, "stock.db")}")
                : options =>
                    options.UseNpgsql(
                        new NpgsqlConnectionStringBuilder(server) { Database = _folder.Name }.ConnectionString
                    );
        await using var database = Open();
        await database.Database.EnsureCreatedAsync(Cancelled);
    }

    public T Query<T>(Func<Stock, T> query)
    {
        using var database = Open();
        return query(database);
    }

    public void Execute(string sql) => Query(database => database.Database.ExecuteSqlRaw(sql));

    public async Task<Projection<Stock>> StartAsync(
        int version = 0,
        bool mapsItems = true,
        Func<IPbftClient>? connect = null,
        IInterceptor? interceptor = null,
        Action<ProjectionBuilder>? map = null
    )
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Logging.SetMinimumLevel(LogLevel.Warning).AddProvider(new FakeLoggerProvider(Log));
        builder.Services.AddSingleton<TimeProvider>(Time).AddHealthChecks().AddCheck<Projection<Stock>>("stock");
        builder.Services.AddTransient(_ => (connect?.Invoke() ?? Client).For(PbftServices.Grains)); // the host must not dispose of it
        builder.Services.AddPbftProjection<Stock>(
            projection =>
            {
                projection.Version = version;
                (map ?? MapPantries)(projection);
            },
            _database is null
                ? null
                : options => _database(interceptor is null ? options : options.AddInterceptors(interceptor))
        );
        var host = builder.Build();
        _hosts.Add(host);
        await host.StartAsync(Cancelled);
        return host.Services.GetRequiredService<Projection<Stock>>();

        void MapPantries(ProjectionBuilder projection)
        {
            var grains = projection.From<IProjectedGrain>();
            grains.MapState(GrainFacet.DefaultState, static (string _, ProjectedState state) =>
                new StateRow { Label = state.Label }
            );
            if (mapsItems)
                grains.MapCollection("items", (string _, KeyValuePair<string, int> item) => MapItem(item));
        }
    }

    /// <summary>Checks the health of the process that was started last.</summary>
    public async Task<HealthStatus> CheckHealthAsync() => (await ReportHealthAsync()).Status;

    /// <inheritdoc cref="CheckHealthAsync"/>
    public async Task<HealthReportEntry> ReportHealthAsync()
    {
        var report = await _hosts[^1].Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Cancelled);
        return report.Entries["stock"];
    }

    /// <summary>Asserts that the tables soon have exactly the data of these grains.</summary>
    public async Task AssertCurrentAsync(Projection<Stock> projection, params string[] keys)
    {
        var refused = await WaitAsync(projection);
        await using var database = Open();
        Assert.Empty(database.Set<RefusedRow>().Select(static row => row.Reason));
        Assert.Equal(0, refused);
        List<string> expected = [];
        foreach (var key in keys)
        {
            expected.Add($"{key} {await GrainOf(key).LabelLength()}");
            expected.AddRange((await GrainOf(key).List()).Select(item => $"{key} {ItemRow.Of(item)}"));
        }

        var rows = database.Pantries.AsEnumerable().Select(static row => $"{row.GrainKey} {row.Label.Length}").ToList();
        rows.AddRange(database.Items.AsEnumerable().Select(static row => $"{row.GrainKey} {row}"));
        Assert.Equal(expected.Order(StringComparer.Ordinal), rows.Order(StringComparer.Ordinal));
    }

    /// <summary>Waits until a projection is current. A time-out reports the projection's failure.</summary>
    public static async Task<long> WaitAsync(Projection<Stock> projection)
    {
        using var timeout = new CancellationTokenSource(SafetyNet.Limit);
        return await projection.WaitUntilCurrentAsync(timeout.Token);
    }

    public static Task WaitForFailureAsync(Projection<Stock> projection, string text) =>
        HostTests.EventuallyAsync(() =>
            Task.FromResult($"{projection.Failure}".Contains(text, StringComparison.Ordinal))
        );

    public async Task StopAllAsync()
    {
        foreach (var host in _hosts)
        {
            await host.StopAsync();
            host.Dispose();
        }

        _hosts.Clear();
    }

    public async ValueTask DisposeAsync()
    {
        await StopAllAsync();
        if (_database is not null)
            Query(static database => database.Database.EnsureDeleted());
        _folder.Delete(recursive: true);
    }

    private Stock Open()
    {
        var options = new DbContextOptionsBuilder<Stock>();
        _database!(options);
        return new(options.Options);
    }

    internal sealed class Stock(DbContextOptions<Stock> options) : DbContext(options)
    {
        public DbSet<StateRow> Pantries => Set<StateRow>();

        public DbSet<ItemRow> Items => Set<ItemRow>();

        public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            // The default makes Entity Framework write this table. The other table is written with an upsert.
            modelBuilder.Entity<StateRow>().Property<int>("Shelf").HasDefaultValue(1);
            modelBuilder
                .Entity<ItemRow>()
                .Property(static row => row.Day)
                .HasConversion<string>()
                .HasColumnName("day")
                .HasMaxLength(9);
            modelBuilder.Entity<ItemRow>().Property(static row => row.Price).HasPrecision(10, 2);
        }
    }

    internal sealed class StateRow : ProjectedRow
    {
        public required string Label { get; init; }
    }

    internal sealed class ItemRow : ProjectedRow
    {
        public required string Name { get; init; }

        public double Count { get; init; }

        public DayOfWeek Day { get; init; }

        public DateTimeOffset? Opened { get; init; }

        public decimal Price { get; init; }

        public static ItemRow Of(KeyValuePair<string, int> item) =>
            new()
            {
                Name = item.Key,
                Count = item.Value,
                Day = (DayOfWeek)item.Key.Length,
                Opened = item.Key.Length % 2 == 0 ? null : DateTimeOffset.UnixEpoch,
                Price = item.Value + 0.25m,
            };

        public override string ToString() => $"{Name} {Count} {Day} {Opened} {Price}";
    }
}

public interface IProjectedGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Put(string name, int count);

    Task Fill(int items, int count = 1);

    Task Replace(string name);

    Task Label(string? label);

    Task<int> LabelLength();

    Task<Dictionary<string, int>> List();

    Task Delete();
}

public sealed class ProjectedState
{
    public string Label { get; set; } = "";

    public int Changes { get; set; }
}

[AllowRead(GrainData.Changes, Roles = "reader")]
public class ProjectedGrain([FromKeyedServices("items")] IReplicatedDictionary<string, int> items)
    : ReplicatedGrain<ProjectedState>,
        IProjectedGrain
{
    public Task Put(string name, int count)
    {
        State.Changes++;
        if (count == 0)
            items.Remove(name);
        else
            items[name] = count;
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        return Task.CompletedTask;
    }

    public Task Fill(int items, int count = 1) =>
        Task.WhenAll(Enumerable.Range(0, items).Select(i => Put($"{i}", count)));

    public Task Replace(string name)
    {
        items.Clear();
        return Put(name, 1);
    }

    public Task Label(string? label) => Task.FromResult(State.Label = label!);

    public Task<int> LabelLength() => Task.FromResult(State.Label.Length);

    public Task<Dictionary<string, int>> List() => Task.FromResult(items.ToDictionary());

    public Task Delete()
    {
        DeleteGrain();
        return Task.CompletedTask;
    }
}
