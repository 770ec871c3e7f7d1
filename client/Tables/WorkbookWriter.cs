using SpreadCheetah;
using SpreadCheetah.Styling;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Streams a table as an .xlsx workbook. A text is stored with its type, so it never becomes a formula or a number.</summary>
internal sealed partial class WorkbookWriter : TableWriter
{
    private readonly Spreadsheet _book;
    private readonly List<StyledCell> _row = [];
    private readonly Dictionary<string, StyleId> _styles = [];

    public WorkbookWriter(Stream output, string sheet)
    {
        SpreadCheetahOptions options = new() { PreserveStringWhitespace = true, DocumentProperties = null };
        _book = Spreadsheet.CreateNewAsync(output, options).AsTask().GetAwaiter().GetResult();
        Wait(_book.StartWorksheetAsync(sheet, new() { DefaultColumnWidth = 16 }));
    }

    /// <summary>Matches what the library would drop, or a reader would change.</summary>
    [GeneratedRegex(@"[\x00-\x08\x0B-\x1F\uFFFE\uFFFF]|_(?=x[0-9A-Fa-f]{4})")]
    private static partial Regex Unwritable { get; }

    public override void Write(Cell cell)
    {
        var (text, invariant) = (cell.Text, CultureInfo.InvariantCulture);
        _row.Add(
            cell.Kind switch
            {
                _ when text is null => default,
                CellKind.Boolean => new(bool.Parse(text), null),
                CellKind.Number when text is [.. var percent, '%'] => new(
                    double.Parse($"{percent}E-2", invariant),
                    StyleOf("0.00%")
                ),
                CellKind.Number when NumberParser.FitsSpreadsheet(text) => new(double.Parse(text, invariant), null),
                CellKind.Time => new(TimeSpan.Parse(text, invariant).TotalDays, StyleOf("[h]:mm:ss")),
                CellKind.Date
                    when DateTime.TryParse(text, invariant, DateTimeStyles.RoundtripKind, out var date)
                        && date is { Year: > 1900, Kind: DateTimeKind.Unspecified } => new(
                    date.ToOADate(),
                    StyleOf(date == date.Date ? "yyyy-mm-dd" : "yyyy-mm-dd hh:mm:ss")
                ),
                // A lone apostrophe is the mark of an object, so a text of only apostrophes gets one more.
                _ => new(Escape(!cell.IsQuoted && text.Trim('\'') is "" ? $"'{text}" : text), StyleOf("@")),
            }
        );
    }

    public override void EndRow()
    {
        if (_book.NextRowNumber > SheetReader.MaxRows)
            throw new TableException([
                $"A sheet has at most {SheetReader.MaxRows:N0} rows. Write this table with --csv.",
            ]);
        Wait(_book.AddRowAsync(_row));
        _row.Clear();
    }

    public override void Complete() => Wait(_book.FinishAsync());

    public override void Dispose() => _book.Dispose();

    /// <summary>The library has only asynchronous methods. They wait only when its buffer is full.</summary>
    private static void Wait(ValueTask writing) => writing.AsTask().GetAwaiter().GetResult();

    private string Escape(string text) =>
        text.Length <= SheetReader.MaxCellChars
            ? Unwritable.Replace(text, static sign => $"_x{(int)sign.Value[0]:X4}_")
            : throw new TableException([
                $"Row {_book.NextRowNumber} has a text of more than the {SheetReader.MaxCellChars:N0} characters that a cell holds. Write this table with --csv.",
            ]);

    private StyleId StyleOf(string format) =>
        _styles.TryGetValue(format, out var style)
            ? style
            : _styles[format] = _book.AddStyle(new() { Format = NumberFormat.Custom(format) });
}
