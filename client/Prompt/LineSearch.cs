namespace OrleansPbft.ClientConsole.Prompt;

/// <summary>Searches earlier lines, from the newest back, while the user types the pattern.</summary>
internal sealed class LineSearch(LineHistory history)
{
    private int _index = history.Count; // the index of the found line; history.Count if there is none

    public string Pattern { get; private set; } = "";

    /// <summary>The found line; null if there is none yet.</summary>
    public string? Found => _index < history.Count ? history[_index] : null;

    /// <summary>True if the last search found no line, or no older one.</summary>
    public bool Fails { get; private set; }

    /// <summary>Adds a letter to the pattern, and searches from the found line on.</summary>
    public void Type(char letter)
    {
        Pattern += letter;
        Seek(Math.Min(_index, history.Count - 1));
    }

    /// <summary>Removes a letter from the pattern, and searches from the newest line again.</summary>
    public void Erase()
    {
        if (Pattern.Length > 0)
            Pattern = Pattern[..^1];
        Fails = false;
        _index = history.Count;
        if (Pattern.Length > 0)
            Seek(history.Count - 1);
    }

    public void Older()
    {
        if (Pattern.Length > 0)
            Seek(_index - 1);
    }

    private void Seek(int from)
    {
        for (var i = from; i >= 0; i--)
        {
            if (!history[i].Contains(Pattern, StringComparison.OrdinalIgnoreCase))
                continue;
            _index = i;
            Fails = false;
            return;
        }

        Fails = true;
    }
}
