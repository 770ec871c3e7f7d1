using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft.Exporters;
using Spectre.Console.Rendering;

namespace OrleansPbft.ClientConsole;

/// <summary>The result of a command, as text and as JSON, with its exit code.</summary>
internal sealed record CommandOutput
{
    /// <summary>Writes a JSON document in one line.</summary>
    internal static readonly JsonSerializerOptions OneLine = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    internal static readonly JsonSerializerOptions Indented = new()
    {
        WriteIndented = true,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    /// <summary>See <see cref="ClientConsole.ExitCode"/>.</summary>
    public required int ExitCode { get; init; }

    /// <summary>The result for people, without a final line end. It can be empty.</summary>
    public string Text { get; private init; } = "";

    /// <summary>The result for programs.</summary>
    public required JsonObject Json { get; init; }

    /// <summary>True if the text is an error, not an answer.</summary>
    public bool IsError { get; private init; }

    /// <summary>True if everything is already written.</summary>
    public bool IsWritten { get; private init; }

    /// <summary>True if the text was drawn and may have colours, so that it must not be escaped again.</summary>
    private bool IsDrawn { get; init; }

    /// <summary>Bytes to write instead of the text; null for none. They are escaped only on a terminal.</summary>
    public ReadOnlyMemory<byte>? Raw { get; init; }

    /// <summary>Makes the result of a command that has already written everything.</summary>
    public static CommandOutput Written(int exitCode) =>
        new()
        {
            ExitCode = exitCode,
            Json = [],
            IsWritten = true,
        };

    /// <summary>Makes an answer.</summary>
    /// <param name="lines">The answer for people. Text from others cannot add lines.</param>
    /// <param name="json">The answer for programs.</param>
    public static CommandOutput Done(IEnumerable<string> lines, JsonObject json) =>
        new()
        {
            ExitCode = ClientConsole.ExitCode.Done,
            Text = TextOf(lines),
            Json = json,
        };

    /// <summary>Makes an answer of tables and lines, from top to bottom.</summary>
    public static CommandOutput Drawn(ConsoleIo io, IEnumerable<IRenderable> parts, JsonObject json) =>
        new()
        {
            ExitCode = ClientConsole.ExitCode.Done,
            Text = Screen.Draw(io, parts),
            Json = json,
            IsDrawn = true,
        };

    /// <summary>Makes an error: <c>{"error": {"code", "message", ...}}</c>.</summary>
    /// <param name="exitCode">See <see cref="ClientConsole.ExitCode"/>.</param>
    /// <param name="code">The code for programs, as in the HTTP API.</param>
    /// <param name="message">Says what is wrong, and what to do.</param>
    /// <param name="more">More members of the error.</param>
    public static CommandOutput Error(
        int exitCode,
        string code,
        string message,
        params ReadOnlySpan<(string Name, JsonNode? Value)> more
    )
    {
        var error = new JsonObject { ["code"] = code, ["message"] = message };
        foreach (var (name, value) in more)
            error[name] = value;
        return new()
        {
            ExitCode = exitCode,
            Text = TerminalWriter.EscapeLine(message),
            Json = new() { ["error"] = error },
            IsError = true,
        };
    }

    /// <summary>Makes an error of several lines. Text from others cannot add lines.</summary>
    public static CommandOutput Error(int exitCode, string code, IEnumerable<string> lines) =>
        Error(exitCode, code, string.Join('\n', lines)) with
        {
            Text = TextOf(lines),
        };

    /// <summary>Makes an error for a wrong command line.</summary>
    public static CommandOutput Usage(params IEnumerable<string> lines) =>
        Error(ClientConsole.ExitCode.Usage, "usage", lines);

    /// <summary>The same with one more line for people.</summary>
    public CommandOutput WithLine(string line) => this with { Text = $"{Text}\n{TerminalWriter.EscapeLine(line)}" };

    /// <summary>
    /// Writes the result. Answers and all JSON go to standard output, and failures to standard error.
    /// </summary>
    public async Task WriteAsync(ConsoleIo io, bool asJson)
    {
        if (IsWritten)
            return;
        if (asJson)
        {
            await io.Output.WriteLineAsync(Json.ToJsonString(Indented));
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

    private static string TextOf(IEnumerable<string> lines) =>
        string.Join('\n', lines.Select(TerminalWriter.EscapeLine));

    /// <summary>
    /// Shows bytes on a terminal, where they must be escaped like any text. If that changes them, a notice says how to
    /// get them unchanged.
    /// </summary>
    private static void Show(ConsoleIo io, ReadOnlySpan<byte> bytes)
    {
        var text = TerminalWriter.Escape(Encoding.UTF8.GetString(bytes));
        io.Output.Write(text);
        if (bytes.SequenceEqual(Encoding.UTF8.GetBytes(text)))
            return;
        io.Errors.WriteLine(
            "\nSome bytes are escaped, because they could control the terminal. Write to a file or a pipe to get them unchanged."
        );
    }
}
