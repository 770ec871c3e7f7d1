using System.Diagnostics;
using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>Runs the commands of a guide in one shell, with other ports and the built console.</summary>
internal sealed partial class GuideShell : IDisposable
{
    private const string Ended = "the command has ended with ";

    private readonly Process _shell;
    private readonly int _port;
    private readonly int _httpPort;

    public GuideShell(string folder)
    {
        (_port, _httpPort) = Federation.FreePorts();
        ProcessStartInfo start = new("bash")
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            WorkingDirectory = folder,
            Environment = { ["Pbft__Client__Endpoint"] = $"http://127.0.0.1:{_httpPort}" },
        };
        foreach (var (name, value) in ProgramProcess.ShortLived)
            start.Environment[name] = value;
        _shell = Process.Start(start)!;
    }

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    /// <summary>Fails unless each command of the page has the outcome and the output that the page shows.</summary>
    /// <param name="path">From the repository's root.</param>
    /// <param name="before">Steps in the page's form, which stand in for what a reader does in another terminal.</param>
    public async Task FollowAsync(string path, string before = "")
    {
        var page = $"{before}\n```\n{await File.ReadAllTextAsync(Path.Combine(Repository.Root, path), Cancelled)}";
        await RunAsync($"exec 2>&1; pbft() {{ dotnet '{ProgramProcess.PathOf("Client")}' \"$@\" </dev/null; }}");
        var steps = Step().Matches(page);
        Assert.Equal(Regex.Count(page, @"(?m)^\$ "), steps.Count);
        foreach (Match step in steps)
        {
            var command = Port()
                .Replace(step.Groups["command"].Value, found =>
                    $"{(found.Value[0] == '7' ? _port : _httpPort) + found.Value[^1] - '0'}"
                );
            var (succeeded, output) = await RunAsync(command);
            Assert.True(succeeded != command.EndsWith("# fails", StringComparison.Ordinal), $"{command}\n{output}");
            var shown = step.Groups["line"].Captures.Select(static line => Regex.Escape(line.Value).Replace("…", ".*"));
            Assert.True(Regex.IsMatch(output, $"(?m)^{string.Join("\n", shown)}"), $"{command}\n{output}");
        }
    }

    public void Dispose()
    {
        _shell.Kill(entireProcessTree: true);
        _shell.Dispose();
    }

    private async Task<(bool Succeeded, string Output)> RunAsync(string command)
    {
        await _shell.StandardInput.WriteLineAsync($"{command}\nprintf '\\n{Ended}%s\\n' $?");
        var output = "";
        while (await _shell.StandardOutput.ReadLineAsync(Cancelled).AsTask().InTime() is { } line)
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
