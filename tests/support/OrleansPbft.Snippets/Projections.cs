// The code of docs/guides/projections.md.
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft;

namespace Snippets.Projections;

public interface IShop : IReplicatedGrain, IGrainWithStringKey
{
    [AllowAnonymous]
    Task Open(string city);

    [AllowAnonymous]
    Task SetStock(string item, int count);
}

public sealed class ShopState
{
    public string City { get; set; } = "";
}

[AllowRead(GrainData.Changes, Roles = "reports")]
public sealed class Shop([FromKeyedServices("stock")] IReplicatedDictionary<string, int> stock)
    : ReplicatedGrain<ShopState>,
        IShop
{
    public Task Open(string city) => Task.FromResult(State.City = city);

    public Task SetStock(string item, int count) => Task.FromResult(stock[item] = count);
}

public sealed class ShopRow : ProjectedRow
{
    public required string City { get; init; }
}

public sealed class StockRow : ProjectedRow
{
    public required string Item { get; init; }
    public int Count { get; init; }
}

public sealed class Reports(DbContextOptions<Reports> options) : DbContext(options)
{
    public DbSet<ShopRow> Shops => Set<ShopRow>();
    public DbSet<StockRow> Stock => Set<StockRow>();
    public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
}

public sealed class ChangeRow : HistoryRow
{
    public required string Member { get; init; }
}

public sealed class CityRow : VersionRow;

public static class Examples
{
    public static void Add(WebApplicationBuilder builder)
    {
        builder.Services.AddPbftClient(client =>
        {
            client.Endpoints = [new("http://127.0.0.1:5080")];
            client.KeyFile = "reports.pem";
        });
        builder.Services.AddPbftProjection<Reports>(projection =>
            projection
                .From<IShop>()
                .MapState("state", (string key, ShopState shop) => new ShopRow { City = shop.City })
                .MapCollection("stock", (string key, KeyValuePair<string, int> entry) =>
                    new StockRow { Item = entry.Key, Count = entry.Value }
                )
        );

        builder.Services.AddHealthChecks().AddCheck<Projection<Reports>>("reports");
    }

    public static void MapThePast(ProjectionBuilder projection)
    {
        projection
            .From<IShop>()
            .MapHistory((key, entry) => entry.Changes!.Select(change => new ChangeRow { Member = change.Name }))
            .MapVersions<CityRow>("state.city");
    }

    public static void Map(WebApplication app)
    {
        app.MapGet("/shops", async (string city, Reports db, Projection<Reports> projection, CancellationToken ct) =>
        {
            await projection.WaitUntilCurrentAsync(ct);
            return await db.Shops.Where(shop => shop.City == city).Select(shop => shop.GrainKey).ToListAsync(ct);
        });
    }

    public static async Task Retry(Reports reports, Projection<Reports> projection)
    {
        foreach (var refused in await reports.Set<RefusedRow>().ToListAsync())
            Console.WriteLine($"{refused.RowType} of {refused.Grain}: {refused.Reason}");
        var left = await projection.RetryRefusedAsync(); // or in SQL: UPDATE "RefusedRow" SET "ShouldRetry" = true
    }
}
