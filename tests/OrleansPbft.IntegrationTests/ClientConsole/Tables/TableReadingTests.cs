using System.Globalization;
using System.Text;
using OrleansPbft.ClientConsole.Tables;
using OrleansPbft.Simulator.Grains;

namespace OrleansPbft.ClientConsole.Tests.Tables;

public sealed class TableReadingTests : IDisposable
{
    private const string Header = "key,owner,price,validUntil";

    private readonly TableRig _rig = new();

    [Theory]
    [InlineData($"{Header}\na,Zoë,1234.5,2026-12-31\n")]
    [InlineData($"\uFEFF{Header}\r\n\"a\",\"Zoë\",\"1,234.5\",\"12/31/2026\"\r\n")]
    [InlineData("sep=;\r\nValid Until;PRICE;Owner;Key\r\n31.12.2026;1.234,5;Zoë;a")]
    [InlineData("Deeds, as of \"today\n\nkey\towner\tprice\tvalid_until\n\t\t\t\na\tZoë\t1 234,5\t31 Dec 2026\n\n")]
    [InlineData($"Key,,,,\r{Header},\ra,Zoë,+1234.5,2026-12-31 00:00:00,\r,,,,\r")]
    [InlineData("key,owner,price,\"Valid\r\nUntil\"\na,Zoë,1234.5,2026-12-31,\n")]
    [InlineData("key, owner, price, validUntil\na, Zoë, 1234.5, 2026/12/31\n")]
    public async Task Each_way_of_saving_a_table_gives_the_same_call(string text)
    {
        await _rig.RunAsync(TableRig.OfDeeds(_rig.Write(text)));

        Assert.Equal(new DeedTerms("Zoë", 1234.5m, new(2026, 12, 31)), await ReadAsync());
    }

    [Theory]
    [InlineData("price", "\"1,500\"", "may mean 1500 or 1.500. Give --decimal")]
    [InlineData("price", "1.23457E+11", "may have lost digits")]
    [InlineData("price", "0.12345678901234567890123456789012", "too precise")]
    [InlineData("price", "12 €", "is not a number")]
    [InlineData("price", "", "needs a value")]
    [InlineData("units", "1.000", "Give --decimal")]
    [InlineData("units", "1.5", "not a whole number")]
    [InlineData("units", "9223372036854775808", "too large")]
    [InlineData("validUntil", "03/04/2026", "may mean 2026-04-03 or 2026-03-04. Give --date-format")]
    [InlineData("validUntil", "3/4/26", "--date-format")]
    [InlineData("validUntil", "46000", "is not a date")]
    [InlineData("validUntil", "2026-03-04 12:00", "has a time")]
    [InlineData("signed", "2026-03-04 12:00", "--time-zone")]
    [InlineData("seen", "2026-03-04T12:00:00.12345678Z", "more decimals")]
    [InlineData("term", "30", "not a duration")]
    [InlineData("kind", "Coal", "none of Wind, SolarPower")]
    [InlineData("kind", "1", "none of")]
    [InlineData("isGreen", "maybe", "neither true nor false")]
    [InlineData("earlier", "a;b", "is not JSON")]
    [InlineData("note", "NULL", "--null")]
    [InlineData("note", "'=1", "--apostrophes")]
    [InlineData("price", "1.500", "may mean 1.500 or 1500. Give --decimal")]
    [InlineData("price", "12-", "is not a number.\n")]
    [InlineData("price", "12%", "--percent")]
    [InlineData("price", "$5", "--currency '$'")]
    [InlineData("isGreen", "WAHR", "--booleans")]
    [InlineData("seal", "00ff", "--bytes")]
    [InlineData("opens", "24:00", "the hour 24")]
    [InlineData("validUntil", "2026-12-31 24:00", "the hour 24")]
    [InlineData("note", "#N/A", "--keep-suspect")]
    [InlineData("key", "4.00638E+12", "--keep-suspect")]
    [InlineData("key", "1001.0", "--keep-suspect")]
    [InlineData("key", "a\u200B", "invisible")]
    [InlineData("key", "Total", "--skip-line")]
    [InlineData("key", "", "is no key")]
    [InlineData("key", "a ", "a space")]
    public async Task A_faulty_or_ambiguous_cell_is_named_and_nothing_is_sent(string column, string cell, string advice)
    {
        var path = WriteCell(column, cell);

        var refusal = await Assert.ThrowsAsync<TableException>(() => _rig.RunAsync(TableRig.OfDeeds(path)));

        Assert.StartsWith($"Line 2, column {column}: ", refusal.Lines[0], StringComparison.Ordinal);
        Assert.Equal(["No row was sent. Correct the file, and load it again."], refusal.Lines.Skip(1));
        Assert.Contains(advice, refusal.Message, StringComparison.Ordinal);
        Assert.False(File.Exists(path + LoadProgress.Extension));
    }

    [Theory]
    [InlineData("till,amount\n1,1\n\n1,2,3\n", "Line 4 has 3 cells")]
    [InlineData("till,amount,note\n1,1,\"a\nb\"\n1,2\n", "Line 4 has 2 cells")]
    [InlineData("A title\ntill,amount\n1,1\n1,\"2\n", "Line 4 of")]
    [InlineData("till,amount\n1,1\ntill,amount\n", "Line 3 repeats the header")]
    [InlineData("till,amount,\n1,1,x\n", "Line 2, column 3: 'x' is in a column without a name")]
    [InlineData("till,amount\n1,1\nx,1\n", "Line 3, column till: 'x' is not a whole number")]
    [InlineData("till,amuont\n1,1\n", "Did you mean 'amount'?")]
    [InlineData("till,note\n1,1\n", "The column 'amount' is missing")]
    [InlineData("till,amount,Amount\n1,1,2\n", "'Amount' is there twice")]
    [InlineData("id,amount\n1,1\n", "--key-column")]
    [InlineData("", "has no header")]
    [InlineData("till,amount,note\n1,1,\0\n", "is not UTF-8")]
    [InlineData("PK\x03\x04", "cannot be read as an .xlsx workbook")]
    [InlineData("till,amount,note\n1,1,500,\n2,20,\n", "Line 2 has 4 cells, but the header has 3")]
    [InlineData("till,amount,note,\n1,1,500,,\n2,20,,\n", "Line 2 has 5 cells")]
    [InlineData("till,amount\n1,1\n\uFEFFAmount,Till\n", "Line 3 repeats the header")]
    [InlineData("till,amount\n1,1\ntill,amount,note\n2,2,a\n", "Line 1 looks like a second header")]
    [InlineData("1,03/04/2026\ntill,amount\n1,1\n", "--skip-line 1")]
    [InlineData("till\tamount\tnote\n1\t1\t\\N\n", "--escapes backslashes")]
    [InlineData("till\tamount\tnote\n1\t1\tC:\\\\temp\n", "FORMAT csv")]
    [InlineData("till\tamount\tnote\n1\t1\t12\" pipe\n", "--escapes none")]
    public async Task A_malformed_table_is_refused_before_its_first_row_runs(string text, string problem)
    {
        var failure = await Record.ExceptionAsync(() => _rig.RunAsync(TableRig.OfTills(_rig.Write(text))));

        Assert.Contains(problem, Failures.Describe(failure!)!.Text, StringComparison.Ordinal);
        Assert.Empty(await _rig.AmountsOf(1));
    }

    [Fact]
    public async Task Rows_for_a_list_are_refused_with_the_option_that_they_need()
    {
        TableLoad load = new("Till", "AddAll", _rig.Write("till,amount\n1,1\n"), new("till"));

        var refusal = await Assert.ThrowsAsync<TableException>(() => _rig.RunAsync(load));

        Assert.EndsWith("give --batch.", refusal.Lines[0], StringComparison.Ordinal);
    }

    [Fact]
    public void A_year_of_two_digits_gets_its_century_only_from_the_user()
    {
        Assert.Equal("1955-04-03", Parse(firstYear: 1955));
        Assert.Equal("2055-04-03", Parse(firstYear: 1956));
        Assert.Contains("--first-year", Assert.Throws<FormatException>(() => Parse(firstYear: null)).Message);

        static string Parse(int? firstYear) =>
            new TimeParser(new("key") { DateFormats = ["d/M/yy"], FirstYear = firstYear }, new(new(true))).Parse(
                "03/04/55",
                "dateonly"
            );
    }

    [Fact]
    public void A_pattern_decides_also_a_date_that_looks_like_ISO_8601() =>
        Assert.Equal(
            "2026-03-04",
            new TimeParser(new("key") { DateFormats = ["yyyy-d-M"] }, new(new(true))).Parse("2026-04-03", "dateonly")
        );

    [Fact]
    public void Several_patterns_read_mixed_dates_unless_two_disagree()
    {
        var parser = new TimeParser(
            new("key") { DateFormats = ["d.M.yy", "d.M.yyyy", "d/M/yyyy", "M/d/yyyy"], FirstYear = 1950 },
            new(new(true))
        );

        Assert.All(["11.10.25", "11.10.2025", "2025-10-11"], text =>
            Assert.Equal("2025-10-11", parser.Parse(text, "dateonly"))
        );
        Assert.Equal("2025-04-04", parser.Parse("4/4/2025", "dateonly"));
        Assert.StartsWith("may mean 2025-10-11 or 2025-11-10", ProblemOf("11/10/2025"), StringComparison.Ordinal);
        Assert.Contains("Repeat --date-format", ProblemOf("11-10-25"), StringComparison.Ordinal);

        string ProblemOf(string text) => Assert.Throws<FormatException>(() => parser.Parse(text, "dateonly")).Message;
    }

    [Fact]
    public async Task Options_settle_the_ambiguous_cells()
    {
        var path = _rig.Write(
            $"{Header},units,signed,seen,note,remark\na,'t Hooft,\"1,500\",3/4/26,1.000,3/4/26 1:30 PM,2026-01-01 00:30+01,NULL,x"
        );
        TableFormat format = new("key")
        {
            HasDecimalComma = true,
            DateFormats = ["d/M/yy"],
            FirstYear = 1950,
            TimeZone = "India Standard Time",
            RemovesApostrophes = false,
            NullWord = "NULL",
            IgnoredColumns = ["Remark"],
        };

        await _rig.RunAsync(TableRig.OfDeeds(path) with { Format = format });

        var terms = (await ReadAsync())!;
        Assert.Equal(
            ("'t Hooft", 1.5m, new DateOnly(2026, 4, 3), 1000L, null),
            (terms.Owner, terms.Price, terms.ValidUntil, terms.Units, terms.Note)
        );
        Assert.Equal("2026-04-03T13:30:00.0000000+05:30", terms.Signed?.ToString("O", CultureInfo.InvariantCulture));
        Assert.Equal("2025-12-31T23:30:00.0000000Z", terms.Seen?.ToString("O", CultureInfo.InvariantCulture));
    }

    [Fact]
    public async Task An_empty_cell_is_null_or_else_the_default_or_else_empty_text()
    {
        await _rig.RunAsync(
            TableRig.OfDeeds(_rig.Write($"{Header},note,units,place.town,place.floor\na,,1,2026-01-01,,,\"\","))
        );

        Assert.Equal(new DeedTerms("", 1, new(2026, 1, 1), Note: null, Place: new("", null)), await ReadAsync());
    }

    [Fact]
    public async Task A_table_in_UTF_16_loads_and_one_in_Latin_1_is_refused()
    {
        var path = _rig.PathOf("table.csv");
        const string Text = $"{Header}\na,Zoë,1,2026-01-01\n";

        await File.WriteAllTextAsync(path, Text, Encoding.Latin1, TestContext.Current.CancellationToken);
        await Assert.ThrowsAsync<InvalidDataException>(() => _rig.RunAsync(TableRig.OfDeeds(path)));
        await File.WriteAllTextAsync(path, Text, Encoding.Unicode, TestContext.Current.CancellationToken);
        await _rig.RunAsync(TableRig.OfDeeds(path));

        Assert.Equal("Zoë", (await ReadAsync())?.Owner);
    }

    [Fact]
    public async Task A_row_that_fits_no_request_is_refused()
    {
        var path = WriteCell("note", new('x', 300_000));

        var refusal = await Assert.ThrowsAsync<TableException>(() => _rig.RunAsync(TableRig.OfDeeds(path)));

        Assert.StartsWith("Line 2 needs a request of about", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_line_of_many_cells_is_refused_before_they_are_built() =>
        Assert.Contains(
            "Line 2 of",
            await _rig.RefusalOfAsync(TableRig.OfTills(_rig.Write($"till,amount\n1{new string(',', 1 << 20)}\n"))),
            StringComparison.Ordinal
        );

    [Fact]
    public async Task A_dry_run_sends_nothing_and_leaves_no_file()
    {
        var path = WriteCell("note", "x");

        var output = await _rig.RunAsync(TableRig.OfDeeds(path) with { IsDryRun = true });

        Assert.Equal(1, (long)output.Json["rows"]!);
        Assert.Null(await ReadAsync());
        Assert.Equal([path], Directory.GetFiles(_rig.PathOf("")));
    }

    public void Dispose() => _rig.Dispose();

    private Task<DeedTerms?> ReadAsync() => _rig.Tester.GetGrain<IDeed>("a").Read();

    private string WriteCell(string column, string cell)
    {
        Dictionary<string, string> row = new()
        {
            ["key"] = "a",
            ["owner"] = "ada",
            ["price"] = "1",
            ["validUntil"] = "2026-01-01",
            [column] = cell,
        };
        return _rig.Write($"{string.Join(',', row.Keys)}\n{string.Join(',', row.Values)}\n");
    }
}
