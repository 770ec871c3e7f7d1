using System.Collections.Concurrent;
using Orleans.Streams;
using OrleansPbft.Client;
using OrleansPbft.Services;
using OrleansPbft.Tests;
using Shops;

namespace OrleansPbft.Lifecycle.Tests;

/// <summary>What a client keeps when it is restarted for a new cluster.</summary>
internal sealed class ClientRecords
{
    public ConcurrentQueue<Fact> Received { get; } = [];

    public ConcurrentDictionary<string, StreamSequenceToken> Tokens { get; } = [];

    public ConcurrentQueue<(string Shop, StreamSequenceToken Token)> RefusedTokens { get; } = [];
}

/// <summary>
/// A client of one cluster that observes all shops and subscribes to their streams. It has the classes of version 2,
/// with which it also reads what version 1 has written.
/// </summary>
internal sealed class ShopClient : IWatcher, IAsyncDisposable
{
    private readonly KeyPair _key;
    private readonly ClientRecords _records;
    private readonly Gate _gate;
    private readonly EpochFollower _connection;
    private readonly ConcurrentQueue<PbftClient> _sessions = [];
    private readonly CancellationTokenSource _ended = new();

    /// <param name="gate">Holds up the observer and the subscribers before they handle a sale.</param>
    public ShopClient(ClusterFile cluster, KeyPair key, ClientRecords records, Gate gate)
    {
        _key = key;
        _records = records;
        _gate = gate;
        _connection = FederationTransport.Connect(
            cluster,
            key,
            new() { MaxReconnectAfter = TimeSpan.FromMilliseconds(500) }
        );
        Session = OpenSession();
    }

    public PbftClient Session { get; }

    public PbftClient OpenSession()
    {
        var session = _connection.CreateClient(
            _key,
            new() { RequestTimeout = SafetyNet.Limit, MaxRetransmitAfter = TimeSpan.FromSeconds(1) }
        );
        _sessions.Enqueue(session);
        return session;
    }

    public async Task ListenAsync()
    {
        var observer = Session.GetGrainFactory().CreateObjectReference<IWatcher>(this);
        foreach (var shop in Model.ShopKeys)
        {
            await Session.GetGrain<IShop>(shop).Watch(observer);
            await SubscribeAsync(shop);
        }
    }

    public async Task OnSold(Sale sale)
    {
        await _gate.PassAsync(_ended.Token);
        _records.Received.Enqueue(new(Feature.Observer, "client", $"{sale}"));
    }

    /// <summary>Asks the grains what they have stored and received.</summary>
    public async Task<IEnumerable<Fact>> ReadGrainsAsync()
    {
        List<Task<IEnumerable<Fact>>> reads = [];
        foreach (var key in Model.ShopKeys)
        {
            var shop = Session.GetGrain<IShop>(key);
            var contents = shop.Contents();
            reads.Add(ReadAsync(Feature.State, key, contents));
            reads.Add(ReadAsync(Feature.Index, key, FindAsync(key, contents)));
            reads.Add(ReadAsync(Feature.History, key, ReadChangedSalesAsync(key)));
            reads.Add(ReadAsync(Feature.Reminder, key, shop.Ticks()));
            reads.Add(ReadAsync(Feature.OutboxCallback, key, shop.Outcomes()));
            reads.Add(ReadAsync(Feature.SubscribingGrain, key, Session.GetGrain<IBook>(key).Items()));
        }

        foreach (var (key, _) in Model.Auditors)
            reads.Add(ReadAsync(Feature.SubscribingGrain, key, Session.GetGrain<IAuditor>(key).Items()));
        return (await Task.WhenAll(reads)).SelectMany(static facts => facts);

        static async Task<IEnumerable<Fact>> ReadAsync(Feature feature, string holder, Task<string[]> texts) =>
            (await texts).Select(text => new Fact(feature, holder, text));
    }

    /// <summary>A token of a lost history must not become valid when the cluster has reached its numbers.</summary>
    public async Task AssertTokensStayRefusedAsync()
    {
        foreach (var (shop, token) in _records.RefusedTokens)
        {
            var first = new TaskCompletionSource<object>(TaskCreationOptions.RunContinuationsAsynchronously);
            await StreamOf(shop).SubscribeAsync((Sale sale, StreamSequenceToken? _) => Note(sale), Note, token);
            var answer = await first.Task.InTime();
            Assert.True(answer is PbftEventsExpiredException, $"{Feature.SubscribingClient}: {token} gives {answer}");

            Task Note(object itemOrError) => Task.FromResult(first.TrySetResult(itemOrError));
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync();
        foreach (var session in _sessions)
            await session.DisposeAsync();
        await _connection.DisposeAsync();
        _key.Dispose();
    }

    /// <summary>Names each query that finds a shop. There is none while the index is being filled.</summary>
    private async Task<string[]> FindAsync(string shop, Task<string[]> contents)
    {
        var summary = (await contents)[^1];
        try
        {
            var equal = await Session.FindKeysAsync<IShop>(new(nameof(Shop.Summary)), ValueRange.Of(summary));
            var all = await Session.FindKeysAsync<IShop>(new(nameof(Shop.Summary)), ValueRange.All);
            Assert.True(equal.Keys.Contains(shop), $"{Feature.Index}: '{summary}' does not find {shop}");
            return [summary, .. all.Keys.Where(key => key == shop).Select(static _ => "listed")];
        }
        catch (PbftIndexNotReadyException)
        {
            return [];
        }
    }

    private async Task<string[]> ReadChangedSalesAsync(string shop)
    {
        List<string> changes = [];
        for (long? after = 0; after is not null; )
        {
            var page = await Session.GetHistoryAsync<IShop>(
                shop,
                new()
                {
                    After = after,
                    OldestFirst = true,
                    Limit = 100,
                }
            );
            foreach (var entry in page.Entries)
                changes.AddRange(
                    entry
                        .Changes!.Where(static change => change.Name == "sales")
                        .Select(change => $"{entry.Method}: {change.Kind} {change.Key}".TrimEnd())
                );
            after = page.Next;
        }

        return [.. changes];
    }

    private IAsyncStream<Sale> StreamOf(string shop) =>
        Session.GetStreamProvider().GetStream<Sale>(Shop.StreamNamespace, shop);

    private async Task SubscribeAsync(string shop)
    {
        await StreamOf(shop).SubscribeAsync(OnItemAsync, OnErrorAsync, _records.Tokens.GetValueOrDefault(shop)!);

        async Task OnItemAsync(Sale sale, StreamSequenceToken? token)
        {
            await _gate.PassAsync(_ended.Token);
            _records.Tokens[shop] = token!;
            Note($"{sale}");
        }

        async Task OnErrorAsync(Exception failure)
        {
            if (failure is PbftEventsExpiredException refusal)
            {
                _records.RefusedTokens.Enqueue((shop, _records.Tokens[shop]));
                _records.Tokens[shop] = refusal.ResumeAfter.ToStreamToken();
                Note(Model.Refusal);
                await SubscribeAsync(shop);
            }
            else if (!_ended.IsCancellationRequested)
            {
                Note($"{failure}");
            }
        }

        void Note(string text) => _records.Received.Enqueue(new(Feature.SubscribingClient, shop, text));
    }
}
