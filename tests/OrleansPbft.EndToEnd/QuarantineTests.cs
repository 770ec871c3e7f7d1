using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// A federation whose grains hang or end their processes, under a supervisor
/// (docs/guides/health.md#deal-with-a-call-that-hangs).
/// </summary>
[Trait("Category", "Nightly")]
[Collection(nameof(MembershipTests))]
public sealed class QuarantineTests(ITestOutputHelper output) : IDisposable
{
    private const string Source = """
        using OrleansPbft;

        return PbftHost.Run(args);

        public interface IFaultyGrain : IReplicatedGrain, IGrainWithStringKey
        {
            Task<int> Add();
            Task Hang();
            Task<int> AddAndKill(int process);
            [Orleans.Concurrency.ReadOnly] Task Crash();
        }

        public sealed class FaultyGrain : ReplicatedGrain, IFaultyGrain
        {
            private int _count;

            public Task<int> Add() => Task.FromResult(++_count);

            [Trusted]
            public Task<int> AddAndKill(int process)
            {
                if (process == Environment.ProcessId)
                    System.Diagnostics.Process.GetCurrentProcess().Kill();
                Thread.Sleep(200); // so that the victim begins its trial before the others have finished
                return Add();
            }

            [Trusted]
            public Task Hang()
            {
        #if FAULTY
                Thread.Sleep(Timeout.Infinite);
        #endif
                return Task.CompletedTask;
            }

            [Trusted]
            public Task Crash()
            {
        #if FAULTY
                System.Diagnostics.Process.GetCurrentProcess().Kill();
        #endif
                return Task.CompletedTask;
            }
        }
        """;

    private static readonly int[] Members = [0, 1, 2, 3];

    /// <summary>The limit for a step that includes several starts of all silos.</summary>
    private static readonly TimeSpan Limit = 3 * SafetyNet.Limit;

    private readonly DirectoryInfo _builds = Directory.CreateTempSubdirectory("orleanspbft-builds-");
    private readonly int[] _restarts = new int[Members.Length];

    public void Dispose() => _builds.Delete(recursive: true);

    [Fact]
    public async Task The_cluster_keeps_working_and_can_be_upgraded_while_calls_keep_hanging_or_crashing()
    {
        var faulty = await SiloBuild.BuildAsync(_builds, "faulty", $"#define FAULTY\n{Source}", "1.0.0");
        var repaired = await SiloBuild.BuildAsync(_builds, "repaired", Source, "1.0.1");
        await using var cluster = await Federation.CreateAsync(
            ["--service", "Grains", "--option", "LedgerMiB=16"],
            program: faulty
        );
        await cluster.StartAllAsync();
        await cluster[0].SaidAsync("of epoch 1"); // epoch 1 records the program in the configuration
        var founders = cluster.Newest().Current.Members.Select(static member => member.IdentityKey).ToArray();
        using var keys = KeyFile.Load(cluster.PathOf("client", ConfigFolder.ClientKey));
        await using var connection = cluster.Connect(keys);
        await using var client = connection.CreateClient(keys, new() { RequestTimeout = Limit });
        var grains = new GrainClient(client);
        Assert.Equal(1, await AddAsync());
        await AuditAsync();

        // An ordered call ends each silo twice. A call of another grain ends each once more. Reads are refused too.
        await CrashAsync("a", "one grain");
        await CrashAsync("b", "any grain");
        Assert.False(await SucceedsAsync("c", "Crash", isRead: true));
        Assert.False(await SucceedsAsync("a", "Hang"));
        await Task.WhenAll(Members.Select(member => cluster[member].SaidAsync("A call of FaultyGrain.Hang hangs")));
        Assert.Equal(2, await AddAsync());
        await AssertOperatorSeesAndEndsAsync(cluster, "FaultyGrain.Hang");

        var attack = CallUntilRepairedAsync();
        foreach (var member in Members)
            await cluster.AdministerAsync(member, "cluster", "upgrade", "check", "--", "dotnet", repaired);
        var proposal = await cluster.AdministerAsync(0, "cluster", "upgrade", "propose");
        cluster.Program = repaired;
        await SuperviseAsync(cluster, Task.WhenAll(attack, ApproveAsync(proposal.GetProperty("id").GetString()!)));

        output.WriteLine($"{await attack} pairs of calls were refused during the upgrade.");
        Assert.All(_restarts, static restarts => Assert.InRange(restarts, 3, 4)); // the fourth is for the upgrade
        Assert.Equal(3, await AddAsync());
        Assert.Equal(founders, cluster.Newest().Current.Members.Select(static member => member.IdentityKey));
        await AuditAsync(); // fails unless this is the same cluster, and its ledger extends the earlier copy
        await SuperviseAsync(cluster, cluster.SettledAsync());

        async Task<JsonElement> CallAsync(string key, string method, bool isRead = false) =>
            (
                await grains.AskAsync(
                    new("FaultyGrain", key, method, []),
                    isRead,
                    TestContext.Current.CancellationToken
                )
            ).Value;

        async Task<int> AddAsync() => (await CallAsync("a", "Add")).GetInt32();

        async Task<bool> SucceedsAsync(string key, string method, bool isRead = false)
        {
            try
            {
                await CallAsync(key, method, isRead);
                return true;
            }
            catch (PbftOperationException failure) when (failure.Status == ExecutionStatus.NotFinished)
            {
                return false;
            }
        }

        // Three silos suffice to fail a call, so the call is repeated until the fourth has tried it too.
        Task CrashAsync(string key, string grains) =>
            SuperviseAsync(
                cluster,
                Poll.UntilNoneAsync(
                    async () =>
                    {
                        Assert.False(await SucceedsAsync(key, "Crash"));
                        var doctor = await Federation.RunAsync("doctor", "--config", cluster.PathOf("replica-0"));
                        return doctor.Output.Contains(
                            $"0, 1, 2, 3 have FaultyGrain.Crash of {grains}",
                            StringComparison.Ordinal
                        )
                            ? null
                            : cluster.Logs();
                    },
                    Limit
                )
            );

        async Task<int> CallUntilRepairedAsync()
        {
            var refused = 0;
            while (
                await Task.WhenAll(SucceedsAsync($"{refused}", "Crash"), SucceedsAsync("a", "Hang")) is not [true, true]
            )
            {
                refused++;
                await Task.Delay(TimeSpan.FromMilliseconds(500), TestContext.Current.CancellationToken);
            }

            return refused;
        }

        async Task ApproveAsync(string id)
        {
            await cluster.AdministerAsync(1, "members", "approve", id);
            await cluster.AdministerAsync(2, "members", "approve", id);
        }

        async Task AuditAsync()
        {
            var (exitCode, text) = await cluster.AskAsync("ledger", "audit", cluster.PathOf("audit"));
            Assert.True(exitCode == 0, text);
        }
    }

    [Fact]
    public async Task Kills_of_one_silo_at_a_time_put_no_method_in_quarantine()
    {
        var program = await SiloBuild.BuildAsync(_builds, "sound", Source, "1.0.0");
        await using var cluster = await Federation.CreateAsync(["--service", "Grains"], program: program);
        await cluster.StartAllAsync();
        await cluster[0].SaidAsync("of epoch 1");
        var coins = 0;

        foreach (var isPrimary in (bool[])[false, false, true, true, false, true])
        {
            var victim = ((await cluster.StatusAsync()).Primary + (isPrimary ? 0 : 1)) % Members.Length;
            while (!cluster[victim].HasExited)
            {
                var call = await cluster.AskAsync("call", "FaultyGrain", "a", "AddAndKill", $"{cluster[victim].Id}");
                Assert.StartsWith($"{++coins}\n", call.Output, StringComparison.Ordinal);
            }

            await cluster.KillAsync(victim);
            await cluster.StartAsync(victim);
            await cluster[victim].SaidAsync("has proved harmless");
            await cluster.SettledAsync();
        }

        Assert.All((await cluster.StatusAsync()).Replicas, static replica => Assert.Empty(replica.Health!.Quarantines));
    }

    private static async Task AssertOperatorSeesAndEndsAsync(Federation cluster, string method)
    {
        var forStranger = (await cluster.StatusAsync()).Replicas[3].Health!.Quarantines;
        Assert.NotEmpty(forStranger);
        Assert.DoesNotContain("FaultyGrain", string.Concat(forStranger), StringComparison.Ordinal);
        string[] asMember = ["--config", cluster.PathOf("replica-3")];
        foreach (var command in (string[])["status", "doctor"])
            Assert.Matches(
                $"Replicas 0, 1, 2, 3 have {method}",
                (await Federation.RunAsync([command, .. asMember])).Output
            );

        using var api = await cluster.ApiOfAsync(3);
        string[] end = ["grains", "quarantine", "end", method, "--endpoint", $"{api.BaseAddress}"];
        Assert.Equal(0, (await Federation.RunAsync(end)).ExitCode);

        Assert.Equal(3, (await Federation.RunAsync(end)).ExitCode);
        Assert.Matches($"Replicas 0, 1, 2 have {method}", (await Federation.RunAsync(["doctor", .. asMember])).Output);
    }

    /// <summary>Restarts each silo that ends, until some work is done.</summary>
    private async Task SuperviseAsync(Federation cluster, Task work)
    {
        await Poll.UntilNoneAsync(
            async () =>
            {
                foreach (var member in Members.Where(member => cluster[member].HasExited))
                {
                    await using var ended = cluster[member];
                    output.WriteLine($"Silo {member} has ended with {await ended.ExitAsync()}.");
                    Assert.True(++_restarts[member] <= 4, cluster.Logs());
                    cluster.Begin(member);
                }

                return work.IsCompleted ? null : cluster.Logs();
            },
            Limit
        );
        await work;
    }
}
