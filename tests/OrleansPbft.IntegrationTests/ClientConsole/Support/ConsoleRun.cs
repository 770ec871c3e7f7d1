using System.Text.Json;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests.Support;

/// <summary>The result of one run of the console in this process.</summary>
internal sealed record ConsoleRun(int ExitCode, string Output, string Errors)
{
    /// <summary>The one JSON object that it wrote.</summary>
    public JsonElement Json => JsonElement.Parse(Output);

    public static Task<ConsoleRun> OfAsync(params string[] arguments) => OfAsync(arguments, TextReader.Null);

    /// <summary>
    /// Runs the console with lines or bytes on its standard input, either for a person at a terminal with colours or
    /// for a program.
    /// </summary>
    public static async Task<ConsoleRun> OfAsync(
        string[] arguments,
        TextReader lines,
        byte[]? bytes = null,
        bool isTerminal = false,
        CancellationTokenSource? stop = null,
        Func<ConsoleIo, ConsoleIo>? changeIo = null
    )
    {
        await using var output = new StringWriter();
        await using var errors = new StringWriter();
        using var raw = new MemoryStream();
        var io = new ConsoleIo(lines, output, errors)
        {
            WritesTerminal = isTerminal,
            ReportsToTerminal = isTerminal,
            WantsColour = true,
            InputBytes = () => new MemoryStream(bytes ?? []),
            OutputBytes = () => raw,
        };
        io = changeIo?.Invoke(io) ?? io;
        var exitCode = await ConsoleProgram.RunAsync(arguments, io, stop?.Token ?? CancellationToken.None).InTime();
        return new(exitCode, TextOf(output) + System.Text.Encoding.Latin1.GetString(raw.ToArray()), TextOf(errors));

        // Tests expect the same line ends on every system.
        static string TextOf(StringWriter writer) =>
            writer.ToString().Replace(Environment.NewLine, "\n", StringComparison.Ordinal);
    }
}
