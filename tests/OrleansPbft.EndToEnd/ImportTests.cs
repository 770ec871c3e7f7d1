using System.Text.Json;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>A federation is founded from JSON Lines, as docs/guides/import.md shows it.</summary>
[Trait("Category", "Nightly")]
public sealed class ImportTests
{
    private const int Grains = 1_000_000;

    [Fact]
    public async Task A_million_grains_are_imported_with_bounded_memory_and_a_bad_line_creates_no_cluster()
    {
        await using var scratch = await Federation.CreateAsync(); // provides only a folder and a client key
        var (few, all, (port, httpPort)) = (
            scratch.PathOf("few.jsonl"),
            scratch.PathOf("all.jsonl"),
            Federation.FreePorts()
        );
        string[] founders =
        [
            scratch.PathOf("ann"),
            scratch.PathOf("bob"),
            scratch.PathOf("cat"),
            scratch.PathOf("dan"),
        ];
        foreach (var (i, folder) in founders.Index())
            await RunAsync(
                "keys",
                "member",
                "--name",
                Path.GetFileName(folder),
                "--address",
                $"127.0.0.1:{port + i}",
                "--http-port",
                $"{httpPort + i}",
                "--out",
                folder
            );

        await File.WriteAllLinesAsync(
            few,
            [LineOf(1), LineOf(2).Replace("2030-12-31", "soon", StringComparison.Ordinal)],
            TestContext.Current.CancellationToken
        );
        await using var refused = Import(few, "refused");
        Assert.Equal(1, await refused.ExitAsync());
        Assert.Contains(
            "Line 2 cannot be imported. Certificate/2 cannot be read",
            refused.Output,
            StringComparison.Ordinal
        );
        Assert.False(Directory.Exists(scratch.PathOf("refused")));

        await File.WriteAllLinesAsync(
            few,
            Enumerable.Range(0, 1000).Select(LineOf),
            TestContext.Current.CancellationToken
        );
        Assert.Equal(await DigestAsync(few, "anns"), await DigestAsync(few, "bobs"));

        await File.WriteAllLinesAsync(
            all,
            Enumerable.Range(0, Grains).Select(LineOf),
            TestContext.Current.CancellationToken
        );
        await DigestAsync(all, "imported");
        var document = scratch.PathOf("imported", ConfigFolder.Cluster);
        foreach (var folder in founders.Concat(founders[..^1]))
            await RunAsync("keys", "sign", document, "--config", folder);
        await using ProgramProcess ann = Start(0),
            bob = Start(1),
            cat = Start(2);
        File.Copy(document, scratch.PathOf("client", ConfigFolder.Cluster), overwrite: true);
        await Poll.UntilNoneAsync(
            async () =>
                await scratch.AskAsync("call", "Certificate", $"{Grains - 1}", "Show") is var (_, output)
                && output.Contains($"Part {Grains - 1}", StringComparison.Ordinal)
                    ? null
                    : output + ann.Output,
            TimeSpan.FromMinutes(10)
        );
        Assert.Equal(0, (await scratch.AskAsync("call", "Certificate", "new", "Issue", "Nut", "2030-12-31")).ExitCode);

        ProgramProcess Start(int founder) =>
            ProgramProcess.Start("Register", ["--config", founders[founder]], ProgramProcess.Optimizing);

        ProgramProcess Import(string lines, string folder) =>
            ProgramProcess.Start(
                "Client",
                [
                    "cluster",
                    "import",
                    "--from",
                    lines,
                    "--out",
                    scratch.PathOf(folder),
                    "--client",
                    scratch.PathOf("client"),
                    "--json",
                    .. founders.SelectMany(static founder =>
                        new[] { "--member", Path.Combine(founder, ConfigFolder.Member) }
                    ),
                    "--",
                    "dotnet",
                    ProgramProcess.PathOf("Register"),
                ],
                ("DOTNET_GCHeapHardLimit", "0x10000000"), // 256 MiB, which cannot hold the lines as strings
                ProgramProcess.Optimizing
            );

        async Task<string> DigestAsync(string lines, string folder)
        {
            await using var console = Import(lines, folder);
            Assert.True(await console.ExitAsync(TimeSpan.FromMinutes(10)) == 0, console.Output + console.Errors);
            return JsonElement.Parse(console.Output).GetProperty("state").GetString()!;
        }
    }

    private static string LineOf(int part) =>
        $$$$$"""{"service":"ReplicatedGrains/5","key":"Certificate/{{{{{part}}}}}","json":{"state":{"entry":{"part":"Part {{{{{part}}}}}","issuer":"the old register","issuedAt":"2020-01-01T00:00:00+00:00","validUntil":"2030-12-31","revoked":null}}}}""";

    private static async Task RunAsync(params string[] arguments)
    {
        var (exitCode, output) = await Federation.RunAsync(arguments);
        Assert.True(exitCode == 0, $"{string.Join(' ', arguments)}: {output}");
    }
}
