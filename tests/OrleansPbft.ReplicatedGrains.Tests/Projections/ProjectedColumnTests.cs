using System.Globalization;
using System.Text.Json;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Metadata.Builders;
using Microsoft.EntityFrameworkCore.Storage.ValueConversion;
using OrleansPbft.Tests;
using Column = System.Action<Microsoft.EntityFrameworkCore.Metadata.Builders.PropertyBuilder>;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Whatever the column and the value: a row is exact, or it is absent and refused.</summary>
[Trait("Category", "Long")]
public sealed class ProjectedColumnTests : IAsyncDisposable
{
    private const int Layouts = 6;
    private const int ValuesOfEachKind = 12;

    private static readonly DateTime Midnight = new(2026, 3, 4, 0, 0, 0, DateTimeKind.Utc);

    /// <summary>For each property: a value that all its columns hold, random values, and the columns.</summary>
    private static readonly Kind[] Kinds =
    [
        new(
            nameof(Cell.Text),
            "true",
            static random => Pick(random, "", "1 ", "abcd  ", "abcde", "007", "1e3", "\0", "a\ud800", "ü😀", "[1,  2]"),
            [Typed("varchar(4)"), Typed("char(4)"), Typed("json"), Typed("name"), Default("none"), Trimmed]
        ),
        new(
            nameof(Cell.Amount),
            12m,
            static random =>
                Pick(random, 0m, 1.255m, decimal.MaxValue, 1e-28m, random.NextInt64() / 1000m, random.Next(999) / 100m),
            [Typed("numeric(10,2)"), Typed("money"), Typed("numeric(5)"), Converted<double>, Default(5m), Plain]
        ),
        new(
            nameof(Cell.Real),
            2d,
            static random => Pick(random, 0d, 0.1, double.NaN, double.PositiveInfinity, 1e300, random.NextDouble()),
            [Plain, Converted<float>, Converted<long>, Converted<decimal>, Default(1d), Converted<string>]
        ),
        new(
            nameof(Cell.Count),
            7L,
            static random => Pick(random, 0L, -1L, 40_000L, long.MinValue, random.NextInt64()),
            [Converted<int>, Converted<double>, Default(9L), static column => column.HasDefaultValueSql("3"), Plain]
        ),
        new(
            nameof(Cell.Time),
            Midnight,
            static random =>
                Pick(
                    random,
                    DateTime.MinValue,
                    DateTime.MaxValue,
                    Midnight.AddTicks(random.Next()),
                    Midnight.AddSeconds(1)
                ),
            [Plain, Typed("timestamptz(0)"), Typed("date"), Converted<long>, Converted<string>]
        ),
        new(
            nameof(Cell.Moment),
            new DateTimeOffset(Midnight),
            static random =>
                new DateTimeOffset(Midnight.AddTicks(Pick(random, 1, 10, 1000))).ToOffset(
                    TimeSpan.FromHours(random.Next(2))
                ),
            [Plain, Converted<long>, Converted<string>, Converted<byte[]>]
        ),
        new(
            nameof(Cell.Span),
            TimeSpan.FromHours(1),
            static random =>
                Pick(random, TimeSpan.Zero, TimeSpan.FromDays(2), TimeSpan.FromTicks(random.Next(-99, 99))),
            [Plain, Typed("interval(0)"), Typed("time"), Converted<long>]
        ),
        new(
            nameof(Cell.Day),
            DayOfWeek.Friday,
            static random => (DayOfWeek)Pick(random, 0, 3, 300, 1234567890),
            [
                Plain,
                Converted<byte>,
                static column => column.HasConversion<string>().HasMaxLength(9),
                Default(DayOfWeek.Monday),
            ]
        ),
        new(nameof(Cell.Flag), true, static _ => false, [Plain, Default(true), Converted<string>]),
    ];

    private readonly Hosts _rig = new();

    /// <summary>The rows of an odd layout have a list and a shadow property, so Entity Framework writes them.</summary>
    public static IEnumerable<TheoryDataRow<string, int>> Databases =>
        from provider in (string[])["SQLite", "PostgreSQL"]
        from layout in Enumerable.Range(0, Layouts)
        select new TheoryDataRow<string, int>(provider, layout).NightlyUnless(layout < 2);

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Theory]
    [MemberData(nameof(Databases))]
    public async Task A_row_is_exact_or_absent_and_refused_and_costs_no_other_row(string provider, int layout)
    {
        Random random = new(layout);
        var cases = Kinds
            .SelectMany(kind =>
                Enumerable
                    .Range(0, ValuesOfEachKind)
                    .Select(index =>
                        (kind.Property, Value: index == 0 ? kind.Harmless : kind.Next(random), IsHarmless: index == 0)
                    )
            )
            .ToArray();
        random.Shuffle(cases);
        await _rig.UseAsync(provider, options => options.UseModel(ModelOf(provider, layout)));
        var grain = _rig.Client.GetGrain<IProjectedGrain>("a");
        await grain.Fill(cases.Length);
        var projection = await _rig.StartHostAsync(builder =>
            builder
                .From<IProjectedGrain>()
                .MapCollection("items", (string _, KeyValuePair<string, int> item) => Map(item))
        );

        // In the second round, each row gets the value of another, so refused values replace stored ones.
        foreach (var round in (int[])[1, 2])
        {
            await grain.Fill(cases.Length, round);
            var refused = await Hosts.WaitAsync(projection);

            var rows = _rig.Query(static database => database.Set<Cell>().ToDictionary(static row => row.Case));
            Assert.All(rows.Values, row => Assert.Equal(Describe(Create(row.Case)), Describe(row)));
            Assert.All(cases.Index(), one =>
                Assert.True(!one.Item.IsHarmless || rows.ContainsKey(one.Index), $"{one}")
            );
            Assert.Equal(cases.Length, rows.Count + refused);
            Assert.Empty(
                _rig.Refused.Select(static entry => entry.RowId).Intersect(rows.Values.Select(static row => row.Id))
            );
            Assert.NotEqual(0, refused);
        }

        Cell Map(KeyValuePair<string, int> item) =>
            Create((int.Parse(item.Key, CultureInfo.InvariantCulture) + item.Value) % cases.Length);

        Cell Create(int index)
        {
            Cell row = new() { Case = index };
            typeof(Cell).GetProperty(cases[index].Property)!.SetValue(row, cases[index].Value);
            return row;
        }
    }

    /// <remarks>The scale of a decimal, the kind of a time and the offset of an instant are no part of their values.</remarks>
    private static string Describe(Cell row) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{JsonSerializer.Serialize(row.Text?.Select(static one => (int)one))} {row.Amount:G29} {row.Real:R} {row.Count} {row.Time?.Ticks} {row.Moment?.UtcTicks} {row.Span} {row.Day} {row.Flag} {string.Join(',', row.List)}"
        );

    private static IModel ModelOf(string provider, int layout)
    {
        DbContextOptionsBuilder<Cells> options = new();
        (provider == "SQLite" ? options.UseSqlite() : options.UseNpgsql()).ReplaceService<
            IModelCacheKeyFactory,
            Uncached
        >();
        using Cells database = new(options.Options) { Layout = layout };
        return database.GetService<IDesignTimeModel>().Model;
    }

    private static T Pick<T>(Random random, params T[] values) => values[random.Next(values.Length)];

    private static Column Typed(string type) => column => column.HasColumnType(type);

    private static Column Default(object value) => column => column.HasDefaultValue(value);

    private static void Plain(PropertyBuilder column) => column.IsRequired(false);

    private static void Converted<T>(PropertyBuilder column) => column.HasConversion<T>();

    private static void Trimmed(PropertyBuilder column) =>
        column.HasConversion(new ValueConverter<string, string>(static text => text.Trim(), static text => text));

    private sealed record Kind(string Property, object Harmless, Func<Random, object> Next, Column[] Columns);

    private sealed class Hosts() : ProjectionHosts<Cells>(typeof(ProjectedGrain));

    private sealed class Uncached : IModelCacheKeyFactory
    {
        public object Create(DbContext context, bool designTime) => new();
    }

    internal sealed class Cells(DbContextOptions<Cells> options) : DbContext(options)
    {
        public int Layout { get; init; }

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<ProjectionPosition>();
            var cell = modelBuilder.Entity<Cell>();
            foreach (var kind in Kinds)
                kind.Columns[Layout % kind.Columns.Length](cell.Property(kind.Property));
            if (Layout % 2 == 0)
                cell.Ignore(static row => row.List);
            else
                cell.Property<int>("Shelf").HasDefaultValue(1);
        }
    }

    private sealed class Cell : ProjectedRow
    {
        public int Case { get; init; }

        public string? Text { get; init; }

        public decimal? Amount { get; init; }

        public double? Real { get; init; }

        public long? Count { get; init; }

        public DateTime? Time { get; init; }

        public DateTimeOffset? Moment { get; init; }

        public TimeSpan? Span { get; init; }

        public DayOfWeek? Day { get; init; }

        public bool? Flag { get; init; }

        public List<int> List { get; init; } = [1, 2];
    }
}
