using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Tests <c>pbft cluster</c> with real silos, by running the commands of docs/guides/running.md with other ports,
/// another folder and a prebuilt silo. Each command's output is read to its end, so the test fails if a background silo
/// keeps the output pipe open.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class ClusterCommandTests : IAsyncDisposable
{
    private readonly DirectoryInfo _temporary = Directory.CreateTempSubdirectory("orleanspbft-documented-");
    private readonly (int Port, int HttpPort) _first = Federation.FreePorts();

    public ClusterCommandTests() => Requires.Unix("a POSIX shell");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private static string Pbft => $"dotnet {ProgramProcess.PathOf("Client")}";

    private static string StandardSilo => $"dotnet {ProgramProcess.PathOf("Silo")}";

    private string Ports => $"--port {_first.Port} --http-port {_first.HttpPort}";

    private string Folder => Path.Combine(_temporary.FullName, "silos");

    [Fact]
    public async Task The_commands_for_a_federation_work_as_documented()
    {
        var outputs = await FollowAsync("## A federation");

        Assert.Equal(10, outputs.Count);
        Assert.Equal(4, Regex.Count(outputs[0], "running, process"));
        Assert.Contains("greeting = hello", outputs[1], StringComparison.Ordinal);
        Assert.Contains("greeting = again", outputs[3], StringComparison.Ordinal);
        Assert.Matches("agreed by replicas [1-3], [1-3]", outputs[3]);
        Assert.Contains("greeting = again", outputs[4], StringComparison.Ordinal);
        Assert.Equal(4, Regex.Count(outputs[6], "running, process"));
        Assert.Contains("greeting = again", outputs[7], StringComparison.Ordinal);
        Assert.Contains("n = 4, f = 1, quorum = 3", outputs[8], StringComparison.Ordinal);
        Assert.DoesNotContain("Unreachable", outputs[8], StringComparison.Ordinal);
        Assert.Equal(4, Regex.Count(outputs[9], @"replica-\d stopped"));
    }

    [Fact]
    public async Task The_commands_for_an_orleans_cluster_work_as_documented()
    {
        var outputs = await FollowAsync("## An Orleans cluster");

        Assert.Equal(8, outputs.Count);
        Assert.Equal(4, Regex.Count(outputs[0], "running, process"));
        Assert.Contains("greeting = hello", outputs[2], StringComparison.Ordinal);
        Assert.Contains("greeting = again", outputs[4], StringComparison.Ordinal); // the first of its endpoints is dead
        Assert.Matches("replica-0 .* exited with code 137\nreplica-1 .* running", outputs[5]);
        Assert.Equal(4, Regex.Count(outputs[6], "running, process"));
        Assert.Equal(4, Regex.Count(outputs[7], @"replica-\d stopped"));
    }

    [Fact]
    public async Task A_port_in_use_fails_the_start_and_leaves_neither_silos_nor_keys()
    {
        using var taken = new TcpListener(IPAddress.Loopback, _first.HttpPort + 2);
        taken.Start();

        var said = await RunAsync($"{Pbft} cluster start {Folder} {Ports} -- {StandardSilo}", exitCode: 1);

        Assert.Contains("replica-2 did not start.", said, StringComparison.Ordinal);
        Assert.Contains("For other ports, add: --port", said, StringComparison.Ordinal);
        Assert.DoesNotContain(Folder, await RunAsync("ps -eww -o args"), StringComparison.Ordinal);
        Assert.False(Directory.Exists(Folder));
    }

    [Fact]
    public async Task A_start_includes_a_member_that_was_added_and_leaves_out_one_that_was_removed()
    {
        await RunAsync($"{Pbft} cluster start {Folder} {Ports} -- {StandardSilo}");
        await RunAsync(
            $"{Pbft} keys member --name erin --out {Folder}/erin --address 127.0.0.1:{_first.Port + 4} --http-port {_first.HttpPort + 4} --cluster {Folder}/cluster.json"
        );
        Assert.Contains(
            "erin: This silo runs no replica in epoch 0. erin is not a member yet.",
            await RunAsync($"{Pbft} cluster start {Folder} --member erin"),
            StringComparison.Ordinal
        );
        await RunAsync($"{Pbft} cluster stop {Folder} --member erin");
        await RunAsync($"{Pbft} --config {Folder}/replica-0 members replace replica-3 {Folder}/erin/member.json");
        await RunAsync($"{Pbft} --config {Folder}/replica-1 members approve replica-0-1");
        await RunAsync($"{Pbft} --config {Folder}/replica-2 members approve replica-0-1");
        await RunAsync($"until {Pbft} cluster list {Folder} | grep -q 'replica-3 .* not a member'; do sleep 0.5; done");
        await RunAsync($"{Pbft} cluster stop {Folder} --member replica-3");

        Assert.Matches(
            "erin .* running.*\nreplica-3 .* stopped, not a member",
            await RunAsync($"{Pbft} cluster start {Folder}")
        );
    }

    [Fact]
    public async Task A_project_is_built_and_remembered()
    {
        const string Call = "call Certificate 4711";
        await RunAsync($"{Pbft} cluster start {Folder} {Ports} --replicas 1 --project samples/Register");
        await RunAsync($"{Pbft} --config {Folder}/client {Call} Issue Turbine 2030-12-31");
        await RunAsync($"{Pbft} cluster stop {Folder} && {Pbft} cluster start {Folder}");

        Assert.Contains(
            "Turbine",
            await RunAsync($"{Pbft} --config {Folder}/client {Call} Show"),
            StringComparison.Ordinal
        );
    }

    public async ValueTask DisposeAsync()
    {
        if (Directory.Exists(Folder))
            await RunAsync($"{Pbft} cluster stop {Folder}");
        _temporary.Delete(recursive: true);
    }

    /// <summary>Runs the first block of commands below a heading, and returns what each of them said.</summary>
    private async Task<List<string>> FollowAsync(string heading)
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
            var command = Regex.Replace(line.Split('#')[0].TrimEnd(), @":508(\d)", port =>
                $":{_first.HttpPort + port.Groups[1].Value[0] - '0'}"
            );
            command = Regex.Replace(command, "(?<=cluster (start|stop))$| cluster(?=/)| orleans\\b", $" {Folder}");
            command = Regex.Replace(command, "^pbft", _ => Pbft);
            outputs.Add(await RunAsync(outputs is [] ? $"{command} {Ports} -- {StandardSilo}" : command));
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
            Environment = { ["Pbft__Client__Endpoint"] = $"http://127.0.0.1:{_first.HttpPort}" },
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
