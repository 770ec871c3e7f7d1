namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Collects the rows that a run has not loaded, with their reasons, in a table that can be corrected and loaded.</summary>
/// <remarks>
/// Each row names its record in the <see cref="LoadProgress"/>. So it runs at most once, however often any of the
/// load's files is loaded.
/// </remarks>
internal sealed class RejectedFile : IDisposable
{
    public const string RowColumn = "$row";
    public const string ReasonColumn = "$reason";

    private const string Suffix = ".rejected";

    private readonly FileStream _scratch = ScratchFile.Create();
    private readonly TableWriter _writer;
    private readonly ColumnMap _map;
    private readonly int[] _positions;
    private readonly string _load;

    public RejectedFile(ColumnMap map, string load, string? sheet)
    {
        var names = map.Header.Names;
        (_map, _load, _writer) = (map, load, TableWriter.ToStream(_scratch, map.Header.Separator, sheet));
        _positions = [.. Enumerable.Range(0, names.Length).Where(i => names[i] is not (RowColumn or ReasonColumn))];
        foreach (var name in _positions.Select(i => names[i]).Append(RowColumn).Append(ReasonColumn))
            _writer.Write(name);
        _writer.EndRow();
    }

    public void Add(TableRow row, RowResult result)
    {
        RowOrigin origin = new(
            _load,
            row.Number,
            Place: 0,
            result.End == RowEnd.InDoubt ? result.Progress.SentAt : null,
            RowOrigin.DigestOf(row.Call.Key)
        );
        foreach (var (cells, place) in row.Rows.Zip(row.Places))
        {
            foreach (var position in _positions)
                _writer.WriteProtected(cells.ElementAtOrDefault(position));
            _writer.Write($"{origin with { Place = place }}");
            _writer.Write(result.Reason);
            _writer.EndRow();
        }
    }

    /// <summary>Saves the rows beside the progress file, and returns the path. No earlier file is replaced, because it may have corrections.</summary>
    public string Save(string progressPath)
    {
        _writer.Complete();
        _writer.Dispose();
        var name = Path.ChangeExtension(progressPath, null);
        var extension = _map.Header.Separator == TableWriter.Workbook ? ".xlsx" : ".csv";
        var stem = name.EndsWith(extension, StringComparison.OrdinalIgnoreCase) ? name[..^extension.Length] : name;
        var path = Enumerable
            .InfiniteSequence(1, 1)
            .Select(number => $"{stem}{Suffix}{(number == 1 ? "" : $"-{number}")}{extension}")
            .First(static candidate => !Path.Exists(candidate));
        _scratch.Position = 0;
        FileSync.Replace(path, _scratch.CopyTo);
        return path;
    }

    public void Dispose()
    {
        _writer.Dispose();
        _scratch.Dispose();
    }
}
