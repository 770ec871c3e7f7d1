using System.Globalization;

namespace OrleansPbft.Simulator.Commands;

/// <summary>A table as plain text, with its columns aligned to the right.</summary>
internal sealed class TextTable(string[] headings)
{
    private readonly List<string[]> _rows = [headings];

    public void AddRow(object[] cells) =>
        _rows.Add([.. cells.Select(static cell => Convert.ToString(cell, CultureInfo.InvariantCulture)!)]);

    public override string ToString()
    {
        int[] widths = [.. _rows[0].Select((_, column) => _rows.Max(row => row[column].Length))];
        var lines = _rows.Select(row => string.Join("  ", row.Select((cell, column) => cell.PadLeft(widths[column]))));
        return string.Join('\n', lines);
    }
}
