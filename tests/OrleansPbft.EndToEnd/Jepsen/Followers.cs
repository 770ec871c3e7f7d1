using System.Collections.Concurrent;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Streams;
using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>A subscriber of the stream of transfers, and a projection of the accounts. Both run through all faults.</summary>
internal sealed class Followers : IAsyncObserver<KeyValuePair<string, long>>, IAsyncDisposable
{
    private readonly KeyPair _key;
    private readonly EpochFollower _connection;
    private readonly PbftClient _client;
    private readonly IHost _host;
    private readonly ConcurrentDictionary<string, long> _counters = [];
    private readonly ConcurrentQueue<string> _problems = [];
    private StreamSubscriptionHandle<KeyValuePair<string, long>>? _subscription;

    public Followers(Federation cluster, string folder)
    {
        _key = KeyFile.Load(cluster.PathOf("client", ConfigFolder.ClientKey));
        _connection = cluster.Connect(_key);
        _client = _connection.CreateClient(_key);
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton<IPbftClient>(_client);
        builder.Services.AddPbftProjection<Books>(
            static projection =>
                projection
                    .From<IAccount>()
                    .MapState("state", static (string _, AccountState state) => new AccountRow { Cents = state.Cents }),
            options => options.UseSqlite($"Data Source={Path.Combine(folder, "projection.db")}")
        );
        _host = builder.Build();
    }

    internal interface IAccount : IReplicatedGrain, IGrainWithStringKey;

    public long Items => _counters.Values.Sum();

    /// <summary>How often the cluster was away for so long that the subscription ended.</summary>
    public int Resumptions { get; private set; }

    public async Task StartAsync()
    {
        await using (var books = Open())
            await books.Database.EnsureCreatedAsync();
        await _host.StartAsync();
        _subscription = await _client
            .GetStreamProvider()
            .GetStream<KeyValuePair<string, long>>("transfers", "all")
            .SubscribeAsync(this);
    }

    /// <summary>
    /// Asserts that the subscriber and the projection have, or soon get, every transfer that a client has seen.
    /// </summary>
    public async Task CheckAsync(Operation[] history)
    {
        await _host
            .Services.GetRequiredService<Projection<Books>>()
            .WaitUntilCurrentAsync()
            .WaitAsync(Testbed.RecoveryLimit);
        await using var books = Open();
        var rows = await books.Accounts.ToDictionaryAsync(static row => row.GrainKey, static row => row.Cents);
        Assert.Empty(TransferLoad.FindMissing(history, rows, "Projection"));
        await Poll.UntilNoneAsync(
            async () =>
                _problems.IsEmpty ? TransferLoad.FindMissing(history, _counters, "Stream").FirstOrDefault() : null,
            Testbed.RecoveryLimit
        );
        Assert.Empty(_problems);
    }

    /// <summary>Each transfer has the next value of its counter, so a gap, a repetition and a wrong order all show.</summary>
    public Task OnNextAsync(KeyValuePair<string, long> item, StreamSequenceToken? token = null)
    {
        if (_counters.GetValueOrDefault(item.Key) is var last && item.Value != last + 1)
            _problems.Enqueue($"Stream: {item.Key} has {item.Value} after {last}.");
        _counters[item.Key] = item.Value;
        return Task.CompletedTask;
    }

    public async Task OnErrorAsync(Exception ex)
    {
        if (ex is PbftTimeoutException or PbftConnectionException or PbftBusyException or PbftSessionLostException)
            (_subscription, Resumptions) = (await _subscription!.ResumeAsync(this), Resumptions + 1);
        else
            _problems.Enqueue($"Stream: {ex}");
    }

    public async ValueTask DisposeAsync()
    {
        await (_subscription?.UnsubscribeAsync() ?? Task.CompletedTask);
        await _host.StopAsync().InTime();
        _host.Dispose();
        await _client.DisposeAsync();
        await _connection.DisposeAsync();
        _key.Dispose();
    }

    private Books Open() => _host.Services.GetRequiredService<IDbContextFactory<Books>>().CreateDbContext();

    internal sealed class AccountState
    {
        [Id(1)]
        public long Cents { get; set; }
    }

    internal sealed class AccountRow : ProjectedRow
    {
        public long Cents { get; init; }
    }

    internal sealed class Books(DbContextOptions<Books> options) : DbContext(options)
    {
        public DbSet<AccountRow> Accounts => Set<AccountRow>();

        public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
    }
}
