namespace OrleansPbft.ClientConsole.Prompt;

/// <summary>Splits a line of the prompt into words, as a shell does.</summary>
internal static class LineWords
{
    /// <summary>
    /// Splits a line at white space. "..." and '...' keep white space, and an empty pair is an empty word. Within "..."
    /// a backslash escapes a quote or a backslash. Elsewhere it is an ordinary character.
    /// </summary>
    /// <param name="problem">The error message if a quote is not closed, in which case the line must not run.</param>
    public static bool TrySplit(string line, out IReadOnlyList<string> words, [NotNullWhen(false)] out string? problem)
    {
        var found = Tokenize(line, out var quote);
        words = quote == '\0' ? [.. found.Select(static word => word.Text)] : [];
        problem = quote == '\0' ? null : $"A quote ({quote}) is not closed. Nothing was sent.";
        return problem is null;
    }

    /// <summary>Splits the text before the cursor while a line is typed.</summary>
    /// <param name="typed">The beginning of the word at the cursor; empty if there is none.</param>
    /// <param name="start">Where in the line that word begins.</param>
    /// <returns>The complete words before the word at the cursor.</returns>
    public static IReadOnlyList<string> Before(string line, out string typed, out int start)
    {
        var found = Tokenize(line, out var quote);
        var isInWord =
            found.Count > 0 && (quote != '\0' || !char.IsWhiteSpace(line[^1]) || found[^1].End == line.Length);
        (typed, start) = isInWord ? (found[^1].Text, found[^1].Start) : ("", line.Length);
        return [.. found.Take(found.Count - (isInWord ? 1 : 0)).Select(static word => word.Text)];
    }

    /// <summary>Quotes a word if necessary, so that it stays one word.</summary>
    public static string Quoted(string word) =>
        word.Length > 0 && !word.Any(static c => char.IsWhiteSpace(c) || c is '"' or '\'')
            ? word
            : $"\"{word.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal)}\"";

    private static List<(string Text, int Start, int End)> Tokenize(string line, out char quote)
    {
        var found = new List<(string Text, int Start, int End)>();
        var word = new StringBuilder();
        var start = -1; // the start of the word; -1 between words
        quote = '\0';
        for (var i = 0; i < line.Length; i++)
        {
            var c = line[i];
            if (quote == '\0' && char.IsWhiteSpace(c))
            {
                if (start >= 0)
                    found.Add((word.ToString(), start, i));
                word.Clear();
                start = -1;
                continue;
            }

            if (start < 0)
                start = i;
            if (quote == '\0' && c is '"' or '\'')
                quote = c;
            else if (quote != '\0' && c == quote)
                quote = '\0';
            else if (quote == '"' && c == '\\' && i + 1 < line.Length && line[i + 1] is '"' or '\\')
                word.Append(line[++i]);
            else
                word.Append(c);
        }

        if (start >= 0)
            found.Add((word.ToString(), start, line.Length));
        return found;
    }
}
