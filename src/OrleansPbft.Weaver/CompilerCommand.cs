using System.Diagnostics;

namespace OrleansPbft.Weaver;

/// <summary>The invocation of the C# compiler that produced a project's assembly.</summary>
/// <param name="compiler">The path of csc.dll.</param>
/// <param name="argumentsFile">The file with one argument in each line. Paths are relative to the current directory.</param>
internal sealed class CompilerCommand(string compiler, string argumentsFile)
{
    /// <summary>Repeats the call with other source files.</summary>
    /// <param name="replacements">For the full path of a source file, the file to compile in its place.</param>
    /// <exception cref="InvalidDataException">The compiler has failed.</exception>
    public void Repeat(IReadOnlyDictionary<string, string> replacements)
    {
        var arguments = File.ReadLines(argumentsFile)
            .Where(static argument => !argument.StartsWith("/errorlog:", StringComparison.Ordinal))
            .Select(argument => replacements.GetValueOrDefault(Path.GetFullPath(argument), argument))
            .Select(Quote);

        // The first call has reported the warnings, and has written them to the error log.
        var responseFile = Path.ChangeExtension(argumentsFile, "rsp");
        File.WriteAllLines(responseFile, [.. arguments, "/skipanalyzers+", "/warnaserror-", "/warn:0", "/nologo"]);
        var run = Process.RunAndCaptureText(
            Environment.ProcessPath!,
            ["exec", compiler, "/noconfig", $"@{responseFile}"]
        );
        if (run.ExitStatus.ExitCode is not 0 and var code)
            throw new InvalidDataException(
                $"The compiler ended with exit code {code}. {run.StandardOutput}{run.StandardError}"
            );
    }

    /// <summary>
    /// Quotes an argument, unless MSBuild has left its quotes in it. Backslashes before the closing quote are doubled,
    /// so that they do not escape it.
    /// </summary>
    private static string Quote(string argument) =>
        argument.Contains('"', StringComparison.Ordinal)
            ? argument
            : $"\"{argument}{argument[argument.TrimEnd('\\').Length..]}\"";
}
