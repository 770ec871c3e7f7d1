using CsvHelper;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Writes all tables of the console, so that spreadsheets run none of them and <see cref="TableFile"/> reads them back.</summary>
internal abstract class TableWriter : IDisposable
{
    /// <summary>Stands for a workbook in place of a separator.</summary>
    public const char Workbook = '\0';

    /// <summary>CSV begins with a byte order mark, without which Excel does not read UTF-8. The stream stays open.</summary>
    public static TableWriter ToStream(Stream output, char separator, string? sheet = null) =>
        separator == Workbook
            ? new WorkbookWriter(output, sheet ?? "Table")
            : new Csv(
                CsvWriter.Create(output, new() { Separator = separator, WriteByteOrderMark = true }, leaveOpen: true),
                separator
            );

    public static TableWriter ToTerminal(TextWriter output, char separator) =>
        new Csv(CsvWriter.Create(output, new() { Separator = separator, NewLine = "\n" }, leaveOpen: true), separator);

    public void Write(string? text) => Write(Cell.Of(text));

    /// <summary>Writes a number of JSON. Beside semicolons it gets a decimal comma, as spreadsheets expect there.</summary>
    public void WriteNumber(string json) => Write(new Cell(json, Kind: CellKind.Number));

    public abstract void Write(Cell cell);

    /// <summary>Writes a cell so that a spreadsheet saves it unchanged, even if it looks like a number or a date.</summary>
    public virtual void WriteProtected(Cell cell) => Write(cell);

    public abstract void EndRow();

    /// <summary>Ends a table that has all its rows. A workbook cannot be opened without that.</summary>
    public virtual void Complete() { }

    public abstract void Dispose();

    private sealed class Csv(CsvWriter csv, char separator) : TableWriter
    {
        /// <summary>A spreadsheet takes these for the start of a formula. East Asian versions also take the wide forms.</summary>
        private const string FormulaSigns = "=+-@＝＋－＠";

        public override void Write(Cell cell)
        {
            if (cell.Kind == CellKind.Number)
                csv.WriteField(separator == ';' ? cell.Text!.Replace('.', ',') : cell.Text);
            else
                Write(cell, isProtected: false);
        }

        public override void WriteProtected(Cell cell)
        {
            // A spreadsheet shows and saves a longer integer with an exponent.
            if (
                cell.Text.AsSpan(cell.Text is ['-', ..] ? 1 : 0)
                    is (['0'] or [not '0', ..])
                        and { Length: <= 11 }
                        and var digits
                && !digits.ContainsAnyExceptInRange('0', '9')
            )
                csv.WriteField(cell.Text);
            else
                Write(cell, isProtected: cell.Text?.Any(char.IsDigit) == true || bool.TryParse(cell.Text, out _));
        }

        public override void EndRow() => csv.EndRecord();

        public override void Dispose() => csv.Dispose();

        /// <remarks>The library's own protection leaves a leading apostrophe alone, so no reader could undo it.</remarks>
        private void Write(Cell cell, bool isProtected)
        {
            if (cell.Text is not { } text)
            {
                csv.WriteField(cell.Text);
                return;
            }

            // A spreadsheet may split at any of these separators, and may trim a cell before it looks for a formula.
            var isQuoted =
                cell.IsQuoted
                || text.AsSpan().ContainsAny(",;\t")
                || text.AsSpan().Trim().Length < text.Length
                || Cell.IsNullWord(text);
            isProtected |=
                cell == Cell.ObjectMark
                || text is ['\'' or '\t' or '\r' or '\n', ..]
                || (
                    text.AsSpan().TrimStart() is [var first, ..]
                    && FormulaSigns.Contains(first, StringComparison.Ordinal)
                );
            csv.WriteField(isProtected ? $"'{text}" : text, isQuoted ? CsvQuoting.Always : CsvQuoting.WhenNeeded);
        }
    }
}
