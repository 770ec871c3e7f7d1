using CsvHelper;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Reads a table of text, with commas, semicolons, tabs or bars.</summary>
internal sealed class CsvFile(string name, FileStream copy, TableFormat format) : TableFile(name, copy, format)
{
    private const int MaxRowBytes = 8 << 20;
    private const int MaxHeaderChars = 64 << 10;
    private const string Separators = ",;\t|";

    private readonly List<string> _first = []; // cut, so that a long row is not split in the search for the header

    private CsvMode Mode => Format.Escapes is null or Escapes.Quotes ? CsvMode.Rfc4180 : CsvMode.NoEscape;

    public override IEnumerable<TableLine> ReadLines(TableHeader header)
    {
        for (var line = 1; line < header.Line; line++)
            yield return new(line, Split(_first[line - 1], header.Separator, header.IsPadded));
        var (text, above) = (ReadText(), header.Line + header.Breaks);
        for (var line = 0; line < above; line++) // a title need not be valid CSV
            text.ReadLine();
        CsvReaderOptions options = new()
        {
            Separator = header.Separator,
            Mode = Mode,
            HasHeader = false,
            SkipEmptyLines = false,
            TrimWhitespace = header.IsPadded,
            TrackLineNumbers = true,
            MaxRecordSize = MaxRowBytes,
            MalformedData = CsvMalformedDataHandling.Throw,
        };
        using var csv = CsvReader.Create(text, options, leaveOpen: true);
        while (TryRead(csv, above))
            yield return csv.FieldCount <= MaxCells
                ? new(above + csv.LineNumber, CellsOf(csv))
                : throw new InvalidDataException(
                    $"Line {above + csv.LineNumber} of {Name} has more than {MaxCells:N0} cells. A cell that contains the separator needs quotes."
                );
    }

    protected override void Prepare(ConsoleIo io, CancellationToken cancellationToken)
    {
        if (Format.Sheet is not null || Format.LoadsHiddenRows is not null)
            throw new UsageException($"{Name} is no workbook. Leave out --sheet and --hidden-rows.");
        for (LineReader lines = new(ReadText(), Name, MaxRowBytes); lines.ReadLine() is { } line; )
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (lines.Number <= MaxHeaderLine)
                _first.Add(line[..Math.Min(line.Length, MaxHeaderChars)]);
        }
    }

    protected override IEnumerable<TableHeader> ReadPossibleHeaders() =>
        from line in _first.Index()
        where line.Item.Length < MaxHeaderChars
        let text = line.Item.Contains('"', StringComparison.Ordinal)
            ? string.Join('\n', _first.Skip(line.Index))
            : line.Item
        from separator in Separators
        let cells = Split(text[..Math.Min(text.Length, MaxHeaderChars)], separator, trims: true)
        select new TableHeader(line.Index + 1, separator, [.. cells.Select(static cell => cell.Text ?? "")])
        {
            Breaks = cells.Sum(static cell => cell.Text.AsSpan().Count('\n')),
            IsPadded =
                cells.Length > 1
                && line.Item.Split(separator) is [_, _, ..] parts
                && parts.Skip(1).All(static one => one is [' ', ..]),
            IsQuoted = Array.TrueForAll(cells, static cell => cell.IsQuoted),
        };

    private Cell[] CellsOf(CsvReader csv)
    {
        var cells = new Cell[Math.Min(csv.FieldCount, MaxCells)];
        for (var i = 0; i < cells.Length; i++)
        {
            var isQuoted = Mode == CsvMode.Rfc4180 && csv.GetRawSpan(i).TrimStart(" \t"u8) is [(byte)'"', ..];
            cells[i] = isQuoted || !csv.IsEmpty(i) ? new(csv.GetString(i), isQuoted) : default;
        }

        return cells;
    }

    /// <summary>Splits the first record of a text that need not be valid CSV.</summary>
    private Cell[] Split(string text, char separator, bool trims)
    {
        using var csv = CsvReader.FromText(
            text,
            new()
            {
                Separator = separator,
                Mode = Mode,
                HasHeader = false,
                TrimWhitespace = trims,
            }
        );
        return csv.Read() ? CellsOf(csv) : [];
    }

    private bool TryRead(CsvReader csv, long above)
    {
        try
        {
            return csv.Read();
        }
        catch (CsvFormatException malformed) // its message counts the lines from the header
        {
            throw new InvalidDataException(
                $"Line {above + malformed.LineNumber} of {Name} has a stray or unclosed quote, or begins a row of more than {MaxRowBytes >> 20} MiB. A cell that contains a quote needs quotes around it, and each inner quote twice. If all quotes are text, give --escapes none.",
                malformed
            );
        }
    }

    /// <remarks>The reader must not be disposed, because that would close the copy.</remarks>
    private StreamReader ReadText()
    {
        Copy.Position = 0;
        return InputFile.CreateReader(Copy);
    }
}
