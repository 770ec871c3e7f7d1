// The code of docs/guides/state.md.
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Concurrency;
using OrleansPbft;

namespace Snippets.State;

public sealed record Order(string Item, long Cents);

public interface IShop : IReplicatedGrain, IGrainWithStringKey
{
    static CollectionName<IShop, KeyValuePair<(string, long), Order>> Orders => new("orders");

    [AllowAnonymous]
    Task<long> Place(string customer, Order order);

    [AllowAnonymous, ReadOnly]
    Task<List<Order>> LatestOf(string customer);
}

[AllowRead(GrainData.State, Roles = "auditor")]
public sealed class Shop(
    [FromKeyedServices("orders")] IReplicatedDictionary<(string Customer, long Number), Order> orders
) : ReplicatedGrain, IShop
{
    private long _lastNumber;

    public Task<long> Place(string customer, Order order)
    {
        orders.Add((customer, ++_lastNumber), order);
        return Task.FromResult(_lastNumber);
    }

    public Task<List<Order>> LatestOf(string customer) =>
        Task.FromResult(
            orders.Within(ValueRange.Of(customer)).Reverse().Take(20).Select(entry => entry.Value).ToList()
        );
}

public static class Usage
{
    public static void ReadParts(IReplicatedDictionary<(string Customer, long Number), Order> orders)
    {
        var ofAlice = orders.Within(ValueRange.Of("alice")); // by the leading parts of the key
        var byPrefix = orders.Within(ValueRange.All.StartingWith("al")); // by the beginning of a string
        var some = orders.Range(("alice", 10), ("alice", 20)); // without the upper limit itself
        var order = orders.GetValueOrDefault(("alice", 7)); // null if it is missing
    }

    public static async Task ReadFromOutside(IPbftClient client)
    {
        var page = await client.ReadEntriesAsync(
            "main",
            IShop.Orders,
            ValueRange.Of("alice").Descending(),
            after: null,
            limit: 20
        );
    }
}

public sealed record Fees(long CentsPerOrder);

public interface IBasket : IReplicatedGrain, IGrainWithStringKey
{
    Task<Guid> Add(string item, long cents);
}

[Authorize]
public sealed class Basket(IOptions<Fees> options) : ReplicatedGrain, IBasket
{
    [NonSerialized]
    private readonly Fees _fees = options.Value; // each call computes it

    [Id(0)]
    private readonly Guid _id = Guid.NewGuid(); // each grain stores its own
    private readonly List<Order> _orders = []; // methods add to it, so it is state

    public Task<Guid> Add(string item, long cents)
    {
        _orders.Add(new Order(item, cents + _fees.CentsPerOrder));
        return Task.FromResult(_id);
    }
}

public sealed record Posted(decimal Amount);

public sealed class Totals
{
    public decimal Balance { get; private set; }

    public void Apply(Posted posted) => Balance += posted.Amount;
}

public interface ICashBook : IReplicatedGrain, IGrainWithStringKey
{
    Task<decimal> Post(decimal amount);
    Task<List<Posted>> Page(int from);
}

[Authorize]
public sealed class CashBook : ReplicatedJournaledGrain<Totals>, ICashBook
{
    public async Task<decimal> Post(decimal amount)
    {
        RaiseEvent(new Posted(amount));
        await ConfirmEvents();
        return State.Balance;
    }

    public async Task<List<Posted>> Page(int from) =>
        [.. (await RetrieveConfirmedEvents(from, Math.Min(from + 100, Version))).Cast<Posted>()];
}

public static class NextVersion
{
    [Alias("NextCashBook")]
    public interface ICashBook : IReplicatedGrain, IGrainWithStringKey
    {
        Task<List<Booked>> Page(int from);
    }

    public sealed record Posted(decimal Amount); // only old events have this class

    public sealed record Booked(long Cents, string Currency);

    public sealed class Totals
    {
        public decimal Balance { get; private set; }

        public void Apply(Booked booked) => Balance += booked.Cents / 100m;
    }

    [Authorize]
    public sealed class CashBook : ReplicatedJournaledGrain<Totals>, ICashBook
    {
        public async Task<List<Booked>> Page(int from) =>
            [.. (await RetrieveConfirmedEvents(from, Math.Min(from + 100, Version))).Cast<Booked>()];

        [Upcast]
        private static Booked Convert(Posted old) => new((long)(old.Amount * 100), "EUR");
    }
}

public sealed record Card(string Number);

public sealed record Voucher(string Code);

public union Payment(Card, Voucher);

public closed record Result<T>;

public sealed record Ok<T>(T Value) : Result<T>;

public sealed record Failed<T>(string Why) : Result<T>;
