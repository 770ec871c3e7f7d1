using System.Diagnostics;
using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>Runs the commands of docs/guides/register.md in one shell, with other ports and the built programs.</summary>
[Trait("Category", "Nightly")]
public sealed partial class RegisterGuideTests
{
    private const string Ended = "the command has ended with ";

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Each_command_has_the_documented_outcome()
    {
        Requires.Unix("a POSIX shell");
        var page = await File.ReadAllTextAsync(Path.Combine(Repository.Root, "docs/guides/register.md"), Cancelled);
        var folder = Directory.CreateTempSubdirectory("orleanspbft-register-");
        File.Copy(
            Path.Combine(Repository.Root, "samples/Register/parts.csv"),
            Path.Combine(folder.FullName, "parts.csv")
        );
        Directory.CreateSymbolicLink(
            Path.Combine(folder.FullName, "bin"),
            Path.GetDirectoryName(ProgramProcess.PathOf("Reports"))!
        );
        var (port, httpPort) = Federation.FreePorts();
        using var shell = StartShell(folder.FullName, httpPort);
        try
        {
            await RunAsync(
                shell,
                $"exec 2>&1; pbft() {{ dotnet '{ProgramProcess.PathOf("Client")}' \"$@\" </dev/null; }}"
            );
            var steps = Step().Matches(page);
            Assert.Equal(Regex.Count(page, @"(?m)^\$ "), steps.Count);
            foreach (Match step in steps)
            {
                var command = Port()
                    .Replace(step.Groups["command"].Value, found =>
                        $"{(found.Value[0] == '7' ? port : httpPort) + found.Value[^1] - '0'}"
                    );
                var (succeeded, output) = await RunAsync(shell, command);
                Assert.True(succeeded != command.EndsWith("# fails", StringComparison.Ordinal), $"{command}\n{output}");
                var shown = step.Groups["line"]
                    .Captures.Select(static line => Regex.Escape(line.Value).Replace("…", ".*"));
                Assert.True(Regex.IsMatch(output, $"(?m)^{string.Join("\n", shown)}"), $"{command}\n{output}");
            }
        }
        finally
        {
            shell.Kill(entireProcessTree: true);
            await Federation.RunAsync("cluster", "stop", Path.Combine(folder.FullName, "fed"));
            folder.Delete(recursive: true);
        }
    }

    private static Process StartShell(string folder, int httpPort)
    {
        ProcessStartInfo start = new("bash")
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            WorkingDirectory = folder,
            Environment = { ["Pbft__Client__Endpoint"] = $"http://127.0.0.1:{httpPort}" },
        };
        foreach (var (name, value) in ProgramProcess.ShortLived)
            start.Environment[name] = value;
        return Process.Start(start)!;
    }

    private static async Task<(bool Succeeded, string Output)> RunAsync(Process shell, string command)
    {
        await shell.StandardInput.WriteLineAsync($"{command}\nprintf '\\n{Ended}%s\\n' $?");
        var output = "";
        while (await shell.StandardOutput.ReadLineAsync(Cancelled).AsTask().InTime() is { } line)
        {
            if (line.StartsWith(Ended, StringComparison.Ordinal))
                return (line == $"{Ended}0", output);
            output += $"{line}\n";
        }

        throw new InvalidOperationException($"The shell has ended in: {command}\n{output}");
    }

    /// <summary>A command with its continued lines, and the lines of output that the page shows.</summary>
    [GeneratedRegex(@"^\$ (?<command>(.*\\\n)*.*)\n((?!\$ |```)(?<line>.*)\n)*", RegexOptions.Multiline)]
    private static partial Regex Step();

    [GeneratedRegex(@"\b(700|508)\d\b")]
    private static partial Regex Port();
}
