using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole;

/// <summary>The output of a command, as text and as JSON, with its exit code.</summary>
/// <remarks>Each <c>json</c> parameter takes one or more objects, whose properties are merged into one JSON object.</remarks>
internal sealed record CommandOutput
{
    private const int MaxErrorChars = 2000; // of one line

    private CommandOutput(int exitCode, string text, object[] json)
    {
        ExitCode = exitCode;
        Text = text;
        LazyJson = new(() => ConsoleJson.Merge(json));
    }

    public int ExitCode { get; init; }

    /// <summary>The output for people, without a final line end. It can be empty.</summary>
    public string Text { get; private init; }

    /// <summary>The output for programs.</summary>
    public JsonObject Json
    {
        get => LazyJson.Value;
        init => LazyJson = new(value);
    }

    /// <summary>Bytes to write instead of the text; null for none. They are escaped only on a terminal.</summary>
    public ReadOnlyMemory<byte>? Raw { get; init; }

    // Starting the serializer takes a tenth of a short command's time, which a command that prints text can save.
    private Lazy<JsonObject> LazyJson { get; init; }

    private bool IsError { get; init; }

    private bool IsWritten { get; init; }

    /// <summary>
    /// True if <see cref="Screen"/> has rendered the text. Such text is already escaped and may contain colour codes,
    /// so it must not be escaped again.
    /// </summary>
    private bool IsDrawn { get; init; }

    /// <summary>Ends a command that has already written everything.</summary>
    public static CommandOutput Written(int exitCode) => new(exitCode, "", []) { IsWritten = true };

    /// <summary>Creates a successful output. Each line is escaped, so that untrusted text cannot add lines.</summary>
    public static CommandOutput Done(IEnumerable<string> lines, params object[] json) =>
        new(ClientConsole.ExitCode.Done, TextOf(lines), json);

    /// <summary>Makes an answer that is the content of a file.</summary>
    public static CommandOutput Bytes(byte[] raw, object json) => Done([], json) with { Raw = raw };

    /// <summary>Makes an answer of tables and lines, from top to bottom.</summary>
    public static CommandOutput Drawn(ConsoleIo io, IEnumerable<IRenderable> parts, object json) =>
        new(ClientConsole.ExitCode.Done, Screen.Draw(io, parts), [json]) { IsDrawn = true };

    /// <summary>Makes an error: <c>{"error": {"code", "message", ...}}</c>.</summary>
    /// <param name="code">The code for programs, as in the HTTP API.</param>
    /// <param name="json">More members of the error.</param>
    public static CommandOutput Error(int exitCode, string code, string message, params object[] json) =>
        Error(exitCode, code, [message], json);

    /// <summary>Makes an error of several lines, each of which is escaped.</summary>
    public static CommandOutput Error(int exitCode, string code, IEnumerable<string> lines, params object[] json)
    {
        var shown = lines.Select(static line => ErrorText.Abridge(line, MaxErrorChars)).ToArray();
        var error = ConsoleJson.Merge([new { code, message = string.Join('\n', shown) }, .. json]);
        return new(exitCode, TextOf(shown), [new { error }]) { IsError = true };
    }

    /// <summary>Returns a copy with one more line of text. The JSON does not change.</summary>
    public CommandOutput WithLine(string line) => this with { Text = $"{Text}\n{TerminalText.EscapeLine(line)}" };

    /// <summary>Returns a copy with one more member in the JSON answer or error. The text does not change.</summary>
    public CommandOutput WithMember(string name, object value) =>
        this with
        {
            LazyJson = new(() =>
            {
                var json = Json.DeepClone().AsObject();
                (json["error"] ?? json)[name] = JsonSerializer.SerializeToNode(value, ConsoleJson.OneLine);
                return json;
            }),
        };

    /// <summary>Writes answers and all JSON to standard output, and failures to standard error.</summary>
    public async Task WriteAsync(ConsoleIo io, bool asJson)
    {
        if (IsWritten)
            return;
        if (asJson)
        {
            await io.Output.WriteLineAsync(Json.ToJsonString(ConsoleJson.Indented));
        }
        else if (Raw is { } raw)
        {
            if (io.WritesTerminal)
            {
                Show(io, raw.Span);
                return;
            }

            await using var output = io.OutputBytes();
            await output.WriteAsync(raw);
        }
        else if (Text.Length > 0)
        {
            var (writer, columns) =
                ExitCode == ClientConsole.ExitCode.Done ? (io.Output, io.Columns) : (io.Errors, io.ErrorColumns);
            var isRed = IsError && io.ReportsToTerminal && io.WantsColour;
            if (isRed)
                await writer.Unescaped.WriteAsync("\e[31m");
            await (IsDrawn ? writer.Unescaped.WriteAsync(Text) : writer.WriteAsync(Screen.Wrap(Text, columns)));
            if (isRed)
                await writer.Unescaped.WriteAsync("\e[39m");
            await writer.WriteLineAsync();
        }
    }

    private static string TextOf(IEnumerable<string> lines) => string.Join('\n', lines.Select(TerminalText.EscapeLine));

    /// <summary>
    /// Shows bytes on a terminal, where they must be escaped like any text. If that changes them, a notice says how to
    /// get them unchanged.
    /// </summary>
    private static void Show(ConsoleIo io, ReadOnlySpan<byte> bytes)
    {
        var text = TerminalText.Escape(Encoding.UTF8.GetString(bytes));
        io.Output.Write(text);
        if (bytes.SequenceEqual(Encoding.UTF8.GetBytes(text)))
            return;
        io.Errors.WriteLine(
            "\nSome bytes are escaped, because they could control the terminal. Write to a file or a pipe to get them unchanged."
        );
    }
}
