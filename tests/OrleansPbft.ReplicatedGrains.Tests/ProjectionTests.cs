using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Npgsql;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// The tables of a projection match the grains, in SQLite and in PostgreSQL, at whatever point its process is killed.
/// </summary>
[Trait("Category", "Long")]
public sealed class ProjectionTests : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-projection-");
    private IHost _silo = null!; // these two are set before each test
    private PbftClient _client = null!;
    private Action<DbContextOptionsBuilder>? _database;
    private int _version;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        var key = KeyPair.Create();
        _silo = await HostTests.StartAsync(typeof(Larder), options =>
            options.RoleAuthority = $"{key.PublicKey.ClientId}"
        );
        _client = await _silo.Services.GetRequiredService<IClusterClient>().CreatePbftClientAsync(key);
        await _client.SetRolesAsync(_client.Id, "reports", ["reader"], Cancelled);
    }

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        await _silo.StopAsync();
        _silo.Dispose();
        if (_database is not null)
        {
            await using var database = Open();
            await database.Database.EnsureDeletedAsync();
        }

        _folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData("SQLite")]
    [InlineData("PostgreSQL")]
    public async Task It_starts_from_the_current_state_and_a_reader_can_wait_for_its_write(string provider)
    {
        await UseAsync(provider);
        await Larder("a").Fill(2000); // several pages
        await Larder("b").Label(new('x', 100_000)); // several parts
        await Larder("gone").Put("tea", 1);
        using var host = await StartAsync();
        await AssertCurrentAsync(host, "a", "b", "gone");

        await Larder("a").Put("1", 5);
        await Larder("a").Put("2", 0);
        await Larder("c/\0'").Put("\0", 1);
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => Larder("b").Put("tea", -1));
        await Larder("gone").Delete();
        await AssertCurrentAsync(host, "a", "b", "c/\0'");

        await Larder("a").Replace("rice");
        await AssertCurrentAsync(host, "a", "b", "c/\0'");
        await host.StopAsync(Cancelled);
    }

    [Theory]
    [InlineData("SQLite")]
    [InlineData("PostgreSQL")]
    public async Task A_process_that_ends_at_any_command_repeats_and_skips_nothing(string provider)
    {
        await UseAsync(provider);
        await Larder("a").Fill(600);
        for (var commands = 0; commands < 16; commands++)
        {
            var killer = new Killer(commands);
            using var doomed = await StartAsync(killer);
            for (var i = 0; !killer.HasKilled.IsCompleted; i++)
                await (
                    i % 5 == 4
                        ? Larder("b").Replace($"{commands}")
                        : Larder(i % 2 == 0 ? "a" : "b").Put($"{commands}.{i}", i + 1)
                );
            await doomed.StopAsync(Cancelled);
        }

        await Larder("b").Put("last", 1);
        using IHost one = await StartAsync(),
            other = await StartAsync(); // as two web servers would
        await Larder("a").Put("last", 1);
        await AssertCurrentAsync(one, "a", "b");
        await AssertCurrentAsync(other, "a", "b");
        await Task.WhenAll(one.StopAsync(Cancelled), other.StopAsync(Cancelled));
    }

    [Fact]
    public async Task It_begins_anew_when_the_changes_that_it_missed_have_expired()
    {
        await UseAsync("SQLite");
        await Larder("gone").Put("tea", 1);
        using (var first = await StartAsync())
        {
            await AssertCurrentAsync(first, "gone");
            await first.StopAsync(Cancelled);
        }

        await Larder("gone").Delete();
        var name = new string('k', 1000);
        for (var bytes = 0; bytes <= EventLog.MaxBytes; bytes += 200 * name.Length)
            await Larder(name).Fill(200, count: bytes + 1);
        using var second = await StartAsync();

        await AssertCurrentAsync(second, name);
        await second.StopAsync(Cancelled);
    }

    [Fact]
    public async Task A_client_without_the_role_gets_nothing_and_says_why()
    {
        await UseAsync("SQLite");
        await Larder("a").Put("tea", 1);
        await _client.SetRolesAsync(_client.Id, "reports", [], Cancelled);

        using var host = await StartAsync();

        var projection = host.Services.GetRequiredService<Projection<Stock>>();
        await HostTests.EventuallyAsync(() => Task.FromResult(projection.Failure is UnauthorizedAccessException));
        await using (var database = Open())
            Assert.Empty(database.Jars);
        await _client.SetRolesAsync(_client.Id, "reports", ["reader"], Cancelled);
        await AssertCurrentAsync(host, "a");
        await host.StopAsync(Cancelled);
    }

    [Fact]
    public async Task A_process_gives_up_once_a_newer_one_has_taken_over_its_tables()
    {
        await UseAsync("SQLite");
        using var old = await StartAsync();
        await AssertCurrentAsync(old);

        _version++;
        using var next = await StartAsync();
        await AssertCurrentAsync(next);
        await Larder("a").Put("tea", 1);

        var projection = old.Services.GetRequiredService<Projection<Stock>>();
        await HostTests.EventuallyAsync(() => Task.FromResult(projection.Failure is InvalidOperationException));
        await AssertCurrentAsync(next, "a");
        await Task.WhenAll(old.StopAsync(Cancelled), next.StopAsync(Cancelled));
    }

    private ILarder Larder(string key) => _client.GetGrain<ILarder>(key);

    private async Task UseAsync(string provider)
    {
        var server = Environment.GetEnvironmentVariable("PBFT_POSTGRES");
        Assert.SkipWhen(
            provider != "SQLite" && server is null,
            "Set PBFT_POSTGRES to a connection string. .ci/run does."
        );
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

    private Stock Open()
    {
        var options = new DbContextOptionsBuilder<Stock>();
        _database!(options);
        return new(options.Options);
    }

    private async Task<IHost> StartAsync(params IInterceptor[] interceptors)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddPbftProjection<Stock>(
            _ => Task.FromResult(_client),
            projection =>
            {
                projection.Version = _version;
                projection
                    .From<ILarder>()
                    .MapState(GrainFacet.DefaultState, static (string _, LarderState state) =>
                        new LarderRow { Label = state.Label }
                    )
                    .MapCollection("jars", static (string _, KeyValuePair<string, int> jar) =>
                        new JarRow { Name = jar.Key, Count = jar.Value }
                    );
            },
            options => _database!(options.AddInterceptors(interceptors))
        );
        var host = builder.Build();
        await host.StartAsync(Cancelled);
        return host;
    }

    private async Task AssertCurrentAsync(IHost host, params string[] keys)
    {
        await host.Services.GetRequiredService<Projection<Stock>>().WaitUntilCurrentAsync(Cancelled).InTime();
        await using var database = Open();
        List<string> expected = [];
        foreach (var key in keys)
        {
            expected.Add($"{key} {await Larder(key).LabelLength()}");
            expected.AddRange((await Larder(key).List()).Select(jar => $"{key} {jar.Key} {jar.Value}"));
        }

        var rows = database.Pantries.AsEnumerable().Select(static one => $"{one.GrainKey} {one.Label.Length}").ToList();
        rows.AddRange(database.Jars.AsEnumerable().Select(static one => $"{one.GrainKey} {one.Name} {one.Count}"));
        Assert.Equal(
            expected.Select(static one => one.Replace('\0', '\uFFFD')).Order(StringComparer.Ordinal),
            rows.Order(StringComparer.Ordinal)
        );
    }

    /// <summary>
    /// Simulates a killed process: after the given number of commands and commits, all database access fails.
    /// </summary>
    private sealed class Killer(int commands) : DbCommandInterceptor, IDbTransactionInterceptor
    {
        private readonly TaskCompletionSource _killed = new();

        public Task HasKilled => _killed.Task;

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

    private sealed class Stock(DbContextOptions<Stock> options) : DbContext(options)
    {
        public DbSet<LarderRow> Pantries => Set<LarderRow>();

        public DbSet<JarRow> Jars => Set<JarRow>();

        public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
    }

    private sealed class LarderRow : ProjectedRow
    {
        public required string Label { get; init; }
    }

    private sealed class JarRow : ProjectedRow
    {
        public required string Name { get; init; }

        public required int Count { get; init; }
    }
}

public interface ILarder : IReplicatedGrain, IGrainWithStringKey
{
    Task Put(string name, int count);

    Task Fill(int jars, int count = 1);

    Task Replace(string name);

    Task Label(string label);

    Task<int> LabelLength();

    Task<Dictionary<string, int>> List();

    Task Delete();
}

public sealed class LarderState
{
    public string Label { get; set; } = "";

    public int Changes { get; set; }
}

[AllowRead(GrainData.Changes, Roles = "reader")]
public sealed class Larder([FromKeyedServices("jars")] IDurableDictionary<string, int> jars)
    : ReplicatedGrain<LarderState>,
        ILarder
{
    public Task Put(string name, int count)
    {
        State.Changes++;
        if (count == 0)
            jars.Remove(name);
        else
            jars[name] = count;
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        return Task.CompletedTask;
    }

    public Task Fill(int jars, int count = 1) =>
        Task.WhenAll(Enumerable.Range(0, jars).Select(i => Put($"{i}", count)));

    public Task Replace(string name)
    {
        jars.Clear();
        return Put(name, 1);
    }

    public Task Label(string label) => Task.FromResult(State.Label = label);

    public Task<int> LabelLength() => Task.FromResult(State.Label.Length);

    public Task<Dictionary<string, int>> List() => Task.FromResult(jars.ToDictionary());

    public Task Delete()
    {
        DeleteGrain();
        return Task.CompletedTask;
    }
}
