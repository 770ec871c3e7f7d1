using System.Numerics;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Business;

/// <summary>
/// Runs workloads on the grains of a new cluster. Keeps totals of all acknowledged calls, so that an audit can tell
/// whether a call was lost, repeated or applied in part.
/// </summary>
internal sealed class BusinessClient(PbftClient client)
{
    private const int Branches = 100;
    private const int Tellers = 10 * Branches;
    private const int Warehouses = 4;
    private const int Districts = District.PerWarehouse * Warehouses;

    /// <summary>How many items or accounts one call creates or audits. This is well within a call's limits.</summary>
    private const int PageSize = 500;

    private int _accounts;
    private int _orders;
    private int _items;

    private long _payments;
    private long _amountPaid;
    private long _edits;
    private long _newOrders;
    private long _orderLines;
    private long _unitsSold;

#if !BEFORE_RC3
    public required WebServer Server { get; init; }
#endif

    public Task<Measurement> RunAsync(Workload workload)
    {
#if BEFORE_RC3
        IPbftClient[] payers = [client];
#else
        var payers = Server.ClientsOf(workload.Caller);
#endif
        var keys = checked((int)workload.Keys);
        return workload.Kind switch
        {
            WorkloadKind.OpenAccounts => OpenAccountsAsync(workload.Callers, keys),
            WorkloadKind.OpenOrders => OpenOrdersAsync(workload.Callers, keys),
            WorkloadKind.OpenWarehouses => RunOnceAsync(_ => OpenWarehousesAsync(keys)),
            WorkloadKind.Pay => RunTimedAsync(caller =>
                PayAsync(payers[caller % payers.Length], Random.Shared.Next(keys))
            ),
            WorkloadKind.Edit => RunTimedAsync(_ => EditAsync(Random.Shared.Next(keys))),
            WorkloadKind.Read => RunTimedAsync(_ => ReadAsync(Random.Shared.Next(keys))),
            WorkloadKind.NewOrder => RunTimedAsync(_ => NewOrderAsync(keys)),
            WorkloadKind.Audit => RunOnceAsync(_ => AuditAsync()),

#if !BEFORE_RC3
            WorkloadKind.EnrollUsers => RunOnceAsync(_ => Server.StartAsync(workload.Callers)),
            WorkloadKind.OpenAssets or WorkloadKind.FindAssets or WorkloadKind.ReadHistory => AssetLoad.RunAsync(
                client,
                workload
            ),
#endif
            _ => throw new NotSupportedException($"{workload.Kind} is work for a key-value store."),
        };

        Task<Measurement> RunTimedAsync(Func<int, Task> call) =>
            LoadGenerator.RunForAsync(workload.Callers, workload.Duration, call, workload.WarmUp);

        static Task<Measurement> RunOnceAsync(Func<long, Task> call) => LoadGenerator.RepeatAsync(1, 1, call);
    }

    private Task<Measurement> OpenAccountsAsync(int callers, int accounts)
    {
        _accounts = accounts;
        return LoadGenerator.RepeatAsync(callers, accounts, account => PayAsync(client, account));
    }

    private Task<Measurement> OpenOrdersAsync(int callers, int orders)
    {
        _orders = orders;
        return LoadGenerator.RepeatAsync(callers, orders, key => client.GetGrain<IOrder>(key).Open());
    }

    private async Task OpenWarehousesAsync(int items)
    {
        _items = items;
        foreach (var district in Grains<IDistrict>(Districts))
            await district.Open();
        foreach (var (first, count) in Pages(items))
        {
            await client.GetGrain<IPriceList>(0).AddItems(first, count);
            foreach (var warehouse in Grains<IWarehouse>(Warehouses))
                await warehouse.AddItems(first, count);
        }
    }

    private async Task PayAsync(IPbftClient payer, long account)
    {
        var amount = Random.Shared.Next(-5000, 5000);
        await payer.GetGrain<IAccount>(account).Pay(Random.Shared.Next(Tellers), amount);
        Interlocked.Increment(ref _payments);
        Interlocked.Add(ref _amountPaid, amount);
    }

    private async Task EditAsync(long order)
    {
        await client.GetGrain<IOrder>(order).Edit(Random.Shared.Next(Order.Lines));
        Interlocked.Increment(ref _edits);
    }

    private Task<int> ReadAsync(long order) => client.GetGrain<IOrder>(order).Read(Random.Shared.Next(Order.Lines));

    private async Task NewOrderAsync(int itemCount)
    {
        // Each line draws from its own part of the items, so that no item occurs twice in an order.
        var lineCount = Random.Shared.Next(5, 16);
        var itemsPerLine = itemCount / lineCount;
        List<OrderedItem> items = new(lineCount);
        for (var line = 0; line < lineCount; line++)
            items.Add(new((line * itemsPerLine) + Random.Shared.Next(itemsPerLine), Random.Shared.Next(1, 11)));
        var district = client.GetGrain<IDistrict>(Random.Shared.Next(Districts));
        await district.NewOrder(Random.Shared.Next(District.Customers), items);
        Interlocked.Increment(ref _newOrders);
        Interlocked.Add(ref _orderLines, lineCount);
        Interlocked.Add(ref _unitsSold, items.Sum(static item => item.Quantity));
    }

    private async Task AuditAsync()
    {
        var auditor = client.GetGrain<IAuditor>(0);
        var accounts = Pages(_accounts).Select(page => auditor.SumAccounts(page.First, page.Count));
        var tellers = Pages(Tellers).Select(page => auditor.SumTellers(page.First, page.Count));
        var branches = Grains<IBranch>(Branches).ToList();
        await ExpectAsync("postings", _payments, branches.Select(static branch => branch.Postings()));
        await ExpectAsync("balances of the accounts", _amountPaid, accounts);
        await ExpectAsync("balances of the tellers", _amountPaid, tellers);
        await ExpectAsync("balances of the branches", _amountPaid, branches.Select(static branch => branch.Balance()));

        // Each line begins with a quantity of 1, and each edit adds 1.
        var quantities = Grains<IOrder>(_orders).Select(static order => order.TotalQuantity());
        await ExpectAsync("quantities of the orders", (_orders * Order.Lines) + _edits, quantities);

        var districts = Grains<IDistrict>(Districts).ToList();
        var unitsSold = Grains<IWarehouse>(Warehouses)
            .SelectMany(warehouse => Pages(_items).Select(page => warehouse.UnitsSold(page.First, page.Count)));
        await ExpectAsync("new orders", _newOrders, districts.Select(static district => district.OrderCount()));
        await ExpectAsync("order lines", _orderLines, districts.Select(static district => district.LineCount()));
        await ExpectAsync("units sold", _unitsSold, unitsSold);
    }

    /// <param name="calls">A lazy sequence, so that each call begins when the previous call has returned.</param>
    private static async Task ExpectAsync<T>(string what, long expected, IEnumerable<Task<T>> calls)
        where T : IBinaryInteger<T>
    {
        var actual = 0L;
        foreach (var call in calls)
            actual += long.CreateChecked(await call);
        if (actual != expected)
            throw new InvalidOperationException($"The {what} add up to {actual}, but should add up to {expected}.");
    }

    private static IEnumerable<(int First, int Count)> Pages(int total) =>
        Enumerable.Range(0, total).Chunk(PageSize).Select(static page => (page[0], page.Length));

    private IEnumerable<TGrain> Grains<TGrain>(int count)
        where TGrain : class, IReplicatedGrain, IGrainWithIntegerKey =>
        Enumerable.Range(0, count).Select(key => client.GetGrain<TGrain>(key));
}
