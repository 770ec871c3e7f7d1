using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace OrleansPbft.Admin;

/// <summary>
/// Writes to a terminal, but keeps the text from controlling it. Much of what a person reads there comes from silos,
/// replicas and clients, and any of them may lie.
/// </summary>
internal sealed partial class TerminalWriter(TextWriter terminal) : TextWriter(CultureInfo.InvariantCulture)
{
    /// <summary>
    /// True if each call of <see cref="WriteLine(string?)"/> writes a single line, as logging libraries do. Line ends
    /// in the text are then escaped, so that its author cannot add another line.
    /// </summary>
    public bool IsByLine { get; init; }

    /// <summary>
    /// The terminal itself, for the program's own colours and cursor movements. Never write other people's text there.
    /// </summary>
    public TextWriter Unescaped => terminal;

    public override Encoding Encoding => terminal.Encoding;

    /// <summary>
    /// Shows control characters, and invisible characters that change what is read, as <c>\u001b</c>. Line ends and
    /// tabs stay. The meaning of JSON does not change.
    /// </summary>
    public static string Escape(string text) =>
        ControlCharacters()
            .Replace(text, static found =>
                string.Create(CultureInfo.InvariantCulture, $"\\u{(int)found.ValueSpan[0]:x4}")
            );

    /// <summary>
    /// The same for a single line. Line ends are escaped, too, so that the author of the text cannot add a line that
    /// looks like the program's own.
    /// </summary>
    public static string EscapeLine(string text) => Escape(text.ReplaceLineEndings("\\n"));

    public override void Write(char value) => Write(value.ToString());

    public override void Write(char[] buffer, int index, int count) => Write(new string(buffer, index, count));

    public override void Write(string? value) => terminal.Write(Escape(value ?? ""));

    public override void WriteLine() => terminal.WriteLine();

    public override void WriteLine(string? value) =>
        terminal.WriteLine(IsByLine ? EscapeLine(value ?? "") : Escape(value ?? ""));

    public override void Flush() => terminal.Flush();

    // Control characters, format characters, and the separators of lines and paragraphs.
    [GeneratedRegex(@"(?!\r\n)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}-[\n\t]]")]
    private static partial Regex ControlCharacters();
}
