using System.Globalization;
using OrleansPbft.Security;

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

    public RejectedFile(ColumnMap map, string load)
    {
        var names = map.Header.Names;
        (_map, _load, _writer) = (map, load, TableWriter.ToStream(_scratch, map.Header.Separator));
        _positions = [.. Enumerable.Range(0, names.Length).Where(i => names[i] is not (RowColumn or ReasonColumn))];
        foreach (var name in _positions.Select(i => names[i]).Append(RowColumn).Append(ReasonColumn))
            _writer.Write(name);
        _writer.EndRow();
    }

    /// <summary>Reads a cell of <see cref="RowColumn"/>; null if <see cref="Add"/> has not written it.</summary>
    public static (string Load, long Number, long? InDoubtSince)? ParseRow(string? cell)
    {
        return cell?.Split('/') switch
        {
            [var load, var row] when Parse(row) is { } number => (load, number, null),
            [var load, var row, var sent] when Parse(row) is { } number && Parse(sent) is { } at => (load, number, at),
            _ => null,
        };

        static long? Parse(string digits) =>
            long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var value) && value > 0
                ? value
                : null;
    }

    public void Add(TableRow row, RowResult result)
    {
        foreach (var position in _positions)
        {
            var cell = row.Cells.ElementAtOrDefault(position);
            if (_map.Columns[position] is { Type.IsNumber: true } && cell.Text?.Any(char.IsAsciiDigit) == true)
                _writer.WriteCheckedNumber(cell.Text);
            else
                _writer.Write(cell);
        }

        var doubt = result.End == RowEnd.InDoubt ? $"/{result.Progress.SentAt}" : "";
        _writer.Write(string.Create(CultureInfo.InvariantCulture, $"{_load}/{row.Number:D10}{doubt}")); // so that it sorts as text
        _writer.Write(result.Reason);
        _writer.EndRow();
    }

    /// <summary>Saves the rows beside the progress file, and returns the path. No earlier file is replaced, because it may have corrections.</summary>
    public string Save(string progressPath)
    {
        _writer.Dispose();
        var name = Path.ChangeExtension(progressPath, null);
        var stem = name.EndsWith(".csv", StringComparison.OrdinalIgnoreCase) ? name[..^".csv".Length] : name;
        var path = Enumerable
            .InfiniteSequence(1, 1)
            .Select(number => $"{stem}{Suffix}{(number == 1 ? "" : $"-{number}")}.csv")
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
