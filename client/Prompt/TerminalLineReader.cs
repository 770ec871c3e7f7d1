namespace OrleansPbft.ClientConsole.Prompt;

/// <summary>
/// Reads a line from the terminal, and shows it while it is typed. The line is escaped, because tab completion can
/// insert untrusted text, such as store keys that other clients wrote.
/// </summary>
internal sealed class TerminalLineReader(
    TerminalWriter output,
    string prompt,
    HistoryFile file,
    Func<string, Completions> complete
)
{
    /// <summary>The most completions that are shown. The rest are only counted.</summary>
    private const int MaxCandidates = 60;

    private const string ClearToEnd = "\e[K";
    private const string ClearScreen = "\e[H\e[2J";

    private readonly LineHistory _history = file.Load();

    /// <summary>Reads one line; null at the end of the input.</summary>
    public string? ReadLine()
    {
        var line = new LineBuffer(_history, complete);
        var controlC = Console.TreatControlCAsInput;
        Console.TreatControlCAsInput = true; // so that Ctrl-C gives up the line, and does not end the console
        try
        {
            while (true)
            {
                Show(line);
                switch (line.Press(Console.ReadKey(intercept: true)))
                {
                    case LineState.Complete:
                        Show(line);
                        output.WriteLine();
                        if (_history.Add(line.Text.TrimEnd()))
                            file.Append(line.Text.TrimEnd());
                        return line.Text;
                    case LineState.ClearScreen:
                        output.Unescaped.Write(ClearScreen);
                        break;
                    case LineState.Abandoned:
                        output.WriteLine("^C");
                        return "";
                    case LineState.End:
                        output.WriteLine();
                        return null;
                }
            }
        }
        finally
        {
            Console.TreatControlCAsInput = controlC;
        }
    }

    private void Show(LineBuffer line)
    {
        if (line.Candidates.Count > 0)
            ShowCandidates(line.Candidates);
        if (line.Search is { } search)
        {
            Show($"{(search.Fails ? "no line with" : "line with")} '{search.Pattern}': ", search.Found ?? "", 0);
            return;
        }

        Show(prompt, line.Text, line.Cursor);
    }

    private void Show(string prompt, string text, int cursor)
    {
        // Escaped text can be longer than the typed text. A long line scrolls sideways, so that it always takes one
        // row.
        prompt = TerminalText.EscapeLine(prompt);
        var (shown, at) = (TerminalText.EscapeLine(text), TerminalText.EscapeLine(text[..cursor]).Length);
        var width = Math.Max(10, Console.WindowWidth - prompt.Length - 1);
        var start = Math.Max(0, at - width);
        output.Unescaped.Write(
            $"\r{prompt}{shown[start..Math.Min(shown.Length, start + width)]}{ClearToEnd}\r\e[{prompt.Length + at - start}C"
        );
    }

    /// <summary>Shows completions in columns below the line. The caller then shows the line again.</summary>
    private void ShowCandidates(IReadOnlyList<string> candidates)
    {
        var shown = candidates.Take(MaxCandidates).Select(TerminalText.EscapeLine).ToArray();
        var width = shown.Max(static word => word.Length) + 2;
        var inRow = Math.Max(1, (Console.WindowWidth - 1) / width);
        output.WriteLine();
        foreach (var row in shown.Chunk(inRow))
            output.WriteLine(string.Concat(row.Select(word => word.PadRight(width))).TrimEnd());
        if (candidates.Count > shown.Length)
            output.WriteLine($"... and {candidates.Count - shown.Length} more");
    }
}
