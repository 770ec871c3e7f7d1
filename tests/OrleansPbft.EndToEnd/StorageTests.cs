using System.Globalization;
using OrleansPbft.Admin;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// A federation whose state is larger than its caches survives kills and damaged files, and obeys its quota.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class StorageTests
{
    private const int ValueBytes = 32 << 10;
    private const int ValuesPerMiB = 32;

    private static readonly string[] SmallCache = ["--Pbft:StateCacheMiB=1"];

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Kills_under_writes_lose_nothing_that_was_acknowledged()
    {
        await using var federation = await Federation.CreateAsync(Federation.SmallWindow, SmallCache);
        await federation.StartAllAsync();
        await using var values = new Values(federation);
        await using var load = federation.BeginLoad(clients: 2);
        // Write enough that each replica saves its state, so that a restart does not only replay the journal.
        await values.AddAsync(mebibytes: 72);

        var writing = values.AddAsync(mebibytes: 4);
        await load.GoesOnAsync();
        await federation.KillAsync(1);
        await federation.StartAsync(1);
        await writing;
        await load.GoesOnAsync();
        await federation.KillAllAsync();
        Assert.All(Enumerable.Range(0, Federation.Replicas), replica => Assert.NotEmpty(TablesOf(federation, replica)));
        await federation.StartAllAsync();

        await load.GoesOnAsync();
        await federation.EndAsync(load);
        await values.VerifyAsync();
        Assert.All((await federation.StatusAsync()).Replicas, static replica =>
            Assert.Equal(0, replica.Health!.Storage!.Repairs)
        );
    }

    [Fact]
    public async Task A_state_transfer_shows_its_progress_and_resumes_after_a_kill()
    {
        await using var federation = await Federation.CreateAsync(Federation.SmallWindow, SmallCache);
        await federation.StartAllAsync(without: 3);
        await using var values = new Values(federation);
        await values.AddAsync(mebibytes: 96);

        // The first transfer may be of an earlier checkpoint, of which the peers' queued messages tell.
        federation.Begin(3);
        await Poll.UntilNoneAsync(async () =>
            await StorageOfAsync(federation, 3) is { TransferredBytes: > 0, TransferBytes: > 84 << 20 }
                ? null
                : $"replica 3 shows no transfer.\n{federation.Logs()}"
        );
        // RocksDB writes a table for every 16 MiB. The first is complete when the second begins.
        await Poll.UntilNoneAsync(() => Task.FromResult(TablesOf(federation, 3).Length > 1 ? null : "no tables"));
        await federation.KillAsync(3);
        await federation.StartAsync(3);

        var said = await federation[3].SaidAsync("has fetched the state at");
        Assert.InRange(long.Parse(said.Split(' ')[^2], CultureInfo.InvariantCulture), 1, 84L << 20);
        await federation.SettledAsync();
        await federation.KillAsync(0); // now there is no quorum without replica 3
        await values.VerifyAsync();
    }

    [Fact]
    public async Task A_corrupted_state_and_a_deleted_state_are_repaired_from_the_peers()
    {
        await using var federation = await Federation.CreateAsync(Federation.SmallWindow, SmallCache);
        await federation.StartAllAsync();
        await using var values = new Values(federation);
        await values.AddAsync(mebibytes: 4);
        // A new epoch saves the state, so a restart cannot rebuild these rows from the journal.
        await federation.DecideAsync([0, 1, 2], "members", "propose", "--option", "MaxStateMiB=100");
        await federation.SettledAsync();

        await federation.KillAsync(2);
        foreach (var table in TablesOf(federation, 2))
        {
            var bytes = await File.ReadAllBytesAsync(table, Cancelled);
            if (bytes.AsSpan().IndexOf(Values.Of(77)) is >= 0 and var at)
                bytes[at] ^= 1;
            await File.WriteAllBytesAsync(table, bytes, Cancelled);
        }

        await federation.StartAsync(2);
        await values.VerifyAsync();
        await federation[2].SaidAsync("has repaired its state");
        await federation.SettledAsync();
        Assert.Contains("has repaired it", (await federation.AskAsync("doctor")).Output, StringComparison.Ordinal);

        await federation.KillAsync(1);
        Directory.Delete(StateOf(federation, 1), recursive: true);
        await federation.StartAsync(1);
        await federation[1].SaidAsync("has fetched the state at");

        await federation.SettledAsync();
        Assert.DoesNotContain(
            "Replica 1 had damage",
            (await federation.AskAsync("doctor")).Output,
            StringComparison.Ordinal
        );
        await federation.KillAsync(0); // now a quorum needs both repaired replicas
        await values.VerifyAsync();
        await values.AddAsync(mebibytes: 1);
    }

    [Fact]
    public async Task An_epoch_raises_the_quota_while_the_state_is_full()
    {
        await using var federation = await Federation.CreateAsync(
            ["--option", "MaxStateMiB=1", "--option", "MaxMemberMiB=2"], // so that one client can fill the state
            Federation.Quick
        );
        await federation.StartAllAsync();
        await using var values = new Values(federation);
        await values.AddAsync(mebibytes: 1);
        Assert.Contains(
            StateQuota.Refusal,
            (await federation.AskAsync("put", "deed", "mine")).Output,
            StringComparison.Ordinal
        );

        await federation.DecideAsync([0, 1, 2], "members", "propose", "--option", "MaxStateMiB=2");

        Assert.Equal(0, (await federation.AskAsync("put", "deed", "mine")).ExitCode);
        await federation.SettledAsync();
        Assert.Contains(
            "The state takes 1.0 of 2 MiB.",
            (await federation.AskAsync("status")).Output,
            StringComparison.Ordinal
        );
        await values.VerifyAsync();
    }

    [Fact]
    public async Task Only_a_silo_that_is_durable_loads_RocksDB()
    {
        Requires.Linux("/proc");
        await using (var local = await SiloProcess.StartAsync())
        {
            await using var console = ProgramProcess.Start("Client", ["--endpoint", $"{local.Address}"]);
            await console.TypeLineAsync("put deed mine");
            await console.SaidAsync("deed = mine");
            Assert.Equal((false, false), (HasRocksDb(local.Process), HasRocksDb(console)));
        }

        await using var federation = await Federation.CreateAsync(Federation.SmallWindow);
        await federation.StartAllAsync();
        await using var values = new Values(federation);
        await values.AddAsync(mebibytes: 1);
        await federation.SettledAsync();

        Assert.True(HasRocksDb(federation[0]));

        static bool HasRocksDb(ProgramProcess process) =>
            File.ReadAllText($"/proc/{process.Id}/maps").Contains("librocksdb", StringComparison.Ordinal);
    }

    private static string StateOf(Federation federation, int replica) =>
        Path.Combine(federation.JournalOf(replica), RocksEngine.DirectoryName);

    private static string[] TablesOf(Federation federation, int replica) =>
        Directory.GetFiles(StateOf(federation, replica), "*.sst");

    private static async Task<StateStorageDocument?> StorageOfAsync(Federation federation, int replica) =>
        (await federation.StatusAsync()).Replicas[replica].Health?.Storage;

    /// <summary>Writes large values to the key-value store, and reads them back.</summary>
    private sealed class Values : IAsyncDisposable
    {
        private readonly KeyPair _keys;
        private readonly EpochFollower _connection;
        private readonly PbftClient _client;
        private readonly KeyValueClient _store;
        private int _count;

        public Values(Federation federation)
        {
            _keys = KeyFile.Load(federation.PathOf("client", ConfigFolder.ClientKey));
            _connection = federation.Connect(_keys);
            _client = _connection.CreateClient(_keys, new() { RequestTimeout = SafetyNet.Limit });
            _store = new(_client);
        }

        public static byte[] Of(int key)
        {
            var value = new byte[ValueBytes];
            new Random(key).NextBytes(value);
            return value;
        }

        public Task AddAsync(int mebibytes)
        {
            var first = _count;
            _count += mebibytes * ValuesPerMiB;
            return ForEachAsync(first, key => _store.PutAsync($"value/{key}", Of(key), null, Cancelled));
        }

        public Task VerifyAsync() => ForEachAsync(first: 0, async key =>
            {
                var answer = await _store.GetAsync($"value/{key}", ordered: false, Cancelled);
                Assert.True(answer.Result.Value.Span.SequenceEqual(Of(key)), $"value/{key} is wrong");
            });

        public async ValueTask DisposeAsync()
        {
            await _client.DisposeAsync();
            await _connection.DisposeAsync();
            _keys.Dispose();
        }

        private Task ForEachAsync(int first, Func<int, Task> use) =>
            Parallel.ForAsync(first, _count, new ParallelOptions { MaxDegreeOfParallelism = 8 }, async (key, _) =>
                await use(key)
            );
    }
}
