using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A new database, and processes that project the grains of <see cref="IProjectedGrain"/> into it.</summary>
internal sealed class ProjectionRig() : ProjectionHosts<ProjectionRig.Stock>(typeof(ProjectedGrain))
{
    public Func<KeyValuePair<string, int>, ItemRow> MapItem { get; set; } = ItemRow.Of;

    public IProjectedGrain GrainOf(string key) => Client.GetGrain<IProjectedGrain>(key);

    public Task<Projection<Stock>> StartAsync(
        int version = 0,
        bool mapsItems = true,
        Func<IPbftClient>? connect = null,
        IInterceptor? interceptor = null,
        Action<ProjectionBuilder>? map = null
    )
    {
        return StartHostAsync(
            projection =>
            {
                projection.Version = version;
                (map ?? MapPantries)(projection);
            },
            connect,
            interceptor
        );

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

    Task Stash(string name);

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

    public Task Stash(string name) => Task.FromResult(items[name] = 1);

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
