using System.Globalization;
using System.Text;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The default database is right for any program that opens its file, and keeps no erased value.</summary>
[Trait("Category", "Long")]
public sealed class DefaultDatabaseTests : IAsyncDisposable
{
    private const string FileName = $"{nameof(FeeBook)}.db";
    private const string Source = $"Data Source={FileName}";

    private static readonly DateTime Noon = new(2026, 4, 3, 12, 0, 0, DateTimeKind.Utc);

    /// <summary>Each member ascends, and its text does not.</summary>
    private static readonly Charge[] Charges =
    [
        new(-20m, TimeSpan.FromHours(-26), At(hours: -1, offset: 14), Noon, 9),
        new(9.50m, TimeSpan.FromSeconds(-1.5), At(hours: 0, offset: 9), new(Noon.Ticks + 1), 10),
        new(19.99m, TimeSpan.FromHours(23), At(hours: 0, offset: 0).AddTicks(1), Noon.AddDays(1), long.MaxValue),
        new(100m / 3, TimeSpan.FromHours(26), At(hours: 1, offset: -8), new(2027, 1, 1), ulong.MaxValue - 9999),
        new(100.25m, TimeSpan.FromDays(10), DateTimeOffset.MaxValue, DateTime.MaxValue, ulong.MaxValue),
    ];

    private readonly Hosts _rig = new();

    public DefaultDatabaseTests() => DeleteFiles();

    public async ValueTask DisposeAsync()
    {
        await _rig.DisposeAsync();
        DeleteFiles();
    }

    [Fact]
    public async Task Plain_SQL_compares_by_value_and_LINQ_gets_the_exact_values()
    {
        foreach (var (index, charge) in Charges.Index())
            await FeeOf($"{index}").Set(charge);

        await StartAsync();

        Assert.All(["Fee", "Took", "At", "Due", "Units"], static column =>
            Assert.Equal("0 1 2 3 4", Select($"GrainKey FROM Fees ORDER BY {column}"))
        );
        Assert.Equal("100.25", Select("max(Fee) FROM Fees"));
        Assert.Equal("100.25", Select("max(NumericValue) FROM Versions"));
        Assert.Equal("3", Select("GrainKey FROM Fees WHERE Fee > '20' AND Fee < 100"));
        Assert.Equal("1", Select("GrainKey FROM Fees WHERE At = '2026-04-03 12:00:00' AND Took = -1.5"));
        Assert.Equal("3", Select("GrainKey FROM Fees WHERE Due = '2027-01-01 00:00:00'"));
        Assert.Equal($"{100m / 3}", Select("FeeExact FROM Fees WHERE GrainKey = '3'"));

        await using var book = Open();
        var rows = book.Fees.OrderBy(static row => row.Fee).ToList();
        Assert.Equal(Charges, rows.Select(static row => new Charge(row.Fee, row.Took, row.At, row.Due, row.Units)));
        Assert.Equal(
            Charges.Select(static charge => (charge.At.Offset, charge.Due.Kind)),
            rows.Select(static row => (row.At.Offset, row.Due.Kind))
        );
        DateTimeOffset instant = Noon;
        Assert.Equal("1", book.Fees.Single(row => row.At == instant).GrainKey);
        List<DateTimeOffset> instants = [instant, instant.AddDays(1)];
        Assert.Equal("1", book.Fees.Single(row => instants.Contains(row.At)).GrainKey);
        Assert.Equal(
            5,
            book.Fees.Count(row => book.Fees.Where(same => same.Id == row.Id).Select(same => same.At).First() == row.At)
        );
        Execute("UPDATE Fees SET AtExact = '2026-04-03 13:00:00+01:00' WHERE GrainKey = '0'"); // the instant of row 1
        Assert.Equal(
            7,
            book.Fees.Join(book.Fees, static row => row.At, static row => row.At, static (row, _) => row.Id).Count()
        );
        Assert.Equal(
            2,
            book.Fees.Count(row =>
                book.Fees.Where(other => other.GrainKey == "1").Select(other => other.At).Contains(row.At)
            )
        );
        Assert.Equal(19.99m, rows[2].Rounded);
        Assert.Equal(DateTimeKind.Utc, book.Entries.Max(static row => row.Time).Kind);
    }

    [Fact]
    public async Task A_file_of_the_first_release_becomes_right_and_keeps_what_its_owner_has_added()
    {
        await FeeOf("a").Set(Charges[1]);
        await FeeOf("b").Set(Charges[4]);
        await StartAsync();
        await _rig.StopAllAsync();
        Execute(
            """
            PRAGMA secure_delete = OFF;
            CREATE TABLE old AS SELECT Id, FeeExact AS Fee, Rounded, TookExact AS Took, AtExact AS At, rtrim(Due) AS Due,
                UnitsExact AS Units, GrainKey, GrainHash, CollectionId, Generation FROM Fees;
            DROP TABLE Fees;
            ALTER TABLE old RENAME TO Fees;
            ALTER TABLE Versions DROP COLUMN NumericValue;
            ALTER TABLE Versions DROP COLUMN TimeValue;
            UPDATE Positions SET Source = 'checked' || substr(Source, instr(Source, ':'));
            CREATE VIEW highest AS SELECT max(Fee) FROM Fees;
            CREATE INDEX "Slowest" ON "Fees" ("Took");
            CREATE INDEX own ON Fees (GrainKey);
            CREATE TABLE notes AS SELECT 'kept' AS note UNION ALL SELECT 'secret';
            DELETE FROM notes WHERE note <> 'kept';
            """
        );
        Assert.Equal("9.5", Select("* FROM highest"));
        Assert.Contains("secret", ReadFiles());

        await StartAsync();

        Assert.Equal("100.25", Select("* FROM highest"));
        Assert.Equal("100.25", Select("max(NumericValue) FROM Versions"));
        Assert.Equal("kept own", Select("note FROM notes UNION ALL SELECT name FROM sqlite_schema WHERE name = 'own'"));
        Assert.DoesNotContain("secret", ReadFiles());

        var filled = Select("Generation FROM Positions");
        await _rig.StopAllAsync();
        await StartAsync();
        Assert.Equal(filled, Select("Generation FROM Positions"));
    }

    [Fact]
    public async Task An_erased_value_leaves_the_file_and_its_log()
    {
        var projection = await StartAsync();
        Random random = new(1);
        for (var change = 0; change < 100; change++)
        {
            var key = random.Next(3) == 0 ? "kept" : "secret";
            await FeeOf(key[..1]).Note(key + new string('x', random.Next(600)));
        }

        await Hosts.WaitAsync(projection);
        Assert.Contains("secret", ReadFiles());

        await FeeOf("s").Erase();
        await Hosts.WaitAsync(projection);

        Assert.DoesNotContain("secret", ReadFiles());
        Assert.Contains("kept", ReadFiles());
    }

    private static DateTimeOffset At(int hours, int offset) =>
        new DateTimeOffset(Noon.AddHours(hours)).ToOffset(TimeSpan.FromHours(offset));

    private static FeeBook Open()
    {
        DbContextOptionsBuilder<FeeBook> options = new();
        options.UseSqlite(Source).UseProjectionColumns();
        return new(options.Options);
    }

    /// <summary>Queries without Entity Framework's functions and collations.</summary>
    private static string Select(string query) => Execute($"SELECT {query}");

    private static string Execute(string sql)
    {
        using SqliteConnection connection = new($"{Source};Pooling=False");
        connection.Open();
        using SqliteCommand command = new(sql, connection);
        using var reader = command.ExecuteReader();
        List<string?> values = [];
        while (reader.Read())
            values.Add(Convert.ToString(reader.GetValue(0), CultureInfo.InvariantCulture));
        return string.Join(' ', values);
    }

    private static string ReadFiles() =>
        string.Concat(
            ((string[])[FileName, $"{FileName}-wal"])
                .Where(File.Exists)
                .Select(static path =>
                {
                    using FileStream file = new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
                    using StreamReader text = new(file, Encoding.Latin1);
                    return text.ReadToEnd();
                })
        );

    private static void DeleteFiles()
    {
        using SqliteConnection connection = new(Source);
        SqliteConnection.ClearPool(connection);
        Array.ForEach(Directory.GetFiles(".", $"{FileName}*"), File.Delete);
    }

    private IProjectedFee FeeOf(string key) => _rig.Client.GetGrain<IProjectedFee>(key);

    private async Task<Projection<FeeBook>> StartAsync()
    {
        var projection = await _rig.StartHostAsync(static builder =>
            builder
                .From<IProjectedFee>()
                .MapState("state", static (string _, FeeState state) => state.Charge is { } charge
                        ? new FeeRow
                        {
                            Fee = charge.Fee,
                            Rounded = Math.Round(charge.Fee, 2),
                            Took = charge.Took,
                            At = charge.At,
                            Due = charge.Due,
                            Units = charge.Units,
                        }
                        : null)
                .MapHistory<FeeEntry>(static (_, _) => [new()])
                .MapVersions<FeeVersion>("state.charge.fee", "state.note")
        );
        Assert.Equal(0, await Hosts.WaitAsync(projection));
        return projection;
    }

    private sealed class Hosts() : ProjectionHosts<FeeBook>(typeof(Fee));

    internal sealed class FeeBook(DbContextOptions<FeeBook> options) : DbContext(options)
    {
        public DbSet<FeeRow> Fees => Set<FeeRow>();

        public DbSet<FeeEntry> Entries => Set<FeeEntry>();

        public DbSet<FeeVersion> Versions => Set<FeeVersion>();

        public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<FeeRow>().HasIndex(static row => new { row.Fee, row.At });
            modelBuilder.Entity<FeeRow>().HasIndex(static row => row.Took).HasDatabaseName("Slowest");
            modelBuilder.Entity<FeeRow>().Property(static row => row.Rounded).HasConversion<double>();
        }
    }

    internal sealed class FeeRow : ProjectedRow
    {
        public decimal Fee { get; init; }

        public decimal Rounded { get; init; }

        public TimeSpan Took { get; init; }

        public DateTimeOffset At { get; init; }

        public DateTime Due { get; init; }

        public ulong Units { get; init; }
    }

    internal sealed class FeeEntry : HistoryRow;

    internal sealed class FeeVersion : VersionRow;

    public sealed record Charge(decimal Fee, TimeSpan Took, DateTimeOffset At, DateTime Due, ulong Units);

    internal sealed class FeeState
    {
        public Charge? Charge { get; set; }

        public string Note { get; set; } = "";
    }

    [KeepHistory, AllowRead(GrainData.Changes | GrainData.History, Roles = "reader")]
    internal sealed class Fee : ReplicatedGrain<FeeState>, IProjectedFee
    {
        public Task Set(Charge charge) => Task.FromResult(State.Charge = charge);

        public Task Note(string note) => Task.FromResult(State.Note = note);

        public Task Erase()
        {
            DeleteGrain();
            EraseHistory();
            return Task.CompletedTask;
        }
    }
}

public interface IProjectedFee : IReplicatedGrain, IGrainWithStringKey
{
    Task Set(DefaultDatabaseTests.Charge charge);

    Task Note(string note);

    Task Erase();
}
