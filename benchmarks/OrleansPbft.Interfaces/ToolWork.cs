using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using static OrleansPbft.Interfaces.Work;

namespace OrleansPbft.Interfaces;

/// <summary>Tables, backups, audits and projections.</summary>
internal static class ToolWork
{
    private const int Rows = 5000;

    public static IEnumerable<Work> List(Rig rig)
    {
        var data = new Lazy<Task>(async () =>
        {
            await LoadAsync(rig, Rows);
            await RepeatAsync(30_000, 256, i => rig.Client.GetGrain<ITally>($"{i % 256}").Add(1));
            await rig.Console.RunAsync("backup --out first.backup");
        });
        yield return new("row in a load of 10", 10) { Console = () => LoadAsync(rig, 10) };
        yield return new($"row in a load of {Rows:N0}", Rows) { Console = () => LoadAsync(rig, Rows) };
        yield return new($"row in a table of {Rows:N0} states", Rows)
        {
            Data = data,
            Console = () => rig.Console.RunAsync("grains find Permit Holder eve --state --all --csv"),
        };
        yield return new($"row in a workbook of {Rows:N0} states", Rows)
        {
            Data = data,
            Console = () => rig.Console.RunAsync("grains find Permit Holder eve --state --all --xlsx"),
        };
        yield return Whole("backup", () => $"backup --out {rig.NewName()}");
        yield return Whole("check of a backup", static () => "backup verify first.backup --cluster cluster.json");
        yield return Whole("table from a backup", () =>
            $"backup export first.backup --grain Permit --csv --out {rig.NewName()}"
        );
        yield return Whole("workbook from a backup", () =>
            $"backup export first.backup --grain Permit --xlsx --out {rig.NewName()}"
        );
        yield return Whole("audit", () => $"ledger audit {rig.NewName()}");
        yield return Whole("audit with bodies", () => $"ledger audit {rig.NewName()} --bodies");
        yield return new("projection of all states", 1)
        {
            Data = data,
            ReadsEverything = true,
            Net = () => ProjectAsync(rig, hasPast: false),
        };
        yield return new("projection of all histories", 1)
        {
            Data = data,
            ReadsEverything = true,
            Net = () => ProjectAsync(rig, hasPast: true),
        };

        Work Whole(string title, Func<string> line) =>
            new(title, 1)
            {
                Data = data,
                ReadsEverything = true,
                Console = () => rig.Console.RunAsync(line()),
            };
    }

    /// <summary>Brings an SQLite database up to date, which may be new, and counts rows in it.</summary>
    public static async Task<int> ProjectAsync<T>(
        IPbftClient client,
        string file,
        Action<ProjectionBuilder> map,
        Func<T, Task<int>> count
    )
        where T : DbContext
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(client);
        builder.Services.AddPbftProjection<T>(map, options => options.UseSqlite($"Data Source={file}"));
        using var host = builder.Build();
        await using var database = await host
            .Services.GetRequiredService<IDbContextFactory<T>>()
            .CreateDbContextAsync();
        await database.Database.EnsureCreatedAsync();
        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(5));
        await host.StartAsync();
        await host.Services.GetRequiredService<Projection<T>>().WaitUntilCurrentAsync(timeout.Token);
        await host.StopAsync();
        return await count(database);
    }

    private static async Task LoadAsync(Rig rig, int rows)
    {
        var file = $"{rig.NewName()}.csv";
        var lines = Enumerable.Range(0, rows).Select(static row => $"t{row},eve,{row}.25");
        await File.WriteAllLinesAsync(Path.Combine(rig.Folder, file), lines.Prepend("Id,Holder,Fee"));
        await rig.Console.RunAsync($"grains load Permit Assign {file} --key-column Id");
    }

    private static async Task ProjectAsync(Rig rig, bool hasPast)
    {
        var count = await ProjectAsync<Reports>(rig.Client, Path.Combine(rig.Folder, rig.NewName()), Map, reports =>
            hasPast ? reports.Versions.CountAsync() : reports.Permits.CountAsync()
        );
        Expect(true, count >= Rows);

        void Map(ProjectionBuilder projection)
        {
            var permits = projection.From<IPermit>();
            if (hasPast)
                permits.MapHistory(static (_, _) => (ChangeRow[])[new()]).MapVersions<HolderRow>("holder");
            else
                permits.MapFields(static (string _, Assigned fields) => new PermitRow { Holder = fields.Holder });
        }
    }

    internal sealed class Reports(DbContextOptions<Reports> options) : DbContext(options)
    {
        public DbSet<PermitRow> Permits => Set<PermitRow>();

        public DbSet<ChangeRow> Changes => Set<ChangeRow>();

        public DbSet<HolderRow> Versions => Set<HolderRow>();

        public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
    }

    internal sealed class PermitRow : ProjectedRow
    {
        public required string Holder { get; init; }
    }

    internal sealed class ChangeRow : HistoryRow;

    internal sealed class HolderRow : VersionRow;
}
