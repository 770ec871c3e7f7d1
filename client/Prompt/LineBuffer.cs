namespace OrleansPbft.ClientConsole.Prompt;

/// <summary>
/// One line while it is typed. Keys edit it, or replace it from the command history. This class does not use the
/// terminal itself.
/// </summary>
/// <remarks>
/// The prompt needs Tab, Ctrl-R, Ctrl-C and Ctrl-D, and must escape what it shows. PrettyPrompt 6.0.5 has neither
/// Ctrl-R nor Ctrl-D, RadLine 0.6.0 is a preview, and ReadLine 2.0.1 neither searches nor escapes.
/// </remarks>
/// <param name="complete">Finds completions for the last word of a text.</param>
internal sealed class LineBuffer(LineHistory history, Func<string, Completions> complete)
{
    private readonly StringBuilder _text = new();
    private string _draft = "";
    private int _historyIndex = history.Count; // equals history.Count while a new line is edited

    public string Text => _text.ToString();

    /// <summary>Where the next character goes.</summary>
    public int Cursor { get; private set; }

    /// <summary>The completions to show after Tab, if there are several. Empty after any other key.</summary>
    public IReadOnlyList<string> Candidates { get; private set; } = [];

    /// <summary>The current search in the command history; null if there is none.</summary>
    public LineSearch? Search { get; private set; }

    public LineState Press(ConsoleKeyInfo key)
    {
        Candidates = [];
        if (Search is { } search && PressInSearch(search, key) is { } state)
            return state;
        if ((key.Modifiers & ConsoleModifiers.Control) != 0)
            return PressWithControl(key.Key);
        switch (key.Key)
        {
            case ConsoleKey.Enter:
                return LineState.Complete;
            case ConsoleKey.Backspace when Cursor > 0:
                _text.Remove(--Cursor, 1);
                break;
            case ConsoleKey.Delete when Cursor < _text.Length:
                _text.Remove(Cursor, 1);
                break;
            case ConsoleKey.LeftArrow:
                Cursor = Math.Max(0, Cursor - 1);
                break;
            case ConsoleKey.RightArrow:
                Cursor = Math.Min(_text.Length, Cursor + 1);
                break;
            case ConsoleKey.Home:
                Cursor = 0;
                break;
            case ConsoleKey.End:
                Cursor = _text.Length;
                break;
            case ConsoleKey.UpArrow:
                Recall(_historyIndex - 1);
                break;
            case ConsoleKey.DownArrow:
                Recall(_historyIndex + 1);
                break;
            case ConsoleKey.Tab:
                Complete();
                break;
            case ConsoleKey.Escape:
                Replace("");
                break;
            default:
                if (!char.IsControl(key.KeyChar))
                    _text.Insert(Cursor++, key.KeyChar);
                break;
        }

        return LineState.Editing;
    }

    private LineState PressWithControl(ConsoleKey key)
    {
        switch (key)
        {
            case ConsoleKey.C:
                return LineState.Abandoned;
            case ConsoleKey.D when _text.Length == 0:
                return LineState.End;
            case ConsoleKey.D when Cursor < _text.Length:
                _text.Remove(Cursor, 1);
                break;
            case ConsoleKey.A:
                Cursor = 0;
                break;
            case ConsoleKey.E:
                Cursor = _text.Length;
                break;
            case ConsoleKey.U:
                _text.Remove(0, Cursor);
                Cursor = 0;
                break;
            case ConsoleKey.K:
                _text.Remove(Cursor, _text.Length - Cursor);
                break;
            case ConsoleKey.W:
                RemoveWord();
                break;
            case ConsoleKey.P:
                Recall(_historyIndex - 1);
                break;
            case ConsoleKey.N:
                Recall(_historyIndex + 1);
                break;
            case ConsoleKey.R:
                Search = new(history);
                break;
            case ConsoleKey.L:
                return LineState.ClearScreen;
            case ConsoleKey.J or ConsoleKey.M:
                return LineState.Complete;
            case ConsoleKey.I:
                Complete();
                break;
            case ConsoleKey.H when Cursor > 0:
                _text.Remove(--Cursor, 1);
                break;
        }

        return LineState.Editing;
    }

    /// <summary>
    /// Handles a key during a search. Returns null if the key ends the search and must still be applied to the found
    /// line.
    /// </summary>
    private LineState? PressInSearch(LineSearch search, ConsoleKeyInfo key)
    {
        var hasControl = (key.Modifiers & ConsoleModifiers.Control) != 0;
        if (hasControl && key.Key == ConsoleKey.R)
        {
            search.Older();
        }
        else if (key.Key == ConsoleKey.Backspace || (hasControl && key.Key == ConsoleKey.H))
        {
            search.Erase();
        }
        else if (!hasControl && !char.IsControl(key.KeyChar))
        {
            search.Type(key.KeyChar);
        }
        else
        {
            Search = null;
            var isCancelled = key.Key == ConsoleKey.Escape || (hasControl && key.Key is ConsoleKey.C or ConsoleKey.G);
            if (!isCancelled && search.Found is { } found)
                Replace(found);
            return isCancelled ? LineState.Editing : null;
        }

        return LineState.Editing;
    }

    private void RemoveWord()
    {
        var start = Cursor;
        while (start > 0 && _text[start - 1] == ' ')
            start--;
        while (start > 0 && _text[start - 1] != ' ')
            start--;
        _text.Remove(start, Cursor - start);
        Cursor = start;
    }

    private void Recall(int index)
    {
        if (index < 0 || index > history.Count)
            return;
        if (_historyIndex == history.Count)
            _draft = Text;
        _historyIndex = index;
        Replace(index == history.Count ? _draft : history[index]);
    }

    /// <summary>
    /// Completes the word before the cursor as far as all completions agree. If that adds nothing, offers them as
    /// candidates.
    /// </summary>
    private void Complete()
    {
        var before = Text[..Cursor];
        var completions = complete(before);
        if (completions.Words.Count == 0)
            return;
        var typed = before[completions.Start..];
        if (completions.Words is [var only])
        {
            // After one of these characters the user types more of the same word.
            Insert(completions.Start, LineWords.Quoted(only) + (only[^1] is ':' or '=' or '/' ? "" : " "));
            return;
        }

        var common = completions.CommonBeginning;
        if (common.Length > typed.Length && LineWords.Quoted(common) == common)
            Insert(completions.Start, common);
        else
            Candidates = completions.Words;
    }

    private void Insert(int start, string word)
    {
        _text.Remove(start, Cursor - start).Insert(start, word);
        Cursor = start + word.Length;
    }

    private void Replace(string text)
    {
        _text.Clear().Append(text);
        Cursor = _text.Length;
    }
}

/// <summary>The state of the line after a key.</summary>
internal enum LineState
{
    /// <summary>The line is being edited.</summary>
    Editing,

    /// <summary>The line is being edited, and the screen is to be cleared first.</summary>
    ClearScreen,

    /// <summary>The line is complete.</summary>
    Complete,

    /// <summary>The user discarded the line with Ctrl-C.</summary>
    Abandoned,

    /// <summary>There will be no more lines.</summary>
    End,
}
