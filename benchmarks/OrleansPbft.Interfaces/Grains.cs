using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;

namespace OrleansPbft.Interfaces;

/// <summary>Counts whatever reaches it, so that the report can tell when background work is done.</summary>
public interface ITally : IReplicatedGrain, IGrainWithStringKey
{
    Task<long> Add(long units);

    [ReadOnly]
    Task<long> Total();

    Task<int> Measure(int[] numbers);

    [ReadOnly]
    Task<int[]> Count(int length);

    [OneWay]
    Task Notify();

    [OneWay]
    Task Refuse();

    Task SendCalls(int count);

    Task SendFailingCalls(int count);

    Task SendItems(int count);

    Task SetReminders(int count);

    Task SendRequest();
}

public sealed record Ping : IOutboxRequest<bool>;

[ImplicitStreamSubscription(Items)]
public sealed class Tally : ReplicatedGrain, ITally, IRemindable, IAsyncObserver<int>
{
    private const string Items = "items";

    private long _total;
    private long _reminders;

    public async Task<long> Add(long units) => _total += units;

    public async Task<long> Total() => _total;

    public async Task<int> Measure(int[] numbers) => numbers.Length;

    public async Task<int[]> Count(int length) => [.. Enumerable.Range(0, length)];

    public Task Notify() => Add(1);

    public Task Refuse() => throw new InvalidOperationException("This call always fails.");

    public async Task SendCalls(int count)
    {
        for (var i = 0; i < count; i++)
            await GrainFactory.GetGrain<ITally>(Key).Notify();
    }

    public async Task SendFailingCalls(int count)
    {
        for (var i = 0; i < count; i++)
            await GrainFactory.GetGrain<ITally>(Key).Refuse();
        await SendCalls(1);
    }

    public async Task SendItems(int count)
    {
        var stream = this.GetStreamProvider("replicated").GetStream<int>(Items, Key);
        for (var i = 0; i < count; i++)
            await stream.OnNextAsync(i);
    }

    public async Task SetReminders(int count)
    {
        for (var i = 0; i < count; i++)
            await RegisterOrUpdateReminder($"{_reminders++}", TimeSpan.Zero, Timeout.InfiniteTimeSpan);
    }

    public async Task SendRequest() => Outbox.Send(Outbox.Members[0], new Ping(), OnAnswered, TimeSpan.FromHours(1));

    public Task ReceiveReminder(string reminderName, TickStatus status) => Add(1);

    public Task OnNextAsync(int item, StreamSequenceToken? token = null) => Add(1);

    public Task OnErrorAsync(Exception ex) => Task.FromException(ex);

    private Task OnAnswered(OutboxResult<bool> result) => Add(result.Status == OutboxStatus.Answered ? 1 : 0);
}

/// <summary>Keeps a dictionary in its state, and the same entries in a durable collection.</summary>
public interface ICatalogue : IReplicatedGrain, IGrainWithStringKey
{
    static CollectionName<ICatalogue, KeyValuePair<int, long>> Stock => new("stock");

    Task AddPrices(int count);

    Task AddStock(int count);

    Task RaisePrice(int item);

    Task Restock(int item);

    [ReadOnly]
    Task<int> Edition();
}

[AllowRead(GrainData.State)]
public sealed class Catalogue([FromKeyedServices("stock")] IReplicatedDictionary<int, long> stock)
    : ReplicatedGrain,
        ICatalogue
{
    private readonly Dictionary<string, long> _prices = [];
    private int _edition;

    public async Task AddPrices(int count)
    {
        for (var i = 0; i < count; i++)
            _prices[$"p{_prices.Count}"] = i;
    }

    public async Task AddStock(int count)
    {
        for (var i = 0; i < count; i++)
            stock[stock.Count] = i;
    }

    public async Task RaisePrice(int item) => _prices[$"p{item}"] += ++_edition;

    public async Task Restock(int item) => stock[item]++;

    public async Task<int> Edition() => _edition;
}

/// <summary>An entry of a register: it has an index, a history and events, and is projected.</summary>
public interface IPermit : IReplicatedGrain, IGrainWithStringKey
{
    static IndexName<IPermit> ByHolder => new(nameof(Permit.Holder));

    Task Assign(string holder, decimal fee);
}

public sealed record Assigned(string Holder);

[KeepHistory]
[AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History | GrainData.Changes)]
public sealed class Permit : ReplicatedGrain, IPermit
{
    [Indexed]
    public string? Holder { get; private set; }

    public decimal Fees { get; private set; }

    public async Task Assign(string holder, decimal fee)
    {
        Holder = holder;
        Fees += fee;
        Publish(new Assigned(holder));
    }
}

/// <summary>Stores one text, sealed or in plain.</summary>
public interface IVault : IReplicatedGrain, IGrainWithStringKey
{
    Task Store(string text);

    Task StoreSealed(Sealed<string> text);

    [ReadOnly]
    Task<Sealed<string>?> GetSealed();
}

public sealed class Vault : ReplicatedGrain, IVault
{
    private Sealed<string>? _sealed;

    public string? Text { get; private set; }

    public async Task Store(string text) => Text = text;

    public async Task StoreSealed(Sealed<string> text) => _sealed = text;

    public async Task<Sealed<string>?> GetSealed() => _sealed;
}

/// <summary>Takes the rows of a table, alone or in batches.</summary>
public interface IJournal : IReplicatedGrain, IGrainWithStringKey
{
    Task Post(Posting posting);

    Task PostSealed(Sealed<Posting> posting);

    Task PostAll(List<Posting> postings);
}

public sealed record Posting(string Payee, decimal Amount, DateOnly Day);

public sealed class Journal : ReplicatedGrain, IJournal
{
    public decimal Total { get; private set; }

    public Sealed<Posting>? Last { get; private set; }

    public async Task Post(Posting posting) => Total += posting.Amount;

    public async Task PostSealed(Sealed<Posting> posting) => Last = posting;

    public async Task PostAll(List<Posting> postings) => Total += postings.Sum(static posting => posting.Amount);
}

/// <summary>Its owner may project it, and an auditor may project all.</summary>
public interface IShop : IReplicatedGrain, IGrainWithStringKey
{
    Task Transfer(string holder);
}

[AllowRead(GrainData.Changes, OwnerOnly = true)]
[AllowRead(GrainData.Changes, Roles = Auditor)]
public sealed class Shop : ReplicatedGrain, IShop
{
    public const string Auditor = "auditor";

    public string Holder { get; private set; } = "";

    public int Transfers { get; private set; }

    protected override IEnumerable<string> Owners => Holder is "" ? [] : [Holder];

    public async Task Transfer(string holder) => (Holder, Transfers) = (holder, Transfers + 1);
}
