namespace OrleansPbft.Client;

/// <summary>Writes a value into a command that we suggest, so that the shell and the console's prompt read just that value.</summary>
internal static class ShellWord
{
    private static readonly SearchValues<char> InterpretedOnWindows = SearchValues.Create("\"$`%!“”„");

    /// <summary>Quotes a path, or gives a placeholder if no quotes can protect it.</summary>
    public static string OfPath(string path) => TryQuote(path, OperatingSystem.IsWindows()) ?? "PATH";

    /// <summary>Says how to get the next page of a list, whose cursor may be a key that a stranger has chosen.</summary>
    public static string OfCursor(string cursor) =>
        TryQuote(cursor, OperatingSystem.IsWindows()) is { } word
            ? $"--after{(cursor.StartsWith('-') ? '=' : ' ')}{word}"
            : "the value for --after has special characters, so take it from the output of --json";

    /// <param name="forWindows">True for both PowerShell and cmd, and false for a POSIX shell.</param>
    /// <returns>Null if the word cannot be shown as it is, or if the shell would interpret it in any quotes.</returns>
    public static string? TryQuote(string word, bool forWindows)
    {
        if (
            word.Length > 0
            && word.All(c =>
                char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.' or '/' or ':' || (forWindows && c == '\\')
            )
        )
            return word;
        if (TerminalText.EscapeLine(word) != word || word.Contains('\t', StringComparison.Ordinal))
            return null;
        if (!forWindows)
            return $"'{word.Replace("'", "'\"'\"'", StringComparison.Ordinal)}'";
        var isInterpreted =
            word.AsSpan().ContainsAny(InterpretedOnWindows)
            || word.EndsWith('\\')
            || word.Contains(@"\\", StringComparison.Ordinal);
        return isInterpreted ? null : $"\"{word}\"";
    }
}
