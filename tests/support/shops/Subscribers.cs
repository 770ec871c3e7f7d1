using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft;

namespace Shops;

public interface IBook : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task<string[]> Items();
}

public interface IAuditor : IReplicatedGrain, IGrainWithStringKey
{
    Task Follow(string shop);

    Task Leave();

    [ReadOnly]
    Task<string[]> Items();
}

/// <summary>The implicit subscriber of the shop that has the same key.</summary>
[ImplicitStreamSubscription(Shop.StreamNamespace)]
public sealed class Book : ReplicatedGrain, IBook, IAsyncObserver<Sale>
{
    private readonly List<string> _items = [];

    public Task<string[]> Items() => Task.FromResult(_items.ToArray());

    public Task OnNextAsync(Sale item, StreamSequenceToken? token = null) => Note(item.ToString());

    public Task OnErrorAsync(Exception ex) => Note("an error");

    private Task Note(string text)
    {
        _items.Add(text);
        return Task.CompletedTask;
    }
}

/// <summary>An explicit subscriber.</summary>
public sealed class Auditor : ReplicatedGrain, IAuditor
{
    private readonly List<Sale> _sales = [];
    private StreamSubscriptionHandle<Sale>? _subscription;

    public async Task Follow(string shop) =>
        _subscription = await this.GetStreamProvider("any")
            .GetStream<Sale>(Shop.StreamNamespace, shop)
            .SubscribeAsync(OnSale);

    public Task Leave() => _subscription!.UnsubscribeAsync();

    public Task<string[]> Items() => Task.FromResult(_sales.Select(static sale => sale.ToString()).ToArray());

    private Task OnSale(Sale sale, StreamSequenceToken? token)
    {
        _sales.Add(sale);
        return Task.CompletedTask;
    }
}
