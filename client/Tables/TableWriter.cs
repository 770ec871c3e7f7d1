using CsvHelper;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Writes all CSV of the console, so that spreadsheets run none of it and <see cref="TableFile"/> reads it back.</summary>
internal sealed class TableWriter : IDisposable
{
    /// <summary>A spreadsheet takes these for the start of a formula. East Asian versions also take the wide forms.</summary>
    private const string FormulaSigns = "=+-@＝＋－＠";

    private readonly CsvWriter _csv;
    private readonly char _separator;

    private TableWriter(CsvWriter csv, char separator) => (_csv, _separator) = (csv, separator);

    /// <summary>Begins with a byte order mark, without which Excel does not read UTF-8. The stream stays open.</summary>
    public static TableWriter ToStream(Stream output, char separator) =>
        new(
            CsvWriter.Create(output, new() { Separator = separator, WriteByteOrderMark = true }, leaveOpen: true),
            separator
        );

    public static TableWriter ToTerminal(TextWriter output, char separator) =>
        new(CsvWriter.Create(output, new() { Separator = separator, NewLine = "\n" }, leaveOpen: true), separator);

    public void Write(string? text) => Write(Cell.Of(text));

    /// <remarks>The library's own protection leaves a leading apostrophe alone, so no reader could undo it.</remarks>
    public void Write(Cell cell)
    {
        if (cell.Text is not { } text)
        {
            _csv.WriteField(cell.Text);
            return;
        }

        // A spreadsheet may split at any of these separators, and may trim a cell before it looks for a formula.
        var isQuoted =
            cell.IsQuoted
            || text.AsSpan().ContainsAny(",;\t")
            || text.AsSpan().Trim().Length < text.Length
            || Cell.IsNullWord(text);
        var isProtected =
            cell == Cell.ObjectMark
            || text is ['\'' or '\t' or '\r' or '\n', ..]
            || (text.AsSpan().TrimStart() is [var first, ..] && FormulaSigns.Contains(first, StringComparison.Ordinal));
        _csv.WriteField(isProtected ? $"'{text}" : text, isQuoted ? CsvQuoting.Always : CsvQuoting.WhenNeeded);
    }

    /// <summary>Writes a number of JSON. Beside semicolons it gets a decimal comma, as spreadsheets expect there.</summary>
    public void WriteNumber(string json) => WriteCheckedNumber(_separator == ';' ? json.Replace('.', ',') : json);

    /// <summary>Writes a cell that <see cref="NumberParser"/> has accepted. Its sign needs no apostrophe.</summary>
    public void WriteCheckedNumber(string text) => _csv.WriteField(text);

    public void EndRow() => _csv.EndRecord();

    public void Dispose() => _csv.Dispose();
}
