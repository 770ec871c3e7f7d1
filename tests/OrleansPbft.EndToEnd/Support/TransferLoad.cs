using System.Diagnostics;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Cryptography;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Steady transfers between a few accounts. Each caller pays from its own account, which counts its payments, so a call
/// that is lost or runs twice shows in the next answer. Every tenth call reads the sum. No call may fail.
/// </summary>
internal sealed class TransferLoad : IAsyncDisposable
{
    /// <summary>The first version of the application. Accounts may be overdrawn, so their sum is 0.</summary>
    public const string FirstVersion = """
        using OrleansPbft.ReplicatedGrains;

        return OrleansPbft.Silo.PbftHost.Run(args);

        public interface IAccount : IReplicatedGrain, IGrainWithStringKey
        {
            Task<long> Pay(string to, long cents);
            Task<long> Add(long cents);
            Task<long> Sum(int accounts);
            Task<int> Version();
        }

        [GenerateSerializer]
        public sealed class AccountState
        {
            [Id(0)] public long Payments { get; set; }
            [Id(1)] public long Cents { get; set; }
        }

        public sealed class Account : ReplicatedGrain<AccountState>, IAccount
        {
            public Task<int> Version() => Task.FromResult(1);

            public Task<long> Add(long cents) => Task.FromResult(State.Cents += cents);

            public async Task<long> Pay(string to, long cents)
            {
                await Add(-cents);
                await GrainFactory.GetGrain<IAccount>(to).Add(cents);
                return ++State.Payments;
            }

            public async Task<long> Sum(int accounts)
            {
                long sum = 0;
                for (var i = 0; i < accounts; i++)
                    sum += await GrainFactory.GetGrain<IAccount>($"{i}").Add(0);
                return sum;
            }
        }
        """;

    private const int Callers = 4;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200); // up to eight silos share the machine

    private readonly Federation _cluster;
    private readonly KeyPair _keys;
    private readonly ClusterConnection _connection;
    private readonly CancellationTokenSource _end = new();
    private readonly Task[] _callers;
    private readonly Lock _gate = new();
    private TimeSpan _slowest; // under _gate
    private long _payments;

    public TransferLoad(Federation cluster)
    {
        _cluster = cluster;
        _keys = KeyFile.Load(cluster.PathOf("client", ConfigFolder.ClientKey));
        _connection = cluster.Connect(_keys);
        _callers = [.. Enumerable.Range(0, Callers).Select(i => Task.Run(() => RunAsync(i)))];
    }

    /// <summary>The second version keeps euros. It migrates each state when it is next used.</summary>
    public static string SecondVersion { get; } =
        FirstVersion
            .Replace("FromResult(1)", "FromResult(2)", StringComparison.Ordinal)
            .Replace(
                "Cents { get; set; }",
                "Cents { get; set; }\n[Id(2)] public decimal? Euros { get; set; }",
                StringComparison.Ordinal
            )
            .Replace(
                "Task.FromResult(State.Cents += cents);",
                "Task.FromResult((long)((State.Euros = (State.Euros ?? State.Cents / 100m) + cents / 100m) * 100));",
                StringComparison.Ordinal
            );

    /// <summary>How many payments were acknowledged so far.</summary>
    public long Payments => Interlocked.Read(ref _payments);

    /// <summary>Waits for more payments. Returns how long the slowest call took since the last time.</summary>
    public async Task<TimeSpan> GoesOnAsync()
    {
        var goal = Payments + 20;
        await Poll.UntilNoneAsync(async () =>
        {
            if (Array.Find(_callers, static caller => caller.IsFaulted) is { } failed)
                Assert.Fail($"{failed.Exception!.InnerException}\n{_cluster.Logs()}");
            return Payments >= goal ? null : $"{Payments} payments, not {goal}";
        });
        lock (_gate)
        {
            (var slowest, _slowest) = (_slowest, default);
            return slowest;
        }
    }

    /// <summary>Lets the callers finish, and throws what they have found.</summary>
    public async Task EndAsync()
    {
        await _end.CancelAsync();
        await Task.WhenAll(_callers).InTime();
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _connection.DisposeAsync();
        // Their results were checked before, or the test has failed already.
        await ((Task)Task.WhenAll(_callers)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _keys.Dispose();
        _end.Dispose();
    }

    private async Task RunAsync(int account)
    {
        await using var client = _connection.CreateClient(_keys, new() { RequestTimeout = SafetyNet.Limit / 2 });
        var grains = new GrainClient(client);
        for (var payments = 1; !_end.IsCancellationRequested; payments++)
        {
            Assert.Equal(payments, await CallAsync($"{account}", "Pay", $"{(account + 1) % Callers}", account + 1));
            Interlocked.Increment(ref _payments);
            if (payments % 10 == 0)
                Assert.Equal(0, await CallAsync("auditor", "Sum", Callers));
            await Task.Delay(Pause);
        }

        async Task<long> CallAsync(string key, string method, params object[] arguments)
        {
            var began = Stopwatch.GetTimestamp();
            var answer = await grains.AskAsync(
                new(
                    "Account",
                    key,
                    method,
                    [.. arguments.Select(static one => JsonSerializer.SerializeToElement(one))]
                ),
                isReadOnly: false,
                CancellationToken.None
            );
            var took = Stopwatch.GetElapsedTime(began);
            lock (_gate)
                _slowest = took > _slowest ? took : _slowest;
            return answer.Value.GetInt64();
        }
    }
}
