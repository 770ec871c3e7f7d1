using System.Reflection;
using System.Runtime.Loader;
using OrleansPbft.Tests;

namespace OrleansPbft.Values.Tests;

/// <summary>Builds generated source with the tools and the references of this project.</summary>
internal static class Toolchain
{
    /// <summary>Runs the compiler, and then the weaver, which must have no objection.</summary>
    /// <param name="isForSilo">
    /// False for testers. They need no code from Orleans' generator, and they check their own classes, so the assembly
    /// may have several versions of one grain.
    /// </param>
    /// <param name="description">Ends the message of a failure.</param>
    /// <returns>The assembly, in a load context of its own.</returns>
    public static async Task<Assembly> BuildAsync(
        string name,
        string text,
        DirectoryInfo folder,
        bool isForSilo,
        string description
    )
    {
        var stem = Path.Combine(folder.FullName, name);
        var (source, output, tests) = ($"{stem}.cs", $"{stem}.dll", typeof(Toolchain).Assembly.Location);
        await File.WriteAllTextAsync(source, text);
        var compiling = ReadOwn("pbft-compiler.txt", "/reference:")
            .Concat(isForSilo ? ReadOwn("pbft-compiler.txt", "Orleans.CodeGenerator.dll") : [])
            .Concat([$"/reference:{tests}", $"/out:{output}", "/target:library", "/warn:0", source])
            .Select(static argument => $"\"{argument.Replace("\"", "", StringComparison.Ordinal)}\"");
        await File.WriteAllLinesAsync($"{stem}.compiler", compiling);
        await RunAsync("Compiler", "/noconfig", $"@{stem}.compiler");

        string[] weaving =
        [
            .. ReadOwn("pbft-weaver.rsp", "reference="),
            $"reference={tests}",
            $"assembly={output}",
            "strict=true",
            $"nowarn={(isForSilo ? "" : "PBFT013")}",
            "nowarn=PBFT018",
        ];
        await File.WriteAllLinesAsync($"{stem}.weaver", weaving);
        await RunAsync("Weaver", $"{stem}.weaver");
        await using var image = File.OpenRead(output);
        return new AssemblyLoadContext(folder.Name).LoadFromStream(image);

        async Task RunAsync(string tool, params string[] arguments)
        {
            await using var process = ProgramProcess.Start(tool, arguments);
            if (await process.ExitAsync(5 * SafetyNet.Limit) != 0)
                Assert.Fail($"{tool} has failed.\n{process.Output}{process.Errors}\n{description}");
        }
    }

    private static IEnumerable<string> ReadOwn(string file, string wanted) =>
        File.ReadLines(Path.Combine(ProgramProcess.PathOf("Intermediate"), file)).Where(line => line.Contains(wanted));
}
