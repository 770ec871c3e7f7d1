using System.Security.Cryptography;
using System.Text.Json;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>A backup is made while everything runs, and a cluster that has lost three disks goes on as a new one.</summary>
[Trait("Category", "Nightly")]
public sealed class RecoveryTests
{
    [Fact]
    public async Task A_new_cluster_recovers_all_grains_from_a_backup_and_one_journal()
    {
        await using var old = await Federation.CreateAsync(["--service", "Grains"], program: "Register");
        await old.StartAllAsync();
        var (backup, lines, recovered) = (old.PathOf("backup.pbft"), old.PathOf("data.jsonl"), old.PathOf("recovered"));
        await IssueAsync("Bolt");
        await old.SettledAsync();
        await old.AdministerAsync(1, "backup", "--out", backup);
        await IssueAsync("Nut");
        await old.SettledAsync();
        await old.KillAllAsync();

        await RunAsync("backup", "verify", backup, "--cluster", old.PathOf(ConfigFolder.Cluster));
        await RunAsync("backup", "export", backup, "--out", lines);
        Assert.Contains(File.ReadLines(lines), static line =>
            line.Contains("\"part\":\"Bolt\"", StringComparison.Ordinal)
        );
        var silos = Assert.Single(File.ReadLines(lines), static line =>
            line.Contains($"\"key\":\"{ExportedEntry.SilosKey}\"", StringComparison.Ordinal)
        );
        var named =
            from silo in JsonElement.Parse(silos).GetProperty("json").EnumerateArray()
            select $"{silo.GetProperty("member")} {silo.GetProperty("key")}";
        var signers =
            from client in old.File.Current.Clients
            where client.Name.StartsWith("replica-", StringComparison.Ordinal)
            select $"{client.Name} {client.Key.ClientId}";
        Assert.Equal(Federation.Replicas, signers.Count());
        Assert.Equal(signers, named);

        var (port, httpPort) = Federation.FreePorts();
        string[] founders = [old.PathOf("ann"), old.PathOf("bob"), old.PathOf("cat"), old.PathOf("dan")];
        await Task.WhenAll(
            founders.Select(
                (folder, i) =>
                    RunAsync(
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
                    )
            )
        );
        var input = Digests(old.JournalOf(2));
        await RunAsync([
            "cluster",
            "recover",
            "--backup",
            backup,
            "--journal",
            old.JournalOf(2),
            "--out",
            recovered,
            .. founders.SelectMany(static folder => new[] { "--member", Path.Combine(folder, ConfigFolder.Member) }),
            "--",
            "dotnet",
            ProgramProcess.PathOf("Register"),
        ]);
        Assert.Equal(input, Digests(old.JournalOf(2)));
        var document = Path.Combine(recovered, ConfigFolder.Cluster);
        foreach (var folder in founders.Concat(founders[..^1]))
            await RunAsync("keys", "sign", document, "--config", folder);

        await using var ann = ProgramProcess.Start("Register", ["--config", founders[0]]);
        await using var bob = ProgramProcess.Start("Register", ["--config", founders[1]]);
        await using var cat = ProgramProcess.Start("Register", ["--config", founders[2]]);
        await Task.WhenAll(ann.SaidAsync("of epoch 1"), bob.SaidAsync("of epoch 1"), cat.SaidAsync("of epoch 1"));
        Assert.Empty(Directory.GetFiles(founders[0], ConfigFolder.RecoveredState, SearchOption.AllDirectories));
        Assert.NotEqual(old.File.Id, ClusterFile.Load(document).Id);
        File.Copy(document, old.PathOf("client", ConfigFolder.Cluster), overwrite: true);
        await IssueAsync("Washer");
        Assert.Equal("Bolt\nNut\nWasher\n", (await old.AskAsync("grains", "keys", "Certificate")).Output);
        Assert.Equal(
            "Bolt\nNut\nWasher\n",
            (await old.AskAsync("grains", "find", "Certificate", "ValidUntil", "2030-12-31")).Output
        );

        async Task IssueAsync(string part)
        {
            var (exitCode, output) = await old.AskAsync("call", "Certificate", part, "Issue", part, "2030-12-31");
            Assert.True(exitCode == 0, output);
        }
    }

    private static async Task RunAsync(params string[] arguments)
    {
        var (exitCode, output) = await Federation.RunAsync(arguments);
        Assert.True(exitCode == 0, $"{string.Join(' ', arguments)}: {output}");
    }

    private static string[] Digests(string folder) =>
        [
            .. Directory
                .GetFiles(folder, "*", SearchOption.AllDirectories)
                .Order()
                .Select(static file => $"{file} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))}"),
        ];
}
