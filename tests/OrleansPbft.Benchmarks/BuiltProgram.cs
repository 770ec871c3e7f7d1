using System.Diagnostics;

namespace OrleansPbft.Benchmarks;

/// <summary>A program that is built as Release in a source tree of any version.</summary>
internal sealed record BuiltProgram(string Tree, string Project, string Assembly)
{
    public Process Start(params string[] arguments) =>
        Process.Start(
            new ProcessStartInfo(
                "dotnet",
                [Path.Combine(Tree, Project, "bin/Release/net10.0", $"{Assembly}.dll"), .. arguments]
            )
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            }
        )!;

    /// <summary>Runs it to its end, and returns what it has printed.</summary>
    public async Task<string> RunAsync(params string[] arguments)
    {
        using var process = Start(arguments);
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        return process.ExitCode == 0 ? output : throw new InvalidOperationException($"{Assembly} has failed. {output}");
    }
}
