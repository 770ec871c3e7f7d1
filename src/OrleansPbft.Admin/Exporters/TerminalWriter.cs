namespace OrleansPbft.Admin;

/// <summary>
/// Writes to a terminal, and escapes control characters. Much of the text comes from untrusted silos, replicas and
/// clients, which could otherwise inject terminal escape sequences.
/// </summary>
internal sealed class TerminalWriter(TextWriter terminal) : TextWriter(CultureInfo.InvariantCulture)
{
    /// <summary>
    /// True if each call of <see cref="WriteLine(string?)"/> writes a single line, as logging libraries do. Line ends
    /// in the text are then escaped, so that its author cannot add another line.
    /// </summary>
    public bool IsByLine { get; init; }

    /// <summary>The underlying writer, for the program's own colours and cursor movements. Never write untrusted text to it.</summary>
    public TextWriter Unescaped => terminal;

    public override Encoding Encoding => terminal.Encoding;

    public override void Write(char value) => Write(value.ToString());

    public override void Write(char[] buffer, int index, int count) => Write(new string(buffer, index, count));

    public override void Write(string? value) => terminal.Write(TerminalText.Escape(value ?? ""));

    public override void WriteLine() => terminal.WriteLine();

    public override void WriteLine(string? value) =>
        terminal.WriteLine(IsByLine ? TerminalText.EscapeLine(value ?? "") : TerminalText.Escape(value ?? ""));

    public override void Flush() => terminal.Flush();
}
