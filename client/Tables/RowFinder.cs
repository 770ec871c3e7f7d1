namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Decides for each line of a file whether it is a row, is skipped or is refused. It judges a line by its shape.</summary>
internal sealed class RowFinder(TableFile file, ColumnMap map, TableFormat format)
{
    private readonly OrderedDictionary<string, LineRanges> _skipped = [];
    private readonly string[] _names = map.Header.Names;
    private readonly int _named = Array.FindLastIndex(map.Header.Names, static name => name is not "") + 1;

    /// <summary>The lines that the last reading has skipped, such as "1-3, 9", for each reason.</summary>
    public IEnumerable<(string Reason, string Lines)> Skipped =>
        _skipped.Select(static one => (one.Key, $"{one.Value}"));

    /// <summary>The highest number of a row. A line that an option skips keeps its number.</summary>
    public long LastNumber { get; private set; }

    /// <param name="refuse">Takes a line, and the rest of a sentence.</param>
    public IEnumerable<(long Line, long Number, Cell[] Cells)> Read(Action<long, string> refuse)
    {
        _skipped.Clear();
        var (number, width, isRagged, odd, unseen) = (
            0L,
            0,
            false,
            default(TableLine?),
            format.SkippedLines.ToHashSet()
        );
        var hasOtherHeader = false; // its rows may have fewer cells
        foreach (var line in file.ReadLines(map.Header))
        {
            var (isTitle, isEmpty) = (
                line.Number < map.Header.Line,
                Array.TrueForAll(line.Cells, static cell => cell.IsBlank)
            );
            hasOtherHeader |= isTitle && IsHeader(line.Cells);
            number += isTitle || isEmpty ? 0 : 1;
            if (unseen.Remove(line.Number) || isEmpty || (line.IsHidden && format.LoadsHiddenRows == false))
                Skip(
                    line.Number,
                    isEmpty ? "empty"
                        : format.SkippedLines.Contains(line.Number) ? "--skip-line"
                        : "hidden"
                );
            else if (FindProblem(line, isTitle, hasOtherHeader) is { } problem)
                refuse(line.Number, problem);
            else if (isTitle)
                Skip(line.Number, "title");
            else
            {
                // An unquoted separator shifts cells. Only an empty surplus that each row has is the file's style.
                (isRagged, width) = (isRagged || (width > 0 && width != line.Cells.Length), line.Cells.Length);
                odd ??= width == _names.Length ? null : line;
                yield return (line.Number, number, line.Cells);
            }
        }

        if (isRagged && !format.KeepsSuspect)
            refuse(odd!.Value.Number, $"{Miscount(odd.Value.Cells)} If no cell has shifted, give --keep-suspect.");
        foreach (var line in unseen)
            refuse(line, "begins no row, so --skip-line cannot skip it.");
        LastNumber = number;
    }

    private string? FindProblem(TableLine line, bool isTitle, bool hasOtherHeader)
    {
        var cells = line.Cells;
        var skip = isTitle || IsHeader(cells) ? $"--skip-line {line.Number}" : null;
        if (isTitle)
            return cells.Count(static cell => !cell.IsBlank) > 1 && (cells.Length >= _named || hasOtherHeader)
                ? $"looks like a {(IsHeader(cells) ? "second header" : "row")}, but the header is in line {map.Header.Line}. Put one header above all rows. If this is a title, give {skip}."
                : null;
        return skip is not null ? $"repeats the header. If the rows below it have the same columns, give {skip}."
            : line.IsHidden && format.LoadsHiddenRows is null
                ? "is hidden, perhaps by a filter. Give --hidden-rows load or --hidden-rows skip."
            : cells.Length < _named
            || !Array.TrueForAll(cells[Math.Min(cells.Length, _names.Length)..], static cell => cell.IsBlank)
                ? Miscount(cells)
            : null;
    }

    private string Miscount(Cell[] cells) =>
        $"has {cells.Length} cells, but the header has {_names.Length}. A cell that contains the separator needs quotes.";

    /// <summary>True if a line names the key's column and another, in any order. Joined files also have a byte order mark there.</summary>
    private bool IsHeader(Cell[] cells)
    {
        foreach (var cell in cells)
        {
            if (cell.Text.AsSpan().Trim("\uFEFF' ").Equals(_names[map.Key], StringComparison.OrdinalIgnoreCase))
                return cells
                        .Where(static one => !one.IsBlank)
                        .Select(static one => Column.Normalize(one.Text!))
                        .Intersect(_names.Select(Column.Normalize))
                        .Count() >= Math.Min(2, _named);
        }

        return false;
    }

    private void Skip(long line, string reason) =>
        (_skipped.TryGetValue(reason, out var lines) ? lines : _skipped[reason] = new()).Add(line);

    private sealed class LineRanges
    {
        private readonly StringBuilder _earlier = new();
        private (long First, long Last) _range;

        private string Last => _range.First == _range.Last ? $"{_range.Last}" : $"{_range.First}-{_range.Last}";

        public void Add(long line)
        {
            var continues = _range.Last > 0 && line == _range.Last + 1;
            if (_range.Last > 0 && !continues)
                _earlier.Append(CultureInfo.InvariantCulture, $"{Last}, ");
            _range = (continues ? _range.First : line, line);
        }

        public override string ToString() => _earlier + Last;
    }
}
