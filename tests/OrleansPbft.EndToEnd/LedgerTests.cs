using System.Globalization;
using System.Text.Json;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>Receipts and an audit outlast everything that happens to a federation, up to its recovery.</summary>
[Trait("Category", "Nightly")]
[Collection(nameof(MembershipTests))]
public sealed class LedgerTests
{
    [Fact]
    public async Task Receipts_and_an_audit_survive_a_crash_a_state_transfer_and_the_replacement_of_all_founders()
    {
        await using var cluster = await Federation.CreateAsync(
            [.. Federation.SmallWindow, "--service", "Grains", "--option", "LedgerMiB=16"],
            Federation.Quick,
            program: "Register"
        );
        await cluster.StartAllAsync();
        await cluster[0].SaidAsync("of epoch 1"); // epoch 1 records the program in the configuration
        var (founding, copy) = (cluster.PathOf(ConfigFolder.Cluster), cluster.PathOf("audit"));
        await using var audit = ProgramProcess.Start(
            "Client",
            ["ledger", "audit", copy, "--follow", "--bodies", "--config", cluster.PathOf("client")]
        );
        var bolt = await IssueAsync("Bolt");

        await cluster.KillAllAsync();
        await cluster.StartAllAsync();
        await ProveAgainAsync(bolt, "Bolt");

        // Replica 3 misses more than the others keep in their logs. Once replica 2 is down, every quorum needs replica
        // 3.
        await cluster.KillAsync(3);
        var nut = await IssueAsync("Nut");
        await FillAsync(cluster, batches: 40);
        await cluster.StartAsync(3);
        await cluster[3].SaidAsync("has fetched the state at");
        await cluster.CaughtUpAsync(3);
        await cluster.KillAsync(2);
        Assert.Equal(["replica-0", "replica-1", "replica-3"], await ProveAgainAsync(nut, "Nut"));
        await cluster.StartAsync(2);

        for (var leaving = 0; leaving < Federation.Replicas; leaving++)
        {
            var joining = leaving + Federation.Replicas;
            var member = await cluster.PrepareMemberAsync(joining);
            await cluster.StartAsync(joining);
            await cluster.DecideAsync(
                [leaving + 1, leaving + 2, leaving + 3],
                "members",
                "replace",
                $"replica-{leaving}",
                member
            );
            await cluster[leaving].SaidAsync("This silo is safe to stop");
            await cluster.KillAsync(leaving);
            await cluster.CaughtUpAsync(joining);
            TrustClusterOf($"replica-{joining}");
            await IssueAsync($"Screw{joining}");
        }

        var signers = await ProveAgainAsync(bolt, "Bolt");
        Assert.All(signers, static name => Assert.Matches("^replica-[4-7]$", name));
        await VerifyAsync(cluster.PathOf("Bolt"), "Bolt", "--cluster", founding);
        string[] withNewKeys =
        [
            "ledger",
            "verify",
            cluster.PathOf("Bolt"),
            "--cluster",
            cluster.PathOf("replica-7", ConfigFolder.Cluster),
        ];
        Assert.Contains(
            "Ask for a new proof",
            (await Federation.RunAsync(withNewKeys)).Output,
            StringComparison.Ordinal
        );
        await RunAsync([.. withNewKeys, "--trust-retired-keys"]);
        await VerifyAsync(cluster.PathOf("Nut"), "Nut", "--audit", copy);
        Assert.Equal(bolt, await FindLastChangeAsync("Bolt"));
        audit.Signal(ProgramProcess.Interrupt);
        Assert.True(await audit.ExitAsync() == 0, audit.Errors);

        await cluster.SettledAsync();
        await cluster.AdministerAsync(7, "backup", "--out", cluster.PathOf("backup.pbft"));
        await cluster.KillAllAsync();
        await RunAsync("ledger", "receipt", $"{nut}", "--audit", copy, "--out", cluster.PathOf("archived"));
        await VerifyAsync(cluster.PathOf("archived"), "Nut", "--cluster", founding);

        await using var successor = await RecoverAsync(cluster, "successor");
        await successor.SaidAsync("of epoch 1");
        TrustClusterOf("successor");
        var recovered = cluster.PathOf("successor", ConfigFolder.Cluster);
        await AskAsync("call", "Certificate", "Bolt", "Revoke", "Rusty", "--receipt", cluster.PathOf("revoked"));
        var revoked = await RunAsync("ledger", "verify", cluster.PathOf("revoked"), "--cluster", recovered);
        Assert.Equal(revoked.GetProperty("index").GetInt64(), await FindLastChangeAsync("Bolt"));

        // The history has outlived the old ledger, and its proof names the earlier cluster.
        var proof = cluster.PathOf("issued.tlog-proof");
        await AskAsync("grains", "prove", "Certificate", "Bolt", "1", proof, "--events");
        var shown = await AskAsync("ledger", "verify", proof);
        var issued = shown.GetProperty("history").GetProperty("entries")[0];
        Assert.Equal("Bolt", issued.GetProperty("events")[0].GetProperty("data").GetProperty("part").GetString());
        Assert.NotEqual(shown.GetProperty("cluster").GetString(), issued.GetProperty("cluster").GetString());

        Assert.True(revoked.GetProperty("index").GetInt64() < PinnedSize() - 40);
        Assert.Contains(
            "Give it a new folder.",
            (await cluster.AskAsync("ledger", "audit", copy)).Output,
            StringComparison.Ordinal
        );
        await AskAsync("ledger", "audit", cluster.PathOf("new-audit"));
        var foreign = await Federation.RunAsync("ledger", "verify", cluster.PathOf("Bolt"), "--cluster", recovered);
        Assert.Contains("The receipt is from the log", foreign.Output, StringComparison.Ordinal);

        async Task<JsonElement> AskAsync(params string[] arguments) =>
            JsonOf(await cluster.AskAsync([.. arguments, "--json"]));

        // Saves the receipt under the part's name, and waits until the audit has the entry. Returns its index.
        async Task<long> IssueAsync(string part)
        {
            var answer = await AskAsync(
                "call",
                "Certificate",
                part,
                "Issue",
                part,
                "2030-12-31",
                "--receipt",
                cluster.PathOf(part)
            );
            var index = answer.GetProperty("ledgerIndex").GetInt64();
            await Poll.UntilNoneAsync(() =>
                Task.FromResult(PinnedSize() > index ? null : $"The audit lacks {part}:\n{audit.Output}{audit.Errors}")
            );
            return index;
        }

        // Gets a new receipt of an old entry, and verifies it from the founding document. Returns its signers.
        async Task<string[]> ProveAgainAsync(long index, string part)
        {
            var file = cluster.PathOf(Path.GetRandomFileName());
            await AskAsync("ledger", "receipt", $"{index}", "--out", file);
            return (await VerifyAsync(file, part, "--cluster", founding))
                .GetProperty("signers")
                .Deserialize<string[]>()!;
        }

        async Task<long> FindLastChangeAsync(string part)
        {
            var newest = (await AskAsync("grains", "history", "Certificate", part)).GetProperty("entries")[0];
            var found = await AskAsync(
                "ledger",
                "find",
                $"{newest.GetProperty("sequence")}.{newest.GetProperty("operation")}"
            );
            return found.GetProperty("index").GetInt64();
        }

        long PinnedSize() =>
            Path.Combine(copy, "checkpoint") is var checkpoint && File.Exists(checkpoint)
                ? long.Parse(File.ReadLines(checkpoint).ElementAt(1), CultureInfo.InvariantCulture)
                : 0;

        // Updates the client's cluster file, because a new console process must reach at least one member that the file
        // lists.
        void TrustClusterOf(string member) =>
            File.Copy(
                cluster.PathOf(member, ConfigFolder.Cluster),
                cluster.PathOf("client", ConfigFolder.Cluster),
                overwrite: true
            );
    }

    private static async Task FillAsync(Federation cluster, int batches)
    {
        using var key = KeyFile.Load(cluster.PathOf("client", ConfigFolder.ClientKey));
        await using var connection = cluster.Connect(key);
        await using var client = connection.CreateClient(key, new() { RequestTimeout = SafetyNet.Limit });
        for (var i = 0; i < batches; i++)
            await client.SubmitAsync("filler"u8.ToArray(), TestContext.Current.CancellationToken);
    }

    /// <summary>Founds a cluster of one member from the backup, and starts it.</summary>
    private static async Task<ProgramProcess> RecoverAsync(Federation old, string name)
    {
        var ((port, httpPort), folder) = (Federation.FreePorts(), old.PathOf(name));
        await RunAsync(
            "keys",
            "member",
            "--name",
            name,
            "--address",
            $"127.0.0.1:{port}",
            "--http-port",
            $"{httpPort}",
            "--out",
            folder
        );
        var (exitCode, output) = await Federation.RunAsync(
            "cluster",
            "recover",
            "--backup",
            old.PathOf("backup.pbft"),
            "--journal",
            old.JournalOf(6),
            "--member",
            Path.Combine(folder, ConfigFolder.Member),
            "--out",
            old.PathOf("recovered"),
            "--",
            "dotnet",
            ProgramProcess.PathOf(old.Program)
        );
        Assert.True(exitCode == 0, output);
        await RunAsync("keys", "sign", old.PathOf("recovered", ConfigFolder.Cluster), "--config", folder);
        return ProgramProcess.Start(old.Program, ["--config", folder]);
    }

    private static async Task<JsonElement> VerifyAsync(string receipt, string part, string trust, string trusted)
    {
        var proven = await RunAsync("ledger", "verify", receipt, trust, trusted);
        Assert.Equal(
            $"Certificate[\"{part}\"].Issue(part: \"{part}\", validUntil: \"2030-12-31\")",
            proven.GetProperty("call").GetString()
        );
        return proven;
    }

    private static async Task<JsonElement> RunAsync(params string[] arguments) =>
        JsonOf(await Federation.RunAsync([.. arguments, "--json"]));

    /// <summary>Asserts that the console has succeeded. Its notices follow its JSON.</summary>
    private static JsonElement JsonOf((int ExitCode, string Output) run)
    {
        Assert.True(run.ExitCode == 0, run.Output);
        return JsonElement.Parse(run.Output[..(run.Output.IndexOf("\n}", StringComparison.Ordinal) + 2)]);
    }
}
