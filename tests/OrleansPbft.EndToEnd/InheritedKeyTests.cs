using System.Text.Json;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// The key of a member's silo begins a payroll of one-way calls, and subscribes a board to rates. Both need its role.
/// No later cluster lists that key.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class InheritedKeyTests : IDisposable
{
    private const string Member = "replica-0";

    private const string Source = """
        using Microsoft.AspNetCore.Authorization;
        using Orleans.Concurrency;
        using Orleans.Streams;
        using OrleansPbft;

        return PbftHost.Run(args);

        namespace Payrolls
        {
            public interface IPayroll : IReplicatedGrain, IGrainWithStringKey
            {
                Task Begin();
                [OneWay, Authorize(Roles = "teller")] Task PayNext();
                Task End();
                [ReadOnly] Task<long> Paid();
            }

            public sealed class Payroll : ReplicatedGrain, IPayroll
            {
                private long _paid;
                private bool _hasEnded;

                public Task Begin() => GrainFactory.GetGrain<IPayroll>(Key).PayNext();
                public Task PayNext() { _paid++; return _hasEnded ? Task.CompletedTask : Begin(); }
                public Task End() => Task.FromResult(_hasEnded = true);
                public Task<long> Paid() => Task.FromResult(_paid);
            }

            public interface IRates : IReplicatedGrain { Task Set(int rate); }

            [AllowRead(GrainData.Events, Roles = "teller")]
            public sealed class Rates : ReplicatedGrain, IRates
            {
                public Task Set(int rate) => this.GetStreamProvider("any").GetStream<int>("rates", Key).OnNextAsync(rate);
            }

            public interface IBoard : IReplicatedGrain { Task Follow(); [ReadOnly] Task<string> Last(); }

            public sealed class Board : ReplicatedGrain, IBoard
            {
                private string _last = "";

                public Task Follow() => this.GetStreamProvider("any").GetStream<int>("rates", "eur").SubscribeAsync(OnRate, OnError);
                public Task<string> Last() => Task.FromResult(_last);

                private Task OnRate(int rate, StreamSequenceToken? token) => Task.FromResult(_last = $"{rate}");
                private Task OnError(Exception error) => Task.FromResult(_last = "refused");
            }
        }
        """;

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-inherited-");
    private string _program = "";

    public void Dispose() => _root.Delete(recursive: true);

    [Fact]
    public async Task Stored_work_keeps_its_rights_through_recoveries_and_an_import_until_a_quorum_removes_its_key()
    {
        _program = await SiloBuild.BuildAsync(_root, "payrolls", Source, "1.0.0");
        var proof = (await RunAsync("keys", "consent", "--create", PathOf("bank.pem"), "bank", "--authority")).Trim();
        var domain = $"--role-authority=domain=bank member={Member} keys={proof} roles=teller";
        await using var old = await Federation.CreateAsync(["--service", "Grains", domain], program: _program);
        await old.StartAllAsync();
        var (silo, siloKey) = (old.PathOf(Member), old.PathOf(Member, ConfigFolder.ClientKey));
        var teller = $"{old.File.Current.Clients.Single(static client => client.Name == Member).Key.ClientId}";
        var consent = (await RunAsync("keys", "consent", siloKey, "web@bank")).Trim();
        await RunAsync(
            "--config",
            silo,
            "--key",
            PathOf("bank.pem"),
            "grains",
            "roles",
            "set",
            consent,
            "web@bank",
            "teller"
        );
        await CallAsync(silo, "Board", "a", "Follow");
        await CallAsync(silo, "Payroll", "may", "Begin");
        await RunAsync("--config", silo, "backup", "--out", PathOf("busy.pbft"));
        await CallAsync(silo, "Payroll", "may", "End");
        await old.SettledAsync();
        await old.KillAllAsync();

        var busy = await FoundAsync("busy", "recover", "--backup", PathOf("busy.pbft"), "--inherit-key", teller);
        await using (await StartAsync(busy))
        {
            var paid = await CallAsync(busy, "Payroll", "may", "Paid");
            await Poll.UntilNoneAsync(async () =>
                await CallAsync(busy, "Payroll", "may", "Paid") == paid ? $"The payroll has stopped at {paid}." : null
            );
        }

        var journals = Enumerable
            .Range(0, Federation.Replicas)
            .Select(replica => $"--journal={old.JournalOf(replica)}");
        var lossless = await FoundAsync("lossless", ["recover", .. journals]);
        await using (await StartAsync(lossless))
        {
            await AssertBoardShowsAsync(lossless, rate: "1", "1");
            var (exitCode, refusal) = await Federation.RunAsync([
                "--config",
                lossless,
                "--key",
                siloKey,
                "call",
                "Board",
                "a",
                "Last",
            ]);
            Assert.NotEqual(0, exitCode);
            Assert.Contains($"{teller} is not on its list", refusal, StringComparison.Ordinal);
            await RunAsync("--config", lossless, "backup", "--out", PathOf("quiet.pbft"));
        }

        await RunAsync("backup", "export", PathOf("quiet.pbft"), "--out", PathOf("quiet.jsonl"));
        var imported = await FoundAsync("imported", "import", "--from", PathOf("quiet.jsonl"), domain);
        await using (await StartAsync(imported))
        {
            await AssertBoardShowsAsync(imported, rate: "2", "2");
            var list = JsonElement.Parse(await RunAsync("--config", imported, "--json", "keys", "list"));
            Assert.Empty(JsonFields.Problems("keys list", list));
            Assert.Contains(teller, $"{list.GetProperty("inherited")}", StringComparison.Ordinal);

            await RunAsync("--config", imported, "members", "propose", "--remove-inherited-key", teller);
            await Poll.UntilNoneAsync(async () =>
                await RunAsync("--config", imported, "keys", "list") is var left
                && left.Contains(teller, StringComparison.Ordinal)
                    ? left
                    : null
            );
            await AssertBoardShowsAsync(imported, rate: "3", "refused");
        }
    }

    private static async Task AssertBoardShowsAsync(string member, string rate, string expected)
    {
        await CallAsync(member, "Rates", "eur", "Set", rate);
        await Poll.UntilNoneAsync(async () =>
            await CallAsync(member, "Board", "a", "Last") is var last && last == expected ? null : last
        );
    }

    private static async Task<string> CallAsync(string member, params string[] call) =>
        JsonElement
            .Parse(await RunAsync(["--config", member, "--json", "call", .. call]))
            .TryGetProperty("result", out var result)
            ? $"{result}"
            : "";

    private static async Task<string> RunAsync(params string[] arguments)
    {
        var (exitCode, output) = await Federation.RunAsync(arguments);
        Assert.True(exitCode == 0, $"{string.Join(' ', arguments)}: {output}");
        return output;
    }

    /// <summary>Founds a cluster of one member, and returns that member's folder.</summary>
    private async Task<string> FoundAsync(string name, params string[] command)
    {
        var (folder, output, (port, httpPort)) = (PathOf(name), PathOf($"{name}-founding"), Federation.FreePorts());
        await RunAsync(
            "keys",
            "member",
            $"--name={Member}",
            $"--address=127.0.0.1:{port}",
            $"--http-port={httpPort}",
            $"--out={folder}"
        );
        await RunAsync([
            "cluster",
            .. command,
            $"--member={Path.Combine(folder, ConfigFolder.Member)}",
            $"--out={output}",
            "--",
            "dotnet",
            _program,
        ]);
        await RunAsync("keys", "sign", Path.Combine(output, ConfigFolder.Cluster), "--config", folder);
        return folder;
    }

    private async Task<ProgramProcess> StartAsync(string member)
    {
        var silo = ProgramProcess.Start(_program, ["--config", member]);
        await silo.SaidAsync("of epoch 1");
        return silo;
    }

    private string PathOf(string name) => Path.Combine(_root.FullName, name);
}
