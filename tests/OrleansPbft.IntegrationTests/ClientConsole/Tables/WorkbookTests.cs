using System.Buffers.Binary;
using System.Text;
using System.Text.Json;
using DocumentFormat.OpenXml;
using DocumentFormat.OpenXml.Packaging;
using OrleansPbft.ClientConsole.Tables;
using OrleansPbft.Simulator.Grains;
using Xl = DocumentFormat.OpenXml.Spreadsheet;

namespace OrleansPbft.ClientConsole.Tests.Tables;

public sealed class WorkbookTests : IDisposable
{
    private const string Namespace = "xmlns='http://schemas.openxmlformats.org/spreadsheetml/2006/main'";

    private readonly TableRig _rig = new();

    [Theory]
    [InlineData("price", "<c><v>1.5</v></c>", "1.5")]
    [InlineData("price", "<c><v>1.1000000000000001</v></c>", "1.1")]
    [InlineData("price", "<c><f>1+1</f><v>2</v></c>", "2")]
    [InlineData("price", "<c s='3'><v>0.125</v></c>", "0.125")]
    [InlineData("note", "<c s='4'><v>7</v></c>", "007")]
    [InlineData("note", "<c t='s'><v>0</v></c>", " two\rruns")]
    [InlineData("note", "<c s='1' t='str'><v>03/04/2026</v></c>", "03/04/2026")]
    [InlineData("isGreen", "<c t='b'><v>1</v></c>", "True")]
    [InlineData("validUntil", "<c s='1'><v>46115</v></c>", "2026-04-03")]
    [InlineData("validUntil", "<c s='1'><v>44653</v></c>", "2026-04-03", true)]
    [InlineData("seen", "<c s='1'><v>46115.5729166667</v></c>", "2026-04-03T13:45:00")]
    [InlineData("term", "<c s='2'><v>1.5</v></c>", "1.12:00:00")]
    public async Task A_cell_gives_its_stored_value_whatever_the_options_for_text(
        string column,
        string cell,
        string value,
        bool is1904 = false
    )
    {
        TableFormat format = new("key")
        {
            HasDecimalComma = true,
            DateFormats = ["yyyy-d-M", "d/M/yyyy"],
            IsPercentFraction = true,
        };

        await _rig.RunAsync(Build(column, cell, is1904: is1904) with { Format = format });

        var terms = await _rig.Tester.GetGrain<IDeed>("a").Read();
        Assert.Equal(
            value,
            $"{JsonSerializer.SerializeToElement(terms, JsonSerializerOptions.Web).GetProperty(column)}"
        );
    }

    [Theory]
    [InlineData("note", "<c t='e'><v>#SPILL!</v></c>", "'#SPILL!' is an error")]
    [InlineData("note", "<c><f>A1</f></c>", "a formula without a stored value")]
    [InlineData("note", "<c s='1'><v>46115</v></c>", "is a date or a time")]
    [InlineData("note", "<c t='s'><v>1</v></c>", "text is missing")]
    [InlineData("note", "<c r='A2'><v>1</v></c>", "out of order")]
    [InlineData("note", "<c s='99'><v>1</v></c>", "cannot be read")]
    [InlineData("note", "<c>", "cannot be read")]
    [InlineData("note", "<c/><c r='Z2'><v>1</v></c>", "--ignore-column ''")]
    [InlineData("units", "<c><v>4111111111111110</v></c>", "15 digits")]
    [InlineData("price", "<c><v>59.969999999999992</v></c>", "15 digits")]
    [InlineData("validUntil", "<c s='1'><v>60</v></c>", "March 1900")]
    public async Task A_damaged_cell_is_refused(string column, string cell, string problem) =>
        Assert.Contains(problem, await _rig.RefusalOfAsync(Build(column, cell)), StringComparison.Ordinal);

    [Theory]
    [InlineData("<c><f>2*21</f><v>0</v></c>")]
    [InlineData("<c t='str'><f>A1</f><v></v></c>")]
    public async Task A_formula_that_its_writer_has_not_calculated_is_refused(string cell) =>
        Assert.Contains(
            "a formula without a stored value",
            await _rig.RefusalOfAsync(Build("note", cell, isCalculated: false)),
            StringComparison.Ordinal
        );

    [Fact]
    public async Task Merged_cells_hidden_rows_and_several_sheets_need_a_choice()
    {
        Assert.Contains(
            "merged cells A2:A3",
            await _rig.RefusalOfAsync(
                Build(after: "<mergeCells><mergeCell ref='A2:A3'/></mergeCells>") with
                {
                    Format = new("key") { SkippedLines = [3] },
                }
            ),
            StringComparison.Ordinal
        );
        var load = Build(row: "hidden='true'", hasSecondSheet: true);
        TableFormat format = new("key") { Sheet = "Deeds" };

        Assert.Contains(
            "'Deeds', 'Old' (hidden). Give one of them as --sheet",
            await _rig.RefusalOfAsync(load),
            StringComparison.Ordinal
        );
        Assert.Contains(
            "--hidden-rows",
            await _rig.RefusalOfAsync(load with { Format = format }),
            StringComparison.Ordinal
        );
        var skipped = await _rig.RunAsync(
            load with
            {
                Format = format with { LoadsHiddenRows = false },
                IsDryRun = true,
            }
        );
        var loaded = await _rig.RunAsync(load with { Format = format with { LoadsHiddenRows = true } });

        Assert.Contains("Skipped lines (hidden): 2.", skipped.Text, StringComparison.Ordinal);
        Assert.Equal(1, (long)loaded.Json["loaded"]!);
    }

    [Fact]
    public async Task A_workbook_that_unpacks_beyond_the_limit_is_refused()
    {
        var load = Build();
        await using (var file = File.Open(load.File, FileMode.Open))
        {
            var bytes = new byte[file.Length];
            file.ReadExactly(bytes);
            var directory = bytes.AsSpan().LastIndexOf("PK\x01\x02"u8);
            BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(directory + 24), int.MaxValue); // an entry's unpacked size
            file.Position = 0;
            file.Write(bytes);
        }

        Assert.Contains("unpacks to more than 1 GiB", await _rig.RefusalOfAsync(load), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rejected_rows_are_a_workbook_without_formulas_that_loads_again()
    {
        var path = _rig.PathOf("table.xlsx");
        Save(
            path,
            [
                [new("till"), new("amount"), new("note")],
                [new("1234567890123456789", Kind: CellKind.Number), new("5", Kind: CellKind.Number), new("=1+1")],
            ]
        );
        var till = _rig.Tester.GetGrain<ITill>(1234567890123456789);
        await till.SetClosed(true);
        await _rig.RunAsync(TableRig.OfTills(path));
        await till.SetClosed(false);

        await _rig.RunAsync(TableRig.OfTills(_rig.PathOf("table.rejected.xlsx")));

        Assert.Equal([5], await till.Amounts());
        using var rejected = SpreadsheetDocument.Open(_rig.PathOf("table.rejected.xlsx"), isEditable: false);
        var cells = rejected
            .WorkbookPart!.WorksheetParts.Single()
            .Worksheet!.Descendants<Xl.Row>()
            .Last()
            .Elements<Xl.Cell>();
        Assert.Equal(
            ["inlineStr 1234567890123456789", " 5", "inlineStr =1+1"],
            cells.Take(3).Select(static cell => $"{cell.DataType?.InnerText} {cell.InnerText}")
        );
    }

    public void Dispose() => _rig.Dispose();

    internal static void Save(string path, Cell[][] rows)
    {
        using var file = File.Create(path);
        using var writer = TableWriter.ToStream(file, TableWriter.Workbook);
        foreach (var row in rows)
        {
            Array.ForEach(row, writer.Write);
            writer.EndRow();
        }

        writer.Complete();
    }

    private static string Text(string text) => $"<c t='inlineStr'><is><t>{text}</t></is></c>";

    private static void Feed(OpenXmlPart part, string xml) =>
        part.FeedData(new MemoryStream(Encoding.UTF8.GetBytes(xml)));

    /// <summary>Makes a workbook with one deed, whose last cell is given as XML.</summary>
    private TableLoad Build(
        string column = "note",
        string cell = "<c/>",
        string row = "",
        string after = "",
        bool is1904 = false,
        bool hasSecondSheet = false,
        bool isCalculated = true
    )
    {
        Dictionary<string, string> cells = new()
        {
            ["key"] = Text("a"),
            ["owner"] = Text("ada"),
            ["price"] = "<c><v>1</v></c>",
            ["validUntil"] = "<c s='1'><v>46023</v></c>",
            [column] = cell,
        };
        var path = _rig.PathOf("table.xlsx");
        using var document = SpreadsheetDocument.Create(path, SpreadsheetDocumentType.Workbook);
        var book = document.AddWorkbookPart();
        Feed(
            book.AddNewPart<WorksheetPart>("s"),
            $"<worksheet {Namespace}><sheetData><row>{string.Concat(cells.Keys.Select(Text))}</row><row {row}>{string.Concat(cells.Values)}</row></sheetData>{after}</worksheet>"
        );
        Feed(
            book.AddNewPart<SharedStringTablePart>(),
            $"<sst {Namespace}><si><r><t xml:space='preserve'> two</t></r> <r><t>_x000D_runs</t></r><rPh><t>hint</t></rPh></si></sst>"
        );
        Feed(
            book.AddNewPart<WorkbookStylesPart>(),
            $"<styleSheet {Namespace}><numFmts><numFmt numFmtId='164' formatCode='[h]:mm'/><numFmt numFmtId='165' formatCode='000'/></numFmts><cellXfs><xf/><xf numFmtId='14'/><xf numFmtId='164'/><xf numFmtId='10'/><xf numFmtId='165'/></cellXfs></styleSheet>"
        );
        Xl.Sheets sheets = new(
            new Xl.Sheet
            {
                Name = "Deeds",
                Id = "s",
                SheetId = 1,
            }
        );
        if (hasSecondSheet)
            sheets.Append(
                new Xl.Sheet
                {
                    Name = "Old",
                    Id = "s",
                    SheetId = 2,
                    State = Xl.SheetStateValues.Hidden,
                }
            );
        book.Workbook = new(
            new Xl.WorkbookProperties { Date1904 = is1904 },
            sheets,
            new Xl.CalculationProperties { FullCalculationOnLoad = !isCalculated }
        );
        return TableRig.OfDeeds(path);
    }
}
