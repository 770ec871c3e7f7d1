using System.Text.Json;
using OrleansPbft.Simulator.Commands;

namespace OrleansPbft.Simulator.Tests.Commands;

/// <summary>What one command of the simulator printed, and how it ended.</summary>
internal sealed record SimulatorRun(int ExitCode, string Output, string Errors)
{
    public JsonElement Json => JsonSerializer.Deserialize<JsonElement>(Output);

    public static async Task<SimulatorRun> OfAsync(params string[] arguments)
    {
        using var output = new StringWriter();
        using var errors = new StringWriter();
        var exitCode = await SimulatorProgram.RunAsync(
            arguments,
            new(output, errors),
            TestContext.Current.CancellationToken
        );
        return new(exitCode, TextOf(output), TextOf(errors));

        // Tests expect the same line ends on every system.
        static string TextOf(StringWriter writer) =>
            writer.ToString().Replace(Environment.NewLine, "\n", StringComparison.Ordinal);
    }
}
