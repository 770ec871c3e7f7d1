using System.Diagnostics;

namespace OrleansPbft.Benchmarks;

/// <summary>A .NET program that a report runs as a child process.</summary>
/// <param name="Assembly">The path of the program's main assembly.</param>
internal sealed record BuiltProgram(string Assembly)
{
    public ProcessStartInfo Command(params string[] arguments)
    {
        if (!File.Exists(Assembly))
            throw new FileNotFoundException($"{Assembly} is not built. Run benchmarks/measure without --no-build.");
        return new("dotnet", [Assembly, .. arguments]) { RedirectStandardInput = true, RedirectStandardOutput = true };
    }
}
