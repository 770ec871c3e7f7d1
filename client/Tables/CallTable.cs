using System.Buffers;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>A row of a table, with the call that it stands for.</summary>
/// <param name="Number">Its number in the <see cref="LoadProgress"/>, from 1. A rejected row keeps its number.</param>
/// <param name="Bytes">About how much memory it takes.</param>
internal sealed record TableRow(long Line, long Number, Cell[] Cells, GrainCall Call, int Bytes)
{
    /// <summary>The <see cref="RowProgress.SentAt"/> of the attempt that a file of rejected rows lists as in doubt.</summary>
    public long? InDoubtSince { get; init; }
}

/// <summary>Reads the rows of a file as calls of one method.</summary>
internal sealed class CallTable : IDisposable
{
    private const int MaxProblemsOfColumn = 3;
    private const int EnvelopeBytes = 1024; // of a request, with its signature and the call's id and names
    private const int ProgressEveryRows = 10_000;

    private readonly TableFile _file;
    private readonly SchemaLine _schema;
    private readonly string _method;
    private readonly Column[] _parameters;
    private readonly CellParser _parser;
    private readonly int _maxRequestBytes;
    private readonly ArrayBufferWriter<byte> _buffer = new();
    private readonly Utf8JsonWriter _json;

    /// <param name="schema">The answer to <see cref="GrainCall.GetSchema"/> for the method.</param>
    /// <exception cref="TableException">The header does not fit the method.</exception>
    public CallTable(TableFile file, SchemaLine schema, TableFormat format, int maxRequestBytes)
    {
        var method = schema.All(SchemaKind.Call).Single();
        (_file, _schema, _method, _maxRequestBytes) = (file, schema, method.Key, maxRequestBytes);
        _parameters = Column.Of(schema, [.. method.Children.Select(static line => (line.Name, line))]);
        Map = new(file, _parameters, format);
        _parser = new(format, Map.Header.Separator);
        _json = new(_buffer, new() { Encoder = ConsoleJson.OneLine.Encoder });
    }

    public ColumnMap Map { get; }

    /// <summary>How many rows <see cref="Check"/> has found.</summary>
    public long Count { get; private set; }

    /// <summary>True if <see cref="Check"/> has skipped text above the header.</summary>
    public bool HasTitle { get; private set; }

    /// <summary>The load whose rejected rows these are; null for a new table. <see cref="Check"/> finds it.</summary>
    public string? Origin { get; private set; }

    /// <summary>Reads every row, and sends none.</summary>
    /// <exception cref="TableException">Some cells do not fit their columns.</exception>
    public void Check(ConsoleIo io, CancellationToken cancellationToken)
    {
        CheckTitle();
        List<string> problems = [];
        var (counts, previous) = (new long[Map.Columns.Length + 1], 0L);
        foreach (var (line, cells) in _file.ReadRows(Map.Header))
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (++Count % ProgressEveryRows == 0)
                io.ShowProgress($"checking: {Count:N0} rows");
            var row = ToRow(line, Count, cells, Report);
            // The order shows, without a list of all rows, that no row is there twice.
            if (Map.Origin >= 0 && row is not null && row.Number <= previous)
                Report(Map.Origin, "is out of order, or there twice. Sort the rows by this column.");
            previous = row?.Number ?? previous;

            void Report(int position, string problem)
            {
                if (++counts[position + 1] > MaxProblemsOfColumn || problems.Count == TableException.MaxProblems)
                    return;
                problems.Add(
                    position < 0
                        ? $"Line {line} {problem}"
                        : $"Line {line}, column {(Map.Header.Names[position] is [_, ..] name ? ErrorText.Abridge(name, 60) : position + 1)}: {(cells[position].Text is [_, ..] text ? $"'{ErrorText.Abridge(text, 60)}'" : "The cell")} {problem}"
                );
            }
        }

        io.ShowProgress("");
        if (counts.Sum() is > 0 and var all)
            throw new TableException([
                .. problems,
                $"{(all > problems.Count ? $"Further problems: {all - problems.Count:N0}. " : "")}No row was sent. Correct the file, and load it again.",
            ]);
    }

    /// <summary>Reads the rows, after <see cref="Check"/> has accepted them.</summary>
    public IEnumerable<TableRow> ReadRows()
    {
        var number = 0L;
        foreach (var (line, cells) in _file.ReadRows(Map.Header))
            yield return ToRow(line, ++number, cells, static (_, problem) => throw new TableException([problem]))!;
    }

    public void Dispose() => _json.Dispose();

    /// <summary>Refuses rows above the header, where a sort of the whole sheet leaves them. A title has one cell, or fits no call.</summary>
    private void CheckTitle()
    {
        foreach (var (line, cells) in _file.ReadTitle(Map.Header))
        {
            var filled = cells.Count(static cell => !string.IsNullOrWhiteSpace(cell.Text));
            Cell[] padded = [.. cells, .. new Cell[Map.Columns.Length]]; // an earlier header may have fewer columns
            if (filled > 1 && ToRow(line, number: 0, padded, static (_, _) => { }) is not null)
                throw new TableException([
                    $"Line {line} looks like a row, but the header is in line {Map.Header.Line}. Move the header above all rows. If that line is a title, delete it.",
                ]);
            HasTitle |= filled > 0;
        }
    }

    /// <param name="report">Takes the position of a faulty cell, or -1 for the whole row, and the rest of a sentence.</param>
    /// <returns>Null if the row is faulty.</returns>
    private TableRow? ToRow(long line, long number, Cell[] cells, Action<int, string> report)
    {
        if (FindShapeProblem(cells) is { } problem)
        {
            report(-1, problem);
            return null;
        }

        var (key, inDoubtSince, faulty) = ("", default(long?), default(HashSet<int>));
        for (var position = 0; position < Math.Min(cells.Length, Map.Columns.Length); position++)
        {
            try
            {
                cells[position] = Unescape(cells[position], position);
                if (position == Map.Key)
                    key = CellParser.ParseKey(cells[position], _schema.Type!);
                else if (position == Map.Origin)
                    (number, inDoubtSince) = ParseOrigin(cells[position]);
            }
            catch (FormatException refused)
            {
                Refuse(position, refused.Message);
            }
        }

        List<GrainArgument> arguments = [];
        var bytes = EnvelopeBytes + (6 * key.Length); // JSON may take six bytes for a character
        foreach (var parameter in _parameters.Where(parameter => !IsLeftOut(parameter, cells)))
        {
            _buffer.ResetWrittenCount();
            _json.Reset();
            Write(parameter, cells, Refuse);
            _json.Flush();
            arguments.Add(new(parameter.Member, _buffer.WrittenSpan.ToArray()));
            bytes += _buffer.WrittenCount + parameter.Member.Length + "\"\":,".Length;
        }

        if (bytes > _maxRequestBytes)
            Refuse(-1, $"needs a request of about {bytes:N0} bytes, but the cluster allows {_maxRequestBytes:N0}.");
        bytes += cells.Sum(static cell => sizeof(char) * (cell.Text?.Length + 8 ?? 8));
        return faulty is null
            ? new(line, number, cells, new(_schema.Key, key, _method, [.. arguments]), bytes)
            {
                InDoubtSince = inDoubtSince,
            }
            : null;

        void Refuse(int position, string message)
        {
            if ((faulty ??= []).Add(position))
                report(position, message);
        }
    }

    private string? FindShapeProblem(Cell[] cells)
    {
        var names = Map.Header.Names;
        if (
            cells.Length <= Array.FindLastIndex(names, static name => name is not "")
            || cells.Skip(names.Length).Any(static cell => !string.IsNullOrWhiteSpace(cell.Text))
        )
            return $"has {cells.Length} cells, but the header has {names.Length}. A cell that contains the separator needs quotes.";
        return
            names.Length > 1
            && cells[Map.Key].Text == names[Map.Key]
            && cells.Select(static cell => cell.Text ?? "").SequenceEqual(names)
            ? "repeats the header."
            : null;
    }

    private Cell Unescape(Cell cell, int position) =>
        Map.Columns[position] is { } column ? _parser.Unescape(cell, column.IsText || position == Map.Key)
        : position == Map.Key ? _parser.Unescape(cell, isText: true)
        : Map.IsIgnored[position] || string.IsNullOrWhiteSpace(cell.Text) ? cell
        : throw new FormatException("is in a column without a name. Name the column, or give --ignore-column ''.");

    private (long Number, long? InDoubtSince) ParseOrigin(Cell cell) =>
        RejectedFile.ParseRow(cell.Text) is var (load, number, inDoubtSince) && (Origin ??= load) == load
            ? (number, inDoubtSince)
            : throw new FormatException(
                "names no row of the load that has written this file. Leave this column as it was, and put other rows into a file of their own."
            );

    /// <summary>True if the method's default applies.</summary>
    private bool IsLeftOut(Column column, Cell[] cells) =>
        column.IsOptional && (!Map.Has(column) || (!column.Type.IsNullable && IsEmpty(column, cells)));

    private bool IsEmpty(Column column, Cell[] cells)
    {
        if (column.Parts is not [])
            return Array.TrueForAll(column.Parts, part => !IsMarked(part, cells) && IsEmpty(part, cells));
        var cell = Map.PositionOf(column) is >= 0 and var position ? cells[position] : default;
        return cell.Text is null
            || cell == Cell.ObjectMark
            || (
                !column.IsText && (column.Type.Name is "char" ? cell.Text is "" : string.IsNullOrWhiteSpace(cell.Text))
            );
    }

    private bool IsMarked(Column leaf, Cell[] cells) =>
        Map.PositionOf(leaf) is >= 0 and var position && cells[position] == Cell.ObjectMark;

    private void Write(Column column, Cell[] cells, Action<int, string> refuse)
    {
        var isEmpty = IsEmpty(column, cells);
        if (isEmpty && column.Type.IsNullable)
        {
            _json.WriteNullValue();
        }
        else if (column.Parts is not [])
        {
            _json.WriteStartObject();
            foreach (var part in column.Parts.Where(part => !IsLeftOut(part, cells)))
            {
                _json.WritePropertyName(part.Member);
                Write(part, cells, refuse);
            }

            _json.WriteEndObject();
        }
        else
        {
            var position = Map.PositionOf(column);
            try
            {
                // A spreadsheet cannot save an empty text in quotes. Where null is not allowed, the cell can mean nothing else.
                _parser.Write(
                    _json,
                    column,
                    isEmpty && !column.IsText ? throw new FormatException("needs a value.") : cells[position].Text ?? ""
                );
            }
            catch (FormatException refused)
            {
                refuse(position, refused.Message);
                _json.WriteNullValue();
            }
        }
    }
}
