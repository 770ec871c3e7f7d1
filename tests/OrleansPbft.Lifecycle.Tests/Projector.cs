using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Tests;
using Shops;

namespace OrleansPbft.Lifecycle.Tests;

/// <summary>Projects the shops into one SQLite file, which outlives hosts and clusters.</summary>
/// <param name="gate">Holds up the projection between reading changes and writing them.</param>
internal sealed class Projector(string path, Gate gate, Action<string> log) : DbTransactionInterceptor
{
    private IHost? _host;

    /// <summary>Starts a host with the mappings for a version of the shops.</summary>
    public async Task StartAsync(int version, Func<PbftClient> connect)
    {
        var builder = ShopSilo.CreateBuilder("projector", log);
        builder.Services.AddTransient<IPbftClient>(_ => connect().For(PbftServices.Grains)); // the host must not dispose of it
        builder.Services.AddPbftProjection<Reports>(
            projection => Map(projection, version),
            options => options.UseSqlite($"Data Source={path};Pooling=False").AddInterceptors(this)
        );
        _host = builder.Build();
        await using (var database = Open())
            await database.Database.EnsureCreatedAsync();
        await _host.StartAsync();
    }

    public async Task StopAsync()
    {
        if (_host is null)
            return;
        await _host.StopAsync().InTime();
        await ((IAsyncDisposable)_host).DisposeAsync();
        _host = null;
    }

    /// <summary>Lets another cluster take the tables, as the manual says to do after an import.</summary>
    public async Task ReleaseTablesAsync()
    {
        await using Reports database = new(
            new DbContextOptionsBuilder<Reports>().UseSqlite($"Data Source={path};Pooling=False").Options
        );
        await database.Positions.ExecuteDeleteAsync();
    }

    public async Task WaitUntilCurrentAsync()
    {
        var refused = await _host!.Services.GetRequiredService<Projection<Reports>>().WaitUntilCurrentAsync().InTime();
        Assert.True(refused == 0, $"{Feature.Projection}: {refused} rows were set aside.");
    }

    public async Task<IEnumerable<Fact>> ReadAsync()
    {
        await using var database = Open();
        TextRow[] rows = [.. await database.Totals.ToListAsync(), .. await database.Sales.ToListAsync()];
        return rows.Select(static row => new Fact(Feature.Projection, row.GrainKey, row.Text));
    }

    public override async ValueTask<InterceptionResult<DbTransaction>> TransactionStartingAsync(
        DbConnection connection,
        TransactionStartingEventData eventData,
        InterceptionResult<DbTransaction> result,
        CancellationToken cancellationToken = default
    )
    {
        await gate.PassAsync(cancellationToken);
        return result;
    }

    private static void Map(ProjectionBuilder projection, int version)
    {
        projection.Version = version;
        if (version == 1)
            Map<OldState, OldSale>(projection);
        else
            Map<ShopState, Sale>(projection);
    }

    private static void Map<TState, TSale>(ProjectionBuilder projection) =>
        projection
            .From<IShop>()
            .MapState("state", static (string _, TState state) => new TotalRow { Text = $"{state}" })
            .MapCollection("sales", static (string _, KeyValuePair<int, TSale> entry) =>
                new SaleRow { Text = $"{entry.Value}" }
            );

    private Reports Open() => _host!.Services.GetRequiredService<IDbContextFactory<Reports>>().CreateDbContext();

    private sealed record OldState(long Cents)
    {
        public override string ToString() => $"total {Cents}";
    }

    private sealed record OldSale(int Number, int Cents)
    {
        public override string ToString() => $"sale {Number} for {Cents} EUR";
    }
}

public abstract class TextRow : ProjectedRow
{
    public required string Text { get; init; }
}

public sealed class TotalRow : TextRow;

public sealed class SaleRow : TextRow;

public sealed class Reports(DbContextOptions<Reports> options) : DbContext(options)
{
    public DbSet<TotalRow> Totals => Set<TotalRow>();

    public DbSet<SaleRow> Sales => Set<SaleRow>();

    public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
}
