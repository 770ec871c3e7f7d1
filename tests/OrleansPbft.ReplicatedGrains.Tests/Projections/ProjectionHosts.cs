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

/// <summary>A new database, and processes that project the grains of a tester into it.</summary>
internal abstract class ProjectionHosts<TContext> : IAsyncDisposable
    where TContext : DbContext
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-projection-");
    private readonly List<IHost> _hosts = [];
    private Action<DbContextOptionsBuilder>? _database;

    protected ProjectionHosts(Type grain)
    {
        Client = Tester = new(grain);
        Tester.SignInAs("reports", "reader");
    }

    public ReplicatedGrainTester Tester { get; }

    public IPbftClient Client { get; set; }

    public ManualTime Time { get; } = new();

    public FakeLogCollector Log { get; } = new();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public async Task UseAsync(string provider, Action<DbContextOptionsBuilder>? configure = null)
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
        _database += configure;
        await using var database = Open();
        await database.Database.EnsureCreatedAsync(Cancelled);
    }

    public T Query<T>(Func<TContext, T> query)
    {
        using var database = Open();
        return query(database);
    }

    public List<RefusedRow> Refused => Query(static database => database.Set<RefusedRow>().ToList());

    public void Execute(string sql) => Query(database => database.Database.ExecuteSqlRaw(sql));

    public async Task<Projection<TContext>> StartHostAsync(
        Action<ProjectionBuilder> map,
        Func<IPbftClient>? connect = null,
        IInterceptor? interceptor = null
    )
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Logging.SetMinimumLevel(LogLevel.Warning).AddProvider(new FakeLoggerProvider(Log));
        builder.Services.AddSingleton<TimeProvider>(Time).AddHealthChecks().AddCheck<Projection<TContext>>("stock");
        builder.Services.AddTransient(_ => (connect?.Invoke() ?? Client).For(PbftServices.Grains)); // the host must not dispose of it
        builder.Services.AddPbftProjection<TContext>(
            map,
            _database is null
                ? null
                : options => _database(interceptor is null ? options : options.AddInterceptors(interceptor))
        );
        var host = builder.Build();
        _hosts.Add(host);
        await host.StartAsync(Cancelled);
        return host.Services.GetRequiredService<Projection<TContext>>();
    }

    /// <summary>Checks the health of the process that was started last.</summary>
    public async Task<HealthStatus> CheckHealthAsync() => (await ReportHealthAsync()).Status;

    /// <inheritdoc cref="CheckHealthAsync"/>
    public async Task<HealthReportEntry> ReportHealthAsync()
    {
        var report = await _hosts[^1].Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Cancelled);
        return report.Entries["stock"];
    }

    /// <summary>Waits until a projection is current. A time-out reports the projection's failure.</summary>
    public static async Task<long> WaitAsync(Projection<TContext> projection)
    {
        using var timeout = new CancellationTokenSource(SafetyNet.Limit);
        return await projection.WaitUntilCurrentAsync(timeout.Token);
    }

    public static Task WaitForFailureAsync(Projection<TContext> projection, string text) =>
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

    protected TContext Open()
    {
        var options = new DbContextOptionsBuilder<TContext>();
        _database!(options);
        return (TContext)Activator.CreateInstance(typeof(TContext), options.Options)!;
    }
}
