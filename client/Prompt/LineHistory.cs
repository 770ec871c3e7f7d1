namespace OrleansPbft.ClientConsole.Prompt;

/// <summary>The newest lines that were typed, oldest first. A line that is repeated at once counts only once.</summary>
internal sealed class LineHistory
{
    public const int MaxLines = 500;

    private readonly List<string> _lines = [];

    public int Count => _lines.Count;

    public string this[int index] => _lines[index];

    /// <summary>Adds a line, unless it is empty or repeats the last one.</summary>
    public bool Add(string line)
    {
        if (string.IsNullOrWhiteSpace(line) || (_lines.Count > 0 && _lines[^1] == line))
            return false;
        if (_lines.Count == MaxLines)
            _lines.RemoveAt(0);
        _lines.Add(line);
        return true;
    }
}
