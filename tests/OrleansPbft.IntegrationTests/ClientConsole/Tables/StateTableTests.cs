using System.Numerics;
using System.Text;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Tables;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Grains;

namespace OrleansPbft.ClientConsole.Tests.Tables;

public sealed class StateTableTests
{
    private const string Schema = """
        grain Shop type=string
          fields $fields type=Shop
          state stock type=Stock
          list orders type=int32
          migration 2 name=Split
          class Shop
            member 0 name=key type=string
            member limit type=int32 default=500
            retired 1 name=isBlocked
          class Stock
            member 0 name=items type=list<Item>
            member since type=datetime default=computed
          class Item
            member 0 name=price type=decimal
            derived Book type=Book
          class Book
            member 0 name=price type=decimal
            member +0 name=title type=string
        """;

    private static readonly string[] Pieces =
    [
        .. "_x0041_ = + - @ ＝ ' \" , ; | \\N NULL 1,500 1.500 03/04/2026 é 😀 \uFEFF \uFFFD $row key x".Split(' '),
        .. " \t\r\n\u00A0".Select(static sign => $"{sign}"),
        "\r\n",
    ];

    [Theory]
    [InlineData("=1+1", "'=1+1")]
    [InlineData("-5", "'-5")]
    [InlineData("+49", "'+49")]
    [InlineData("@a", "'@a")]
    [InlineData(" =1", "\"' =1\"")]
    [InlineData("\t1", "\"'\t1\"")]
    [InlineData("'a", "''a")]
    [InlineData("a;=1", "\"a;=1\"")]
    [InlineData("NULL", "\"NULL\"")]
    [InlineData("", "\"\"")]
    [InlineData(null, "")]
    public void Text_stays_text_and_differs_from_null(string? text, string cell) =>
        Assert.Equal($"\uFEFF-1.5,{cell}\r\n", Write(',', writer =>
            {
                writer.WriteNumber("-1.5");
                writer.Write(text);
                writer.EndRow();
            }));

    [Fact]
    public void A_stored_record_gets_its_names_and_recorded_defaults() =>
        Assert.Equal(
            """"
            $key,key,limit,stock.items,stock.since,orders.count
            a,x,500,"[{""$type"":""Book"",""price"":1.50,""title"":""T""}]",2026-01-01T00:00:00Z,3
            b,,7,[],2025-01-01T00:00:00Z,0

            """".ReplaceLineEndings("\r\n"),
            WriteShops(
                """{"$fields":{"0":"x","1":true},"$version":2,"orders/":[1,3,0],"stock":{"0":[{"$type":"Book","0":1.50,"+0":"T"}],"since":"2026-01-01T00:00:00Z"}}""",
                """{"$default.stock":{"0":[],"since":"2025-01-01T00:00:00Z"},"$fields":{"key":null,"limit":7},"$version":2}"""
            )[1..]
        );

    [Fact]
    public void Grains_with_a_pending_migration_or_without_a_stored_default_are_named()
    {
        var refusal = Assert.Throws<TableException>(() =>
            WriteShops(
                """{"$fields":{"0":"x"},"$version":1}""",
                """{"$fields":{"0":"x"},"$version":2}""",
                """{"$fields":{"0":"x"},"$version":2,"stock":{"0":[]}}"""
            )
        );

        Assert.Equal(
            ["a: the migration 2 is pending.", "c: the default of Stock.since is not stored."],
            refusal.Lines.SkipLast(1)
        );
    }

    [Fact]
    public void An_extract_has_the_stored_default_of_a_state_that_was_never_written_or_is_refused()
    {
        const string Stock = """{"0":[],"since":"2026-01-02T00:00:00Z"}""";

        Assert.Contains("2026-01-02", Extract($""","$default.stock":{Stock}"""));
        Assert.Contains("2026-01-02", Extract($""","$used.stock":{Stock}"""));
        Assert.Equal(
            "a: the default of 'stock' is not stored.",
            Assert.Throws<TableException>(() => Extract("")).Lines[0]
        );

        static string Extract(string state) => Write(',', writer =>
            {
                StateTable table = new(SchemaLine.Parse(Schema).Single(), writer) { IsOfStoredRecords = true };
                table.Write("a", JsonElement.Parse($$"""{"$fields":{"0":"x"},"$version":2{{state}}}"""));
                table.RequireComplete();
            });
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(1, ',')]
    [InlineData(2, ',')]
    [InlineData(3, ';')]
    [InlineData(4, TableWriter.Workbook)]
    public async Task A_written_table_loads_to_the_same_values(int seed, char separator)
    {
        using TableRig source = new(),
            target = new();
        Random random = new(seed);
        for (var i = 0; i < 200; i++)
            await source.Tester.GetGrain<IDeed>($"{DrawText(random)}{i}{DrawText(random)}").Issue(DrawTerms(random));
        var states = await ReadStatesAsync(source);
        var schema = await new GrainClient(source).GetSchemaAsync(
            "Deed",
            method: null,
            TestContext.Current.CancellationToken
        );
        var stored = source
            .Tester.Export()
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(static line => ExportedEntry.Parse(line).Entry)
            .ToDictionary(
                static row => Encoding.UTF8.GetString(row.KeySpan),
                static row => JsonElement.Parse(StoredForm.ToJson(row.Value))
            );

        var path = target.PathOf("table");
        await using (var file = File.Create(path))
        {
            using var writer = TableWriter.ToStream(file, separator);
            StateTable table = new(schema, writer);
            states.ForEach(one => table.Write(one.Key, one.State));
            writer.Complete();
        }

        var output = await target.RunAsync(
            TableRig.OfDeeds(path) with
            {
                Format = new("key")
                {
                    RemovesApostrophes = true,
                    HasDecimalComma = separator == ';' ? true : null,
                    TimeZone = TableFormat.KeepZone,
                    KeepsSuspect = true,
                    NullWord = separator == TableWriter.Workbook ? "" : null,
                },
            }
        );

        Assert.StartsWith("200 rows: 200 loaded.", output.Text, StringComparison.Ordinal);
        var loaded = await ReadStatesAsync(target);
        if (separator == TableWriter.Workbook)
        {
            // A workbook's number keeps its value, but not the zeros that end a decimal.
            Assert.Equal(states, loaded, static (one, other) =>
                one.Key == other.Key && JsonElement.DeepEquals(one.State, other.State)
            );
            return;
        }

        var text = WriteStates(schema, separator, states);
        Assert.Equal(states.Select(Print), loaded.Select(Print));
        Assert.Equal(text, WriteStates(schema, separator, states.Select(one => (one.Key, stored[$"Deed/{one.Key}"]))));
        Assert.All(["'", "\"\"", "\"NULL\""], cell =>
            Assert.Contains($"{separator}{cell}{separator}", text, StringComparison.Ordinal)
        );

        static string Print((string Key, JsonElement State) grain) => $"{grain.Key} {grain.State}";
    }

    private static async Task<List<(string Key, JsonElement State)>> ReadStatesAsync(TableRig rig)
    {
        List<(string, JsonElement)> all = [];
        for (
            StatePage? page = null;
            page is not { Next: null };
            all.AddRange(page.Grains.Select(static one => (one.Key, one.State)))
        )
            page = await rig.Tester.ListStatesAsync<IDeed>(
                page?.Next,
                cancellationToken: TestContext.Current.CancellationToken
            );
        return all;
    }

    private static string DrawText(Random random) => string.Concat(random.GetItems(Pieces, random.Next(4)));

    private static DeedTerms DrawTerms(Random random)
    {
        return new(
            DrawText(random),
            new(
                random.Next(1 << random.Next(31)),
                Maybe(random.Next),
                Maybe(random.Next),
                random.Next(2) == 0,
                (byte)random.Next(random.Next(2) == 0 ? 4 : 29)
            ),
            DateOnly.FromDateTime(DrawTime()),
            (DeedKind)random.Next(2),
            random.Next(20) == 0 ? "NULL" : Maybe(() => DrawText(random)),
            Maybe(DrawPlace),
            random.NextInt64(long.MinValue, long.MaxValue) >> random.Next(64),
            Maybe<double?>(() =>
                random.GetItems(
                    [
                        BitConverter.Int64BitsToDouble(random.NextInt64()),
                        -1.125,
                        -0.0,
                        double.NaN,
                        double.NegativeInfinity,
                    ],
                    1
                )[0]
            ),
            random.Next(2) == 0,
            Maybe<DateTimeOffset?>(() => new(DrawTime(), TimeSpan.FromMinutes(random.Next(-840, 841)))),
            Maybe<DateTime?>(() => DateTime.SpecifyKind(DrawTime(), (DateTimeKind)random.Next(2))),
            Maybe<TimeOnly?>(() => TimeOnly.FromDateTime(DrawTime())),
            new(random.NextInt64(long.MinValue, long.MaxValue) >> random.Next(64)),
            Maybe<Guid?>(() => new(DrawBytes(16))),
            Maybe<char?>(() => random.GetItems<char>(" '=x\n", 1)[0]),
            Maybe<BigInteger?>(() => new(DrawBytes(random.Next(40)))),
            (DeedRights)random.Next(6),
            Maybe(() => DrawBytes(random.Next(5))),
            Maybe(() => Enumerable.Range(0, random.Next(3)).Select(_ => DrawPlace()).ToList()),
            Maybe(() =>
                new Dictionary<string, (int, DeedPlace?)> { [DrawText(random)] = (random.Next(), Maybe(DrawPlace)) }
            )
        );

        T? Maybe<T>(Func<T> draw) => random.Next(2) == 0 ? default : draw();

        DeedPlace DrawPlace() => new(Maybe(() => DrawText(random)), Maybe<int?>(() => random.Next(-2000, 2000)));

        DateTime DrawTime() =>
            new(random.NextInt64(TimeSpan.TicksPerDay, DateTime.MaxValue.Ticks - TimeSpan.TicksPerDay));

        byte[] DrawBytes(int count) => [.. Enumerable.Range(0, count).Select(_ => (byte)random.Next(256))];
    }

    private static string WriteShops(params string[] records) =>
        WriteStates(
            SchemaLine.Parse(Schema).Single(),
            ',',
            records.Select(static (record, index) => ($"{(char)('a' + index)}", JsonElement.Parse(record)))
        );

    private static string WriteStates(
        SchemaLine schema,
        char separator,
        IEnumerable<(string Key, JsonElement State)> grains
    ) => Write(separator, writer =>
        {
            var table = new StateTable(schema, writer);
            foreach (var (key, state) in grains)
                table.Write(key, state);
            table.RequireComplete();
        });

    private static string Write(char separator, Action<TableWriter> write)
    {
        using var bytes = new MemoryStream();
        using (var writer = TableWriter.ToStream(bytes, separator))
            write(writer);
        return Encoding.UTF8.GetString(bytes.ToArray());
    }
}
