using System.Diagnostics;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Reporting;

/// <summary>The tables into which the shops and their customers are projected.</summary>
internal sealed class Reports(DbContextOptions<Reports> options) : DbContext(options)
{
    public DbSet<CustomerRow> Customers => Set<CustomerRow>();

    public DbSet<ItemRow> Items => Set<ItemRow>();

    public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();

    /// <summary>Runs a projection until it is current, and checks that each row has all sales.</summary>
    /// <param name="starts">
    /// The position that the first run has reached in each database. Every later run begins there, with outdated rows,
    /// because making new changes would take much longer than projecting them.
    /// </param>
    public static async Task<Measurement> CatchUpAsync(
        PbftClient client,
        Workload workload,
        int sales,
        Dictionary<WorkloadKind, ProjectionPosition> starts
    )
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton<IPbftClient>(client);
        builder.Services.AddPbftProjection<Reports>(Map, options =>
        {
            if (workload.Kind == WorkloadKind.ProjectToSqlite)
                options.UseSqlite(workload.Database);
            else
                options.UseNpgsql(workload.Database);
        });
        using var host = builder.Build();
        await using var reports = host.Services.GetRequiredService<IDbContextFactory<Reports>>().CreateDbContext();
        if (starts.TryGetValue(workload.Kind, out var start))
            await reports.RewindAsync(start);
        else
            await reports.Database.EnsureCreatedAsync();

        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        var clock = Stopwatch.StartNew();
        await host.StartAsync();
        await host.Services.GetRequiredService<Projection<Reports>>().WaitUntilCurrentAsync(timeout.Token);
        var seconds = clock.Elapsed.TotalSeconds;
        await host.StopAsync();
        starts.TryAdd(workload.Kind, await reports.Positions.AsNoTracking().SingleAsync());

        var current =
            await reports.Customers.CountAsync(row => row.Purchases == sales)
            + await reports.Items.CountAsync(row => row.Sold == sales);
        return current == workload.Keys
            ? new(current / seconds, seconds, seconds, seconds)
            : throw new InvalidOperationException($"{current} rows are current, but {workload.Keys} should be.");
    }

    private static void Map(ProjectionBuilder projection)
    {
        projection
            .From<ICustomer>()
            .MapState("state", static (string _, CustomerState customer) =>
                new CustomerRow { LastItem = customer.LastItem, Purchases = customer.Purchases }
            );
        projection
            .From<IShop>()
            .MapCollection("sold", static (string _, KeyValuePair<string, int> entry) =>
                new ItemRow { Item = entry.Key, Sold = entry.Value }
            );
    }

    private async Task RewindAsync(ProjectionPosition start)
    {
        Entry(await Positions.SingleAsync()).CurrentValues.SetValues(start);
        await SaveChangesAsync();
        await Customers.ExecuteUpdateAsync(static columns => columns.SetProperty(row => row.Purchases, 0));
        await Items.ExecuteUpdateAsync(static columns => columns.SetProperty(row => row.Sold, 0));
        // The measured run must not pay for the dead row versions that rewinding has left.
        if (Database.IsNpgsql())
            await Database.ExecuteSqlRawAsync("""VACUUM "Customers", "Items";""");
    }
}

internal sealed class CustomerRow : ProjectedRow
{
    public required string LastItem { get; init; }
    public int Purchases { get; init; }
}

internal sealed class ItemRow : ProjectedRow
{
    public required string Item { get; init; }
    public int Sold { get; init; }
}
