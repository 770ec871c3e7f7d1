using System.Globalization;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Tables;
using OrleansPbft.Simulator.Grains;

namespace OrleansPbft.ClientConsole.Tests.Tables;

public sealed class ColumnFormTests : IDisposable
{
    private readonly TableRig _rig = new();

    [Theory]
    [InlineData("price", "1.500|2,5", "1500", "a decimal comma, as in line 3")]
    [InlineData("price", "1.500|2.5", "1.500", "a decimal point, as in line 3")]
    [InlineData("units", "1.500|2.000.000", "1500", "a decimal comma, as in line 3")]
    [InlineData("validUntil", "03/04/2026|13/04/2026", "2026-04-03", "the day first, as in line 3")]
    [InlineData("validUntil", "03/04/2026|04/13/2026", "2026-03-04", "the month first, as in line 3")]
    [InlineData("seal", "00ff|0a", "AP8=", "hex, as in line 3")]
    [InlineData("seal", "00ff|AP8=", "00ff", "Base64, as in line 3")]
    [InlineData("seen", "2026-12-31 24:00", "2027-01-01T00:00:00", "no zone, as in line 2")]
    public async Task A_cell_with_one_reading_settles_its_column(string column, string cells, string value, string form)
    {
        var load = Load(column, cells.Split('|'));

        var dry = await _rig.RunAsync(load with { IsDryRun = true });
        var output = await _rig.RunAsync(load);

        Assert.All([dry, output], one =>
            Assert.Contains($"Column {column}: {form}.", one.Text, StringComparison.Ordinal)
        );
        Assert.Equal(column, (string?)dry.Json["forms"]![0]!["column"]);
        Assert.Equal(value, await ReadAsync("k0", column));
    }

    [Theory]
    [InlineData("price", "2.5|2,5", "has a decimal comma, but line 2 has a decimal point. Give --decimal")]
    [InlineData("price", "900|12.000", "may mean 12.000 or 12000. Give --decimal")]
    [InlineData("validUntil", "13/04/2026|04/13/2026", "but line 2 has the day first. Give --date-format")]
    [InlineData("validUntil", "04/13/2026|03.04.2026", "but line 2 has the month first")]
    [InlineData("seen", "2026-01-01 12:00|2026-01-01 12:00+02:00", "but line 2 has no zone. Give --time-zone")]
    [InlineData("seal", "0a|AP8=", "has Base64, but line 2 has hex")]
    [InlineData("price", "5 €|$5", "has the currency $, but line 2 has the currency €")]
    public async Task A_column_with_two_readings_is_refused_with_its_lines(string column, string cells, string problem)
    {
        var refusal = await _rig.RefusalOfAsync(
            Load(column, cells.Split('|')) with
            {
                Format = new("key") { Currencies = ["€", "$"] },
            }
        );

        Assert.StartsWith($"Line 3, column {column}: ", refusal, StringComparison.Ordinal);
        Assert.Contains(problem, refusal, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("price", "$1,234.50", "1234.50")]
    [InlineData("price", "Rs.500", "500")]
    [InlineData("price", "$.50", "0.50")]
    [InlineData("price", "-$12.50", "-12.50")]
    [InlineData("price", "($12.50)", "-12.50")]
    [InlineData("price", "$ (12.50)", "-12.50")]
    [InlineData("price", "(12.50)", "-12.50")]
    [InlineData("price", "-1 234,50\u00A0€", "-1234.50")]
    [InlineData("price", "12,5 %", "0.125")]
    [InlineData("isGreen", "wahr", "True")]
    [InlineData("seal", "00ff", "AP8=")]
    [InlineData("note", "\"NULL\"", "")]
    [InlineData("signed", "2026-07-01 12:00", "2026-07-01T12:00:00+02:00")]
    public async Task An_option_loads_an_ordinary_cell(string column, string cell, string value)
    {
        TableFormat format = new("key")
        {
            Currencies = ["$", "€", "Rs", "Rs."],
            IsPercentFraction = true,
            Booleans = ("WAHR", "FALSCH"),
            IsHex = true,
            HasQuotedNulls = true,
            TimeZone = "Europe/Berlin",
        };

        await _rig.RunAsync(Load(column, [cell]) with { Format = format });

        Assert.Equal(value, await ReadAsync("k0", column));
    }

    [Fact]
    public async Task The_text_format_of_COPY_is_decoded()
    {
        var path = _rig.Write("key\towner\tprice\tvalidUntil\tnote\nk0\t\"C:\\\\temp\\nx\t1\t2026-01-01\t\\N\n");

        await _rig.RunAsync(TableRig.OfDeeds(path) with { Format = new("key") { Escapes = Escapes.Backslashes } });

        Assert.Equal(
            new DeedTerms("\"C:\\temp\nx", 1, new(2026, 1, 1), Note: null),
            await _rig.Tester.GetGrain<IDeed>("k0").Read()
        );
    }

    [Fact]
    public async Task A_file_that_quotes_each_cell_needs_a_choice_about_null() =>
        Assert.Contains(
            "--quoted-null",
            await _rig.RefusalOfAsync(
                TableRig.OfDeeds(
                    _rig.Write(
                        "\"key\",\"owner\",\"price\",\"validUntil\",\"note\"\n\"a\",\"b\",\"1\",\"2026-01-01\",\"\"\n"
                    )
                )
            ),
            StringComparison.Ordinal
        );

    [Fact]
    public async Task Removing_apostrophes_admits_no_number_for_an_enum() =>
        Assert.Contains(
            "none of",
            await _rig.RefusalOfAsync(Load("kind", ["9"]) with { Format = new("key") { RemovesApostrophes = true } }),
            StringComparison.Ordinal
        );

    [Fact]
    public async Task A_text_that_both_accept_is_the_same_value_in_a_cell_and_in_a_call()
    {
        Random random = new(1);
        var (grains, compared) = (new GrainClient(_rig), new List<(string Column, string Text)>());
        string[] columns = ["signed", "seen", "opens", "validUntil", "term", "price", "units", "share", "seal"];
        for (var i = 0; i < 450; i++)
        {
            var (column, text) = (columns[i % columns.Length], Draw(columns[i % columns.Length]));
            var load = Load(column, [text]) with
            {
                Format = new("key") { HasDecimalComma = false, IsHex = false },
                ProgressPath = _rig.PathOf($"{i}.progress"),
            };
            var terms = new Dictionary<string, string>
            {
                ["owner"] = "ada",
                ["price"] = "1",
                ["validUntil"] = "2026-01-01",
                [column] = text,
            };
            GrainCall call = new("Deed", "called", "Issue", [JsonSerializer.SerializeToElement(terms)]);
            if (
                await Record.ExceptionAsync(() =>
                    grains.AskAsync(call, isReadOnly: false, TestContext.Current.CancellationToken)
                ) is PbftOperationException
                || await Record.ExceptionAsync(() => _rig.RunAsync(load)) is TableException
            )
                continue;
            Assert.Equal((text, await ReadAsync("called", column)), (text, await ReadAsync("k0", column)));
            compared.Add((column, text));
        }

        Assert.Equal(columns.Order(), compared.Select(static one => one.Column).Distinct().Order());
        Assert.Contains(compared, static one => one.Text.Contains("T24:00", StringComparison.Ordinal));

        string Pick(string choices) => random.GetItems(choices.Split('|'), 1)[0];

        string Draw(string column) =>
            column switch
            {
                "signed" or "seen" => $"{Draw("validUntil")}T{Draw("opens")}{Pick("|Z|+01:00|-09:30|+14")}",
                "validUntil" => Pick("2026-12-31|2024-02-29|2026-02-29|2026-03-04|1899-12-30"),
                "opens" => Pick("24:00:00|24:00|00:00:00|23:59:59|12:30|01:02:03.1234567|23:59:60|24:00:00.0"),
                "term" => Pick("|-|2.") + Draw("opens"),
                "seal" => Pick("00ff|AP8=|abcd1234|0a"),
                _ => Pick("|-")
                    + random.Next(2000).ToString(CultureInfo.InvariantCulture)
                    + Pick("||.0|.500|.25|e-2|E3"),
            };
    }

    public void Dispose() => _rig.Dispose();

    private async Task<string> ReadAsync(string key, string column) =>
        JsonSerializer
            .SerializeToElement(await _rig.Tester.GetGrain<IDeed>(key).Read(), JsonSerializerOptions.Web)
            .GetProperty(column)
            .ToString();

    private TableLoad Load(string column, string[] cells)
    {
        var others = new[] { ("owner", "ada"), ("price", "1"), ("validUntil", "2026-01-01") }
            .Where(one => one.Item1 != column)
            .ToArray();
        var rows = cells.Select(
            (cell, row) => $"k{row};{string.Join(';', others.Select(static one => one.Item2))};{cell}\n"
        );
        return TableRig.OfDeeds(
            _rig.Write(
                $"key;{string.Join(';', others.Select(static one => one.Item1))};{column}\n{string.Concat(rows)}"
            )
        );
    }
}
