using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// <c>eng/federation</c> and <c>eng/cluster</c>, with the commands of docs/guides/running.md. Only the ports and the
/// folder differ.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class ScriptTests : IAsyncDisposable
{
    private readonly DirectoryInfo _temporary = Directory.CreateTempSubdirectory("orleanspbft-documented-");
    private readonly (int Port, int HttpPort) _first = Federation.FreePorts();

    public ScriptTests() => Assert.SkipWhen(OperatingSystem.IsWindows(), "The commands are for a POSIX shell.");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private string Folder => Path.Combine(_temporary.FullName, "silos");

    [Fact]
    public async Task The_documented_commands_for_a_federation_do_what_they_say()
    {
        var outputs = await FollowAsync("## A federation", folder: "cluster");

        Assert.Equal(10, outputs.Count);
        Assert.Equal(4, Regex.Count(outputs[0], "runs, process"));
        Assert.Contains("greeting = hello", outputs[1], StringComparison.Ordinal);
        Assert.Contains("greeting = again", outputs[3], StringComparison.Ordinal);
        Assert.Matches("agreed by replicas [1-3], [1-3]", outputs[3]);
        Assert.Contains("greeting = again", outputs[4], StringComparison.Ordinal);
        Assert.Equal(4, Regex.Count(outputs[6], "runs, process"));
        Assert.Contains(
            "has keys already, so PBFT_PORT, PBFT_HTTP_PORT and PBFT_AUTHENTICATION change nothing",
            outputs[6],
            StringComparison.Ordinal
        );
        Assert.Contains("greeting = again", outputs[7], StringComparison.Ordinal);
        Assert.Contains("n = 4, f = 1, quorum = 3", outputs[8], StringComparison.Ordinal);
        Assert.DoesNotContain("Unreachable", outputs[8], StringComparison.Ordinal);
        Assert.Equal(4, Regex.Count(outputs[9], "does not run"));
    }

    [Fact]
    public async Task The_documented_commands_for_an_orleans_cluster_do_what_they_say()
    {
        var outputs = await FollowAsync("## An Orleans cluster", folder: "orleans");

        Assert.Equal(9, outputs.Count);
        Assert.Equal(4, Regex.Count(outputs[0], "runs, process"));
        Assert.Contains("greeting = hello", outputs[2], StringComparison.Ordinal);
        Assert.Contains("visits = 1", outputs[3], StringComparison.Ordinal);
        Assert.Contains("greeting = again", outputs[5], StringComparison.Ordinal); // the first of its endpoints is dead
        Assert.StartsWith("replica-0 does not run\nreplica-1 runs", outputs[6], StringComparison.Ordinal);
        Assert.Equal(4, Regex.Count(outputs[7], "runs, process"));
        Assert.Equal(4, Regex.Count(outputs[8], "does not run"));
    }

    [Fact]
    public async Task If_one_port_is_taken_neither_silos_nor_keys_are_left()
    {
        using var taken = new TcpListener(IPAddress.Loopback, _first.HttpPort + 2);
        taken.Start();

        var said = await RunAsync($"eng/federation start 4 {Folder}", exitCode: 1);

        Assert.Contains("So none was started.", said, StringComparison.Ordinal);
        Assert.DoesNotContain(Folder, await RunAsync("ps -eww -o args"), StringComparison.Ordinal);
        Assert.False(Directory.Exists(Folder));
    }

    public async ValueTask DisposeAsync()
    {
        if (Directory.Exists(Folder))
            await RunAsync($"eng/federation stop {Folder}");
        _temporary.Delete(recursive: true);
    }

    /// <summary>Runs the first block of commands below a heading, and returns what each of them said.</summary>
    private async Task<List<string>> FollowAsync(string heading, string folder)
    {
        var page = await File.ReadAllTextAsync(
            Path.Combine(Repository.Root, "docs", "guides", "running.md"),
            Cancelled
        );
        var outputs = new List<string>();
        foreach (
            var line in page[page.IndexOf(heading, StringComparison.Ordinal)..]
                .Split("```sh\n")[1]
                .Split("```")[0]
                .Trim()
                .Split('\n')
        )
        {
            var command = Regex.Replace(line.Split('#')[0], @":508(\d)", port =>
                $":{_first.HttpPort + port.Groups[1].Value[0] - '0'}"
            );
            outputs.Add(
                await RunAsync(
                    command
                        .Replace($" {folder}", $" {Folder}", StringComparison.Ordinal)
                        // The build of these tests has built them already.
                        .Replace("dotnet run", "dotnet run --no-build", StringComparison.Ordinal)
                )
            );
        }

        return outputs;
    }

    private async Task<string> RunAsync(string command, int exitCode = 0)
    {
        var start = new ProcessStartInfo("bash", ["-c", command])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = Repository.Root,
            Environment =
            {
                ["PBFT_PORT"] = $"{_first.Port}",
                ["PBFT_HTTP_PORT"] = $"{_first.HttpPort}",
                ["PBFT_NO_BUILD"] = "1",
                ["Pbft__Client__Endpoint"] = $"http://127.0.0.1:{_first.HttpPort}",
            },
        };
        foreach (var (name, value) in ProgramProcess.ShortLived)
            start.Environment[name] = value;
        using var process = Process.Start(start)!;
        var output = process.StandardOutput.ReadToEndAsync(Cancelled);
        var errors = process.StandardError.ReadToEndAsync(Cancelled);
        await process.WaitForExitAsync(Cancelled).InTime();
        var said = await output.InTime() + await errors.InTime();
        Assert.True(process.ExitCode == exitCode, $"{command}\n{said}");
        return said;
    }
}
