using System.IO.Compression;
using System.Xml;
using DocumentFormat.OpenXml.Packaging;
using DocumentFormat.OpenXml.Spreadsheet;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Reads one sheet of an .xlsx workbook. It parses the sheet once, and replaces the copy with its cells.</summary>
internal sealed class WorkbookFile(string name, FileStream copy, TableFormat format) : TableFile(name, copy, format)
{
    private const long MaxUnpackedBytes = 1L << 30;
    private const int MaxPartChars = 8 << 20; // of the styles and the list of sheets, which are held in memory

    private int _width;
    private (long Line, string? Range) _lastMerge;

    public override IEnumerable<TableLine> ReadLines(TableHeader header) =>
        _lastMerge.Line > header.Line
            ? throw new InvalidDataException(
                $"{Name} has the merged cells {_lastMerge.Range} below its header. Unmerge them, and fill each one. If that is no row, give --skip-line {_lastMerge.Line}."
            )
            : ReadRows(header.Names.Length).Where(line => line.Number != header.Line);

    protected override IEnumerable<TableHeader> ReadPossibleHeaders() =>
        from line in ReadRows(_width).Take(MaxHeaderLine)
        let width = Array.FindLastIndex(line.Cells, static cell => !cell.IsBlank) + 2 // one without a name takes all further cells
        select new TableHeader(
            line.Number,
            TableWriter.Workbook,
            [.. line.Cells.Take(width).Select(static cell => cell.Text?.Trim() ?? "")]
        );

    protected override void Prepare(ConsoleIo io, CancellationToken cancellationToken)
    {
        if (Format.Escapes is not null)
            throw new UsageException($"{Name} is a workbook. Leave out --escapes.");
        using var cells = ScratchFile.Create();
        try
        {
            // .NET unpacks no entry beyond the length that it declares.
            using (ZipArchive archive = new(Copy, ZipArchiveMode.Read, leaveOpen: true))
                RequireSize(archive.Entries.Sum(static entry => entry.Length));
            using var document = SpreadsheetDocument.Open(
                Copy,
                isEditable: false,
                new() { MaxCharactersInPart = MaxPartChars }
            );
            var book = document.WorkbookPart ?? throw new InvalidDataException("It has no sheets.");
            using SheetReader sheet = new(book, cancellationToken);
            var output = new BinaryWriter(cells);
            foreach (var (line, position, isHidden, cell) in sheet.Read(ChooseSheet(book), OnMerge))
            {
                output.Write(line);
                output.Write(isHidden);
                output.Write(position);
                output.Write((byte)cell.Kind);
                output.Write(cell.Text!);
                RequireSize(cells.Position); // many cells can share one long text
                _width = Math.Max(_width, position + 1);
                if (line % 10_000 == 0)
                    io.ShowProgress($"reading: {line:N0} rows");
            }
        }
        catch (Exception damage)
            when (damage
                    is InvalidDataException
                        or OpenXmlPackageException
                        or XmlException
                        or FormatException
                        or OverflowException
                        or ArgumentException
                        or InvalidOperationException
            )
        {
            throw new InvalidDataException(
                $"{Name} cannot be read as an .xlsx workbook. {damage.Message} Save the table as .xlsx or as CSV.",
                damage
            );
        }

        (cells.Position, Copy.Position) = (0, 0);
        cells.CopyTo(Copy);
        Copy.SetLength(cells.Length);
    }

    private void RequireSize(long bytes)
    {
        if (bytes > MaxUnpackedBytes)
            throw new TableException([
                $"{Name} unpacks to more than {MaxUnpackedBytes >> 30} GiB. Split it, or save it as CSV.",
            ]);
    }

    private void OnMerge(string range, int first, int last)
    {
        while (Format.SkippedLines.Contains(last))
            last--;
        if (last >= first && last > _lastMerge.Line)
            _lastMerge = (last, range);
    }

    private WorksheetPart ChooseSheet(WorkbookPart book)
    {
        var sheets = (book.Workbook?.Sheets?.Elements<Sheet>() ?? [])
            .Where(one => book.GetPartById(one.Id!) is WorksheetPart)
            .ToArray();
        var names = sheets.Select(static one =>
            $"'{one.Name}'{(one.State?.InnerText is null or "visible" ? "" : " (hidden)")}"
        );
        return
            Array.FindAll(sheets, one => Format.Sheet?.Equals(one.Name, StringComparison.OrdinalIgnoreCase) != false)
                is [var only]
            ? (WorksheetPart)book.GetPartById(only.Id!)
            : throw new TableException([
                $"{Name} has the sheets {string.Join(", ", names)}. Give one of them as --sheet.",
            ]);
    }

    private IEnumerable<TableLine> ReadRows(int width)
    {
        Copy.Position = 0;
        var (input, end, row) = (new BinaryReader(Copy), Copy.Length, new TableLine(0, []));
        while (Copy.Position < end)
        {
            var (line, isHidden) = (input.ReadInt32(), input.ReadBoolean());
            for (; row.Number < line; row = new(row.Number + 1, row.Number + 1 < line ? [] : new Cell[width], isHidden))
            {
                if (row.Number > 0)
                    yield return row;
            }

            var (position, kind) = (input.ReadInt32(), (CellKind)input.ReadByte());
            var cell = Cell.Of(input.ReadString()) with { Kind = kind };
            if (position < width || !cell.IsBlank)
                row.Cells[Math.Min(position, width - 1)] = cell;
        }

        if (row.Number > 0)
            yield return row;
    }
}
