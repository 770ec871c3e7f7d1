using System.Diagnostics;

namespace OrleansPbft.Benchmarks;

/// <summary>A .NET program that a report runs as a child process.</summary>
/// <param name="Assembly">The path of the program's main assembly.</param>
internal sealed record BuiltProgram(string Assembly)
{
    public Process Start(params string[] arguments)
    {
        if (!File.Exists(Assembly))
            throw new FileNotFoundException($"{Assembly} is not built. Run benchmarks/measure without --no-build.");
        return Process.Start(
            new ProcessStartInfo("dotnet", [Assembly, .. arguments])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            }
        )!;
    }

    /// <summary>Runs the program until it exits, and returns its standard output.</summary>
    public async Task<string> RunAsync(params string[] arguments)
    {
        using var process = Start(arguments);
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        return process.ExitCode == 0 ? output : throw new InvalidOperationException($"{Assembly} has failed. {output}");
    }
}
