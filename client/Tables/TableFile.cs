using System.Security.Cryptography;
using CsvHelper;
using OrleansPbft.Security;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>The line of a file that names its columns, and how the file is written.</summary>
/// <param name="IsPadded">True if a space follows each separator, as people type it.</param>
internal sealed record TableHeader(long Line, char Separator, string[] Names, bool IsPadded);

/// <summary>Reads the rows of a CSV file, any number of times.</summary>
/// <remarks>It reads a private copy, so the rows that are sent are those that were checked, even if somebody saves the file meanwhile.</remarks>
internal sealed class TableFile : IDisposable
{
    private const int MaxRowBytes = 8 << 20;
    private const int MaxHeaderLine = 100;
    private const string Separators = ",;\t|";

    private readonly FileStream _copy = ScratchFile.Create();

    private TableFile(string name) => Name = name;

    public string Name { get; }

    /// <summary>The SHA-256 of the file's bytes.</summary>
    public string Digest { get; private set; } = "";

    /// <exception cref="InvalidDataException">The file is not text, or has a line that is too long.</exception>
    public static async Task<TableFile> OpenAsync(string path, CancellationToken cancellationToken)
    {
        await using var source = InputFile.Open(path);
        var file = new TableFile(path);
        try
        {
            await source.CopyToAsync(file._copy, cancellationToken);
            file._copy.Position = 0;
            file.Digest = Convert.ToHexStringLower(await SHA256.HashDataAsync(file._copy, cancellationToken));
            file._copy.Position = 0;
            if (file._copy.Length >= 4 && new BinaryReader(file._copy).ReadUInt32() is 0x04034B50 or 0xE011CFD0)
                throw new InvalidDataException($"{path} is a workbook or an archive. Save the table as CSV in UTF-8.");
            for (var lines = file.ReadLines(); lines.ReadLine() is not null; )
                cancellationToken.ThrowIfCancellationRequested();
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Finds the first line, and the separator, that give the key's column and most of the other columns.</summary>
    /// <exception cref="InvalidDataException">No line names the key's column.</exception>
    public TableHeader FindHeader(string keyColumn, IEnumerable<string> columns)
    {
        var (key, known) = (Column.Normalize(keyColumn), columns.Select(Column.Normalize).ToHashSet());
        var (lines, best, most) = (ReadLines(), default(TableHeader), -1);
        while (lines.Number < MaxHeaderLine && lines.ReadLine() is { } line)
        {
            foreach (var separator in Separators)
            {
                var names = Array.ConvertAll(Split(line, separator, trims: true), static cell => cell.Text ?? "");
                var normalized = Array.ConvertAll(names, static name => Column.Normalize(name.TrimStart('\'')));
                if (!normalized.Contains(key) || known.Intersect(normalized).Count() is var found && found <= most)
                    continue;
                var isPadded = names.Length > 1 && line.Split(separator).Skip(1).All(static name => name is [' ', ..]);
                (best, most) = (
                    new(lines.Number, separator, [.. names.Select(static name => name.TrimStart('\''))], isPadded),
                    found
                );
            }
        }

        return best
            ?? throw new InvalidDataException(
                $"{Name} has no header with the column '{keyColumn}' in its first {MaxHeaderLine} lines. Give the header of the keys' column as --key-column."
            );
    }

    /// <summary>Reads the lines above the header.</summary>
    public IEnumerable<(long Line, Cell[] Cells)> ReadTitle(TableHeader header)
    {
        for (var lines = ReadLines(); lines.ReadLine() is { } line && lines.Number < header.Line; )
            yield return (lines.Number, Split(line, header.Separator, header.IsPadded));
    }

    /// <summary>Reads the rows below the header, without the empty ones.</summary>
    /// <exception cref="InvalidDataException">A row's quotes are malformed, or a row is too long.</exception>
    public IEnumerable<(long Line, Cell[] Cells)> ReadRows(TableHeader header)
    {
        var text = ReadText();
        for (var line = 0; line < header.Line; line++) // a title need not be valid CSV
            text.ReadLine();
        CsvReaderOptions options = new()
        {
            Separator = header.Separator,
            HasHeader = false,
            TrimWhitespace = header.IsPadded,
            TrackLineNumbers = true,
            MaxRecordSize = MaxRowBytes,
            MalformedData = CsvMalformedDataHandling.Throw,
        };
        using var csv = CsvReader.Create(text, options, leaveOpen: true);
        while (TryRead(csv, header))
        {
            var cells = CellsOf(csv);
            if (!Array.TrueForAll(cells, static cell => string.IsNullOrWhiteSpace(cell.Text)))
                yield return (header.Line + csv.LineNumber, cells);
        }
    }

    public void Dispose() => _copy.Dispose();

    private static Cell[] CellsOf(CsvReader csv)
    {
        var cells = new Cell[csv.FieldCount];
        for (var i = 0; i < cells.Length; i++)
        {
            var isQuoted = csv.GetRawSpan(i).TrimStart(" \t"u8) is [(byte)'"', ..];
            cells[i] = isQuoted || !csv.IsEmpty(i) ? new(csv.GetString(i), isQuoted) : default;
        }

        return cells;
    }

    /// <summary>Splits a line that need not be valid CSV.</summary>
    private static Cell[] Split(string line, char separator, bool trims)
    {
        using var csv = CsvReader.FromText(
            line,
            new()
            {
                Separator = separator,
                HasHeader = false,
                TrimWhitespace = trims,
            }
        );
        return csv.Read() ? CellsOf(csv) : [];
    }

    private bool TryRead(CsvReader csv, TableHeader header)
    {
        try
        {
            return csv.Read();
        }
        catch (CsvFormatException malformed) // its message counts the lines from the header
        {
            throw new InvalidDataException(
                $"Line {header.Line + malformed.LineNumber} of {Name} has a stray or unclosed quote, or begins a row of more than {MaxRowBytes >> 20} MiB. A cell that contains a quote needs quotes around it, and each inner quote twice.",
                malformed
            );
        }
    }

    private LineReader ReadLines() => new(ReadText(), Name, MaxRowBytes);

    /// <remarks>The reader must not be disposed, because that would close the copy.</remarks>
    private StreamReader ReadText()
    {
        _copy.Position = 0;
        return InputFile.CreateReader(_copy);
    }
}
