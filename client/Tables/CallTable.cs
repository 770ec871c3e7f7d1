using System.Numerics;
using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>A row of a table, or a batch of rows, with the call that it stands for.</summary>
/// <param name="Number">Its number in the <see cref="LoadProgress"/>, from 1. A rejected row keeps its number.</param>
/// <param name="RequestBytes">About how large the request for its first row is.</param>
internal sealed record TableRow(long Line, long Number, Cell[][] Rows, GrainCall Call, int RequestBytes)
{
    /// <summary>The <see cref="RowProgress.SentAt"/> of the attempt that a file of rejected rows lists as in doubt.</summary>
    public long? InDoubtSince { get; init; }

    /// <summary>The <see cref="RowOrigin.Place"/> of each of the <see cref="Rows"/>.</summary>
    public int[] Places { get; init; } = [0];

    /// <inheritdoc cref="RowProgress.Members"/>
    public uint Members => Places.Aggregate(0u, static (sum, place) => BitOperations.Crc32C(sum, (uint)place)) >> 12;

    /// <summary>About how much memory it takes.</summary>
    public long Bytes =>
        RequestBytes
        + Rows.Sum(static cells => cells.Sum(static cell => 2L * sizeof(char) * (cell.Text?.Length + 8 ?? 8)));
}

/// <summary>Reads the rows of a file as calls of one method.</summary>
internal sealed class CallTable : IDisposable
{
    private const int MaxProblemsOfColumn = 3;
    private const int EnvelopeBytes = 1024; // of a request, with its signature and the call's id and names
    private const int ProgressEveryRows = 10_000;

    private readonly RowFinder _finder;
    private readonly RowBatches? _batches;
    private readonly SchemaLine _schema;
    private readonly string _method;
    private readonly Column[] _parameters;
    private readonly Survey _survey;
    private readonly CellCleaner _cleaner;
    private readonly CellParser?[] _parsers;
    private readonly int _maxRequestBytes;
    private readonly ArrayBufferWriter<byte> _buffer = new();
    private readonly Utf8JsonWriter _json;

    /// <param name="schema">The answer to <see cref="GrainCall.GetSchema"/> for the method.</param>
    /// <exception cref="TableException">The header does not fit the method.</exception>
    public CallTable(TableFile file, SchemaLine schema, TableFormat format, int maxRequestBytes)
    {
        var method = schema.All(SchemaKind.Call).Single();
        (_schema, _method, _maxRequestBytes) = (schema, method.Key, maxRequestBytes);
        _parameters = format.Batch is null
            ? Column.Of(schema, [.. method.Children.Select(static line => (line.Name, line))])
            : Column.OfBatch(schema, method);
        Map = new(file, _parameters, format);
        if (Map.Origin >= 0 && (format.SkippedLines is not [] || format.Escapes is Escapes.Backslashes or Escapes.None))
            throw new UsageException(
                "The console has written this file of rejected rows. Leave out --skip-line and --escapes."
            );
        // Rejected rows may lack the cell that has settled their column, and a correction may prove another form.
        (_finder, _cleaner, _survey) = (new(file, Map, format), new(format, Map), new(trustsCells: Map.Origin < 0));
        _parsers = Array.ConvertAll(Map.Columns, column =>
            column is null ? null : new CellParser(column, format, _survey)
        );
        _batches = format.Batch is { } rows ? new(_parameters[^1].Member, rows, areRejected: Map.Origin >= 0) : null;
        _json = new(_buffer, new() { Encoder = ConsoleJson.OneLine.Encoder });
    }

    public ColumnMap Map { get; }

    /// <summary>How many rows <see cref="Check"/> has found.</summary>
    public long Count { get; private set; }

    /// <inheritdoc cref="RowFinder.LastNumber"/>
    public long LastNumber => _finder.LastNumber;

    /// <summary>How <see cref="Check"/> has read the file.</summary>
    public TableReading Reading =>
        new(
            [
                .. _parsers
                    .Index()
                    .SelectMany(one =>
                        (one.Item?.Form.Answers ?? []).Select(answer => new SettledForm(
                            Map.Header.Names[one.Index],
                            answer.Form,
                            answer.Line
                        ))
                    ),
            ],
            [.. _finder.Skipped.Select(static one => new SkippedLines(one.Reason, one.Lines))]
        );

    /// <summary>The load whose rejected rows these are; null for a new table. <see cref="Check"/> finds it.</summary>
    public string? Origin { get; private set; }

    /// <summary>Reads every row, settles the form of each column, and sends nothing.</summary>
    /// <exception cref="TableException">Some lines are no rows, or some cells do not fit their columns.</exception>
    public void Check(ConsoleIo io, CancellationToken cancellationToken)
    {
        var problems = FindProblems(io, cancellationToken);
        _survey.IsComplete = true;
        if (_survey.HasDoubt)
            problems = FindProblems(io, cancellationToken);
        io.ShowProgress("");
        if (problems is not [])
            throw new TableException(problems);
        _cleaner.RefusesSuspect = false;
        if (_batches is not null && Origin is not null)
            Count = ReadRows(_maxRequestBytes).Sum(static batch => (long)batch.Rows.Length); // refuses a batch that a correction has split
    }

    /// <summary>Reads the rows, after <see cref="Check"/> has accepted them.</summary>
    public IEnumerable<TableRow> ReadRows(int batchBytes)
    {
        var rows = _finder
            .Read(static (_, problem) => throw new TableException([problem]))
            .Select(row =>
                ToRow(row.Line, row.Number, row.Cells, static (_, problem) => throw new TableException([problem]))!
            );
        return _batches?.Join(rows, Origin is null ? batchBytes : _maxRequestBytes) ?? rows;
    }

    public void Dispose() => _json.Dispose();

    private List<string> FindProblems(ConsoleIo io, CancellationToken cancellationToken)
    {
        List<string> problems = [];
        var (counts, previous) = (new long[Map.Columns.Length + 1], (0L, 0));
        Count = 0;
        foreach (var (line, number, cells) in _finder.Read((line, problem) => Report(line, [], -1, problem)))
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (++Count % ProgressEveryRows == 0)
                io.ShowProgress($"checking: {Count:N0} rows");
            var row = ToRow(line, number, cells, (position, problem) => Report(line, cells, position, problem));
            // The order shows, without a list of all rows, that no row is there twice.
            if (Map.Origin < 0 || row is null)
                continue;
            if ((row.Number, row.Places[0]).CompareTo(previous) <= 0)
                Report(line, cells, Map.Origin, "is out of order, or there twice. Sort the rows by this column.");
            previous = (row.Number, row.Places[0]);
        }

        if (counts.Sum() is > 0 and var all)
            problems.Add(
                $"{(all > problems.Count ? $"Further problems: {all - problems.Count:N0}. " : "")}No row was sent. Correct the file, and load it again."
            );
        return problems;

        void Report(long line, Cell[] cells, int position, string problem)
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

    /// <param name="report">Takes the position of a faulty cell, or -1 for the whole row, and the rest of a sentence.</param>
    /// <returns>Null if the row is faulty.</returns>
    private TableRow? ToRow(long line, long number, Cell[] cells, Action<int, string> report)
    {
        _survey.Line = line;
        var (key, origin, faulty) = ("", default(RowOrigin), default(HashSet<int>));
        for (var position = 0; position < Math.Min(cells.Length, Map.Columns.Length); position++)
        {
            try
            {
                cells[position] = Clean(cells[position], position);
                if (position == Map.Key)
                    key = CellParser.ParseKey(cells[position], _schema.Type!);
                else if (position == Map.Origin)
                    origin = ParseOrigin(cells[position]);
            }
            catch (FormatException refused)
            {
                Refuse(position, refused.Message);
            }
        }

        if (faulty is null && origin?.HasKey(key) == false)
            Refuse(
                Map.Key,
                $"is not the key that was rejected. If you have changed it on purpose, delete the end of its {RejectedFile.RowColumn}, from the #."
            );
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
        return faulty is null
            ? new(line, origin?.Number ?? number, [cells], new(_schema.Key, key, _method, [.. arguments]), bytes)
            {
                InDoubtSince = origin?.InDoubtSince,
                Places = [origin?.Place ?? 0],
            }
            : null;

        void Refuse(int position, string message)
        {
            if ((faulty ??= []).Add(position))
                report(position, message);
        }
    }

    private Cell Clean(Cell cell, int position) =>
        Map.Columns[position] is not null || position == Map.Key ? _cleaner.Clean(cell, position)
        : Map.IsIgnored[position] || cell.IsBlank ? _cleaner.CleanIgnored(cell)
        : throw new FormatException("is in a column without a name. Name the column, or give --ignore-column ''.");

    private RowOrigin ParseOrigin(Cell cell) =>
        RowOrigin.Parse(cell.Text) is { } origin && (Origin ??= origin.Load) == origin.Load
            ? origin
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
                if (isEmpty && !column.IsText)
                    throw new FormatException("needs a value.");
                // JSON takes many times its size when it is parsed. Hex, which shrinks most, takes two thirds.
                if (cells[position].Text?.Length > 2 * _maxRequestBytes)
                    throw new FormatException(
                        $"is too long for a request, which has at most {_maxRequestBytes:N0} bytes."
                    );
                _parsers[position]!.Write(_json, cells[position]);
            }
            catch (FormatException refused)
            {
                refuse(position, refused.Message);
                _json.WriteNullValue();
            }
        }
    }
}
