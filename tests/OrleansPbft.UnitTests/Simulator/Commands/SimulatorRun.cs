using System.Text.Json;
using OrleansPbft.Simulator.Commands;

namespace OrleansPbft.Simulator.Tests.Commands;

/// <summary>What one command of the simulator printed, and how it ended.</summary>
internal sealed record SimulatorRun(int ExitCode, string Output, string Errors)
{
    public JsonElement Json => JsonSerializer.Deserialize<JsonElement>(Output);

    public static async Task<SimulatorRun> OfAsync(params string[] arguments)
    {
        using var output = new StringWriter { NewLine = "\n" };
        using var errors = new StringWriter { NewLine = "\n" };
        var exitCode = await SimulatorProgram.RunAsync(
            arguments,
            new(output, errors),
            TestContext.Current.CancellationToken
        );
        return new(exitCode, output.ToString(), errors.ToString());
    }
}
