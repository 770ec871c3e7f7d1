using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>The next release takes over the data of earlier format versions.</summary>
public sealed partial class NextReleaseTests
{
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_killed_local_cluster_of_rc4_replays_the_old_version_and_continues_with_the_new()
    {
        var next = await release.Silo;
        var data = Directory.CreateTempSubdirectory("orleanspbft-next-local-").FullName;
        try
        {
            // Its saved state has one increment, and only its journals have the second.
            FrozenFiles.Unpack(Path.Combine(Repository.Root, "tests", "frozen", "1.0.0-rc.4", "local.tar.gz"), data);
            var keys = Directory.CreateDirectory(Path.Combine(data, "keys")).FullName;
            for (byte replica = 0; replica < Federation.Replicas; replica++)
            {
                using var key = KeyPair.FromSecret(SHA256.HashData([replica]));
                KeyFile.Save(Path.Combine(keys, $"replica-{replica}.pem"), key);
            }

            var (count, warning) = await IncrementAndKillAsync(next, "--Pbft:FormatVersion=1");
            Assert.Equal(3, count);
            Assert.StartsWith("Remove the setting Pbft:FormatVersion", warning, StringComparison.Ordinal);
            Assert.Equal((4, null), await IncrementAndKillAsync(ThisRelease));
            Assert.Equal((104, null), await IncrementAndKillAsync(next));

            var before = FrozenFiles.Fingerprint(data);
            await ProgramProcess
                .Start(ThisRelease, [$"--Pbft:JournalDirectory={data}", "--Urls=http://127.0.0.1:0"])
                .AssertRefusesAsync(1, "FormatVersion 4 is newer than this build");
            Assert.Equal(before, FrozenFiles.Fingerprint(data));

            Assert.Equal((204, null), await IncrementAndKillAsync(next));
        }
        finally
        {
            Directory.Delete(data, recursive: true);
        }

        async Task<(long Count, string? Warning)> IncrementAndKillAsync(string program, params string[] settings)
        {
            await using var silo = await SiloProcess.StartAsync(
                [$"--Pbft:JournalDirectory={data}", .. settings],
                [],
                program
            );
            string[] target = ["--endpoint", $"{silo.Address}"];
            return (await IncrementAsync(target), await FindWarningAsync(target));
        }
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_recovery_keeps_the_old_version_and_an_import_takes_the_new()
    {
        var (next, console) = (await release.Silo, await release.Console);
        await using var old = await Federation.CreateAndStartAsync();
        var (backup, export) = (old.PathOf("old.pbft"), old.PathOf("old.jsonl"));
        await IncrementAsync("--config", old.PathOf("client"));
        await RunAsync("--config", old.PathOf("replica-0"), "backup", "--out", backup);
        await IncrementAsync("--config", old.PathOf("client"));
        await old.KillAllAsync();
        await RunAsync("backup", "verify", backup, "--cluster", old.PathOf(ConfigFolder.Cluster));
        await RunAsync("backup", "export", backup, "--out", export);

        var (count, warning) = await FoundAndIncrementAsync(
            "recover",
            $"--backup={backup}",
            $"--journal={old.JournalOf(0)}",
            $"--journal={old.JournalOf(1)}"
        );

        Assert.Equal(3, count);
        Assert.Contains("'pbft members propose --option FormatVersion=4'", warning, StringComparison.Ordinal);
        Assert.Equal(
            (101, null),
            await FoundAndIncrementAsync("import", "--service=KeyValueStore", $"--from={export}")
        );

        async Task<(long Count, string? Warning)> FoundAndIncrementAsync(string command, params string[] sources)
        {
            var (member, founded) = (old.PathOf($"{command}-member"), old.PathOf(command));
            var (port, httpPort) = Federation.FreePorts();
            await RunAsync(
                "keys",
                "member",
                "--name=ann",
                $"--address=127.0.0.1:{port}",
                $"--http-port={httpPort}",
                $"--out={member}"
            );
            await RunAsync([
                "cluster",
                command,
                .. sources,
                $"--member={Path.Combine(member, ConfigFolder.Member)}",
                $"--out={founded}",
                "--",
                "dotnet",
                next,
            ]);
            await RunAsync("keys", "sign", Path.Combine(founded, ConfigFolder.Cluster), "--config", member);
            await using var silo = ProgramProcess.Start(next, ["--config", member]);
            await silo.LineAsync("Serving.");
            return (await IncrementAsync("--config", member), await FindWarningAsync("--config", member));
        }

        async Task RunAsync(params string[] arguments)
        {
            await using var command = ProgramProcess.Start(console, arguments);
            Assert.True(await command.ExitAsync() == 0, command.Output + command.Errors);
        }
    }

    private static async Task<long> IncrementAsync(params string[] target)
    {
        var (exitCode, said) = await Federation.RunAsync([.. target, "--timeout", "50", "--json", "incr", "starts"]);
        Assert.True(exitCode == 0, said);
        return long.Parse($"{JsonElement.Parse(said).GetProperty("value")}", CultureInfo.InvariantCulture);
    }

    private static Task<string?> FindWarningAsync(Federation federation) =>
        FindWarningAsync("--config", federation.PathOf("client"));

    /// <summary>Returns the doctor's remedy for an old format version; null if there is no such finding.</summary>
    private static async Task<string?> FindWarningAsync(params string[] target)
    {
        JsonElement report = default;
        await Poll.UntilNoneAsync(async () =>
        {
            // While the cluster does not work, the doctor reports only the causes of that.
            var (exitCode, said) = await Federation.RunAsync([.. target, "--json", "doctor"]);
            if (exitCode == 1)
                return said;
            report = JsonElement.Parse(said);
            return null;
        });
        return report
            .GetProperty("findings")
            .EnumerateArray()
            .Where(static finding => finding.GetProperty("code").GetString() == "format-version")
            .Select(static finding => finding.GetProperty("remedy").GetString())
            .SingleOrDefault();
    }
}
