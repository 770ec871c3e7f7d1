using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

namespace OrleansPbft.Business;

/// <summary>
/// The New-Order transaction of TPC-C: a district prices 5 to 15 items, takes them from its warehouse's stock, and
/// records the order. Unlike a payment or an edit, a call uses dozens of small entries of durable collections.
/// </summary>
public interface IDistrict : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Open();

    /// <summary>Returns the order's total, with discount and taxes.</summary>
    Task<decimal> NewOrder(int customer, List<OrderedItem> items);

    [ReadOnly]
    Task<int> OrderCount();

    [ReadOnly]
    Task<int> LineCount();
}

public interface IWarehouse : IReplicatedGrain, IGrainWithIntegerKey
{
    Task AddItems(int first, int count);
    Task<Shipment> Take(List<OrderedItem> items);

    [ReadOnly]
    Task<long> UnitsSold(int first, int count);
}

public interface IPriceList : IReplicatedGrain, IGrainWithIntegerKey
{
    Task AddItems(int first, int count);

    [ReadOnly]
    Task<List<decimal>> PricesOf(List<OrderedItem> items);
}

public sealed record OrderedItem(int Item, int Quantity);

/// <param name="Infos">The warehouse's note on each ordered item, which TPC-C copies into the order's line.</param>
public sealed record Shipment(decimal Tax, List<string> Infos);

public sealed record Item(string Name, decimal Price);

public sealed record Customer(string Name, decimal Discount);

public sealed record OrderHeader(int Customer, int Lines, DateTime At);

public sealed record OrderLine(int Item, int Quantity, decimal Amount, string Info);

public sealed class Stock
{
    public int Quantity { get; set; }
    public int Sold { get; set; }
    public int Orders { get; set; }
    public string Info { get; set; } = "";
}

public sealed class District(
    [FromKeyedServices("customers")] IReplicatedDictionary<int, Customer> customers,
    [FromKeyedServices("orders")] IReplicatedDictionary<int, OrderHeader> orders,
    [FromKeyedServices("lines")] IReplicatedDictionary<(int Order, int Line), OrderLine> lines,
    [FromKeyedServices("undelivered")] IReplicatedQueue<int> undelivered
) : ReplicatedGrain, IDistrict
{
    public const int PerWarehouse = 10;
    public const int Customers = 300;

    private decimal _tax;
    private int _lastOrder;

    public async Task Open()
    {
        _tax = 0.02m;
        for (var id = 0; id < Customers; id++)
            customers.Add(id, new($"Customer {id}", id % 50 * 0.01m));
    }

    public async Task<decimal> NewOrder(int customer, List<OrderedItem> items)
    {
        var prices = await GrainFactory.GetGrain<IPriceList>(0).PricesOf(items);
        var shipment = await GrainFactory.GetGrain<IWarehouse>(this.GetPrimaryKeyLong() / PerWarehouse).Take(items);
        var order = ++_lastOrder;
        orders.Add(order, new(customer, items.Count, DateTime.UtcNow));
        undelivered.Enqueue(order);
        var total = 0m;
        for (var line = 0; line < items.Count; line++)
        {
            var amount = prices[line] * items[line].Quantity;
            lines.Add((order, line), new(items[line].Item, items[line].Quantity, amount, shipment.Infos[line]));
            total += amount;
        }

        return total * (1 - customers[customer].Discount) * (1 + _tax + shipment.Tax);
    }

    public async Task<int> OrderCount() => orders.Count;

    public async Task<int> LineCount() => lines.Count;
}

public sealed class Warehouse([FromKeyedServices("stock")] IReplicatedDictionary<int, Stock> stocks)
    : ReplicatedGrain,
        IWarehouse
{
    private decimal _tax;

    public async Task AddItems(int first, int count)
    {
        _tax = 0.07m;
        for (var id = first; id < first + count; id++)
            stocks.Add(id, new() { Quantity = 100, Info = Guid.NewGuid().ToString("N") });
    }

    public async Task<Shipment> Take(List<OrderedItem> items)
    {
        List<string> infos = [];
        foreach (var ordered in items)
        {
            var stock = stocks[ordered.Item];
            stock.Quantity -= ordered.Quantity;
            if (stock.Quantity < 10)
                stock.Quantity += 91; // TPC-C's rule for restocking (clause 2.4.2.2)
            stock.Sold += ordered.Quantity;
            stock.Orders++;
            infos.Add(stock.Info);
        }

        return new(_tax, infos);
    }

    public async Task<long> UnitsSold(int first, int count) =>
        stocks.Range(first, first + count).Sum(entry => (long)entry.Value.Sold);
}

public sealed class PriceList([FromKeyedServices("items")] IReplicatedDictionary<int, Item> catalog)
    : ReplicatedGrain,
        IPriceList
{
    public async Task AddItems(int first, int count)
    {
        for (var id = first; id < first + count; id++)
            catalog.Add(id, new($"Item {id}", 0.95m + (id % 100)));
    }

    public async Task<List<decimal>> PricesOf(List<OrderedItem> items) =>
        items.Select(ordered => catalog[ordered.Item].Price).ToList();
}
