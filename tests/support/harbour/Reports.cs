using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft;

namespace Harbour;

internal sealed record VesselFields(string? Owner);

internal sealed class VesselRow : ProjectedRow
{
    public string? Owner { get; init; }
}

/// <summary>A projection whose database, with its position, passes from one build to the next.</summary>
internal sealed class Reports(DbContextOptions<Reports> options) : DbContext(options)
{
    public DbSet<VesselRow> Vessels => Set<VesselRow>();

    public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();

    /// <summary>Runs the projection until it is current. Returns each vessel with its owner, and the number of refused rows.</summary>
    public static async Task<(string Rows, long Refused)> ReadAsync(Callers callers)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Services.AddPbftClient(client => callers.Configure(client, "clerk"));
        builder.Services.AddPbftProjection<Reports>(
            static projection =>
                projection
                    .From<IVessel>()
                    .MapFields(static (string key, VesselFields vessel) => new VesselRow { Owner = vessel.Owner }),
            database => database.UseSqlite($"Data Source={callers.PathOf("reports.db")};Pooling=false")
        );
        using var host = builder.Build();
        await host.StartAsync();
        await using var scope = host.Services.CreateAsyncScope();
        var reports = scope.ServiceProvider.GetRequiredService<Reports>();
        await reports.Database.EnsureCreatedAsync();
        using var patience = new CancellationTokenSource(Expect.Patience);
        var refused = await host
            .Services.GetRequiredService<Projection<Reports>>()
            .WaitUntilCurrentAsync(patience.Token);
        var rows = await reports.Vessels.OrderBy(static row => row.GrainKey).ToListAsync();
        await host.StopAsync();
        return (string.Join(' ', rows.Select(static row => $"{row.GrainKey}:{row.Owner}")), refused);
    }
}
