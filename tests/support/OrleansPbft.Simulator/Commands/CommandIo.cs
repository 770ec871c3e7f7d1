using System.CommandLine;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace OrleansPbft.Simulator.Commands;

/// <summary>What a command found.</summary>
/// <param name="Passed">Whether all of its checks passed.</param>
/// <param name="Json">What <c>--json</c> prints instead of the text; null if the command has no such option.</param>
internal sealed record CommandResult(bool Passed, string Text, JsonObject? Json = null);

/// <summary>Writes the results, errors and progress of commands.</summary>
internal sealed class CommandIo(TextWriter output, TextWriter errors, bool isTerminal = false)
{
    private static readonly JsonSerializerOptions Indented = new()
    {
        WriteIndented = true,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    public TextWriter Output => output;

    public TextWriter Errors => errors;

    /// <summary>How long a line may be. There is no limit without a terminal.</summary>
    public int Columns => isTerminal ? Math.Max(40, Console.WindowWidth) : int.MaxValue;

    public Option<bool> Json { get; } = new("--json") { Description = "Print the result as JSON." };

    /// <summary>Replaces the line of progress on a terminal. An empty line removes it.</summary>
    public void ShowProgress(string line)
    {
        if (isTerminal)
            errors.Write($"\r{line[..Math.Min(line.Length, Columns - 1)]}\e[K");
    }

    /// <summary>Sets what a command does. Its result is written, and becomes the exit code.</summary>
    public void SetAction(Command command, Func<ParseResult, CancellationToken, Task<CommandResult>> run) =>
        command.SetAction(
            async (parse, cancelled) =>
            {
                try
                {
                    var result = await run(parse, cancelled);
                    var json = parse.GetValue(Json) ? result.Json : null;
                    await output.WriteLineAsync(json?.ToJsonString(Indented) ?? result.Text, CancellationToken.None);
                    return result.Passed ? ExitCode.Done : ExitCode.Failure;
                }
                catch (ArgumentException invalid) // also thrown for invalid values in a plan
                {
                    await errors.WriteLineAsync(invalid.Message, CancellationToken.None);
                    return ExitCode.Usage;
                }
                catch (OperationCanceledException)
                {
                    await errors.WriteLineAsync("Stopped.", CancellationToken.None);
                    return ExitCode.Failure;
                }
            }
        );
}
