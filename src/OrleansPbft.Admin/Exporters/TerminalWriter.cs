using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace OrleansPbft.Admin;

/// <summary>
/// Writes to a terminal, and escapes control characters. Much of the text comes from untrusted silos, replicas and
/// clients, which could otherwise inject terminal escape sequences.
/// </summary>
internal sealed partial class TerminalWriter(TextWriter terminal) : TextWriter(CultureInfo.InvariantCulture)
{
    /// <summary>
    /// True if each call of <see cref="WriteLine(string?)"/> writes a single line, as logging libraries do. Line ends
    /// in the text are then escaped, so that its author cannot add another line.
    /// </summary>
    public bool IsByLine { get; init; }

    /// <summary>
    /// The underlying writer, for the program's own colours and cursor movements. Never write untrusted text to it.
    /// </summary>
    public TextWriter Unescaped => terminal;

    public override Encoding Encoding => terminal.Encoding;

    /// <summary>
    /// Replaces control characters and invisible formatting characters with escapes such as <c>\u001b</c>. Line ends
    /// and tabs are kept. JSON text keeps its meaning.
    /// </summary>
    public static string Escape(string text) =>
        ControlCharacters()
            .Replace(text, static found =>
                string.Create(CultureInfo.InvariantCulture, $"\\u{(int)found.ValueSpan[0]:x4}")
            );

    /// <summary>
    /// Works like <see cref="Escape"/>, but also escapes line ends, so that untrusted text cannot add a line that looks
    /// like the program's own output.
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
