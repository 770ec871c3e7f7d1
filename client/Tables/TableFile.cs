namespace OrleansPbft.ClientConsole.Tables;

/// <summary>The line of a file that names its columns, and how the file is written.</summary>
/// <param name="Separator">It is <see cref="TableWriter.Workbook"/> in a workbook.</param>
internal sealed record TableHeader(long Line, char Separator, string[] Names)
{
    /// <summary>How many line breaks its cells contain.</summary>
    public int Breaks { get; init; }

    /// <summary>True if a space follows each separator, as people type it.</summary>
    public bool IsPadded { get; init; }

    /// <summary>True if each name has quotes. Quotes may then say nothing about null.</summary>
    public bool IsQuoted { get; init; }
}

internal readonly record struct TableLine(long Number, Cell[] Cells, bool IsHidden = false);

/// <summary>Reads the lines of a table, any number of times.</summary>
/// <remarks>It reads a private copy, so the rows that are sent are those that were checked, even if somebody saves the file meanwhile.</remarks>
internal abstract class TableFile(string name, FileStream copy, TableFormat format) : IDisposable
{
    /// <summary>As in Excel.</summary>
    public const int MaxCells = 16_384;

    protected const int MaxHeaderLine = 100;

    public string Name => name;

    /// <summary>The SHA-256 of the file's bytes.</summary>
    public string Digest { get; private set; } = "";

    protected FileStream Copy => copy;

    protected TableFormat Format => format;

    /// <exception cref="InvalidDataException">The file is neither text nor a workbook, or exceeds a limit.</exception>
    public static async Task<TableFile> OpenAsync(
        string path,
        TableFormat format,
        ConsoleIo io,
        CancellationToken cancellationToken
    )
    {
        await using var source = InputFile.Open(path);
        var (copy, file) = (ScratchFile.Create(), default(TableFile));
        try
        {
            await source.CopyToAsync(copy, cancellationToken);
            copy.Position = 0;
            var digest = await SHA256.HashDataAsync(copy, cancellationToken);
            copy.Position = 0;
            file = (copy.Length < 4 ? 0 : new BinaryReader(copy).ReadUInt32()) switch
            {
                0x04034B50 => new WorkbookFile(path, copy, format),
                0xE011CFD0 => throw new InvalidDataException(
                    $"{path} is an .xls workbook, or has a password. Save it as .xlsx, without a password."
                ),
                _ => new CsvFile(path, copy, format),
            };
            file.Digest = Convert.ToHexStringLower(digest);
            file.Prepare(io, cancellationToken);
            return file;
        }
        catch
        {
            await copy.DisposeAsync();
            throw;
        }
    }

    /// <summary>Finds the first line, and the separator, that give the key's column and most of the other columns.</summary>
    /// <exception cref="InvalidDataException">No line names the key's column.</exception>
    public TableHeader FindHeader(IEnumerable<string> columns)
    {
        var (key, known) = (Column.Normalize(format.KeyColumn), columns.Select(Column.Normalize).ToHashSet());
        return ReadPossibleHeaders()
            .Where(header => !format.SkippedLines.Contains(header.Line))
            .Select(static header =>
                header with
                {
                    Names = [.. header.Names.Select(static one => one.TrimStart('\''))],
                }
            )
            .Where(header => header.Names.Select(Column.Normalize).Contains(key))
            .MaxBy(header => known.Intersect(header.Names.Select(Column.Normalize)).Count())
            ?? throw new InvalidDataException(
                $"{name} has no header with the column '{format.KeyColumn}' in its first {MaxHeaderLine} lines. Give the header of the keys' column as --key-column."
            );
    }

    /// <summary>Reads all lines above and below the header, also the empty ones.</summary>
    /// <exception cref="InvalidDataException">A row is malformed, or is too long.</exception>
    public abstract IEnumerable<TableLine> ReadLines(TableHeader header);

    public void Dispose() => copy.Dispose();

    /// <summary>Reads the whole file once, and applies the limits.</summary>
    protected abstract void Prepare(ConsoleIo io, CancellationToken cancellationToken);

    /// <summary>Reads each of the first lines as a header, in each way that it may be written.</summary>
    protected abstract IEnumerable<TableHeader> ReadPossibleHeaders();
}
