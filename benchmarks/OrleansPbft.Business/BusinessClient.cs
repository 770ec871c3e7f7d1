using OrleansPbft.Benchmarks;
using static OrleansPbft.Business.Audit;

namespace OrleansPbft.Business;

/// <summary>
/// Runs workloads on the grains of a new cluster. Keeps totals of all acknowledged calls, so that an audit can tell
/// whether a call was lost, repeated or applied in part.
/// </summary>
internal sealed class BusinessClient(Clients clients)
{
    private const int Warehouses = 4;
    private const int Districts = District.PerWarehouse * Warehouses;

    private readonly PbftClient _client = clients.First;
    private readonly Dictionary<Features, PaymentLoad> _paymentLoads = [];

    private TransferLoad? _transfers;
    private int _orders;
    private int _items;

    private long _edits;
    private long _newOrders;
    private long _orderLines;
    private long _unitsSold;

    public Task<Measurement> RunAsync(Workload workload)
    {
        var keys = checked((int)workload.Keys);
        return workload.Kind switch
        {
            WorkloadKind.NameClient => RunOnceAsync(_ => clients.NameFirstAsync()),
            WorkloadKind.OpenAccounts => PaymentLoadOf(workload).OpenAsync(workload.Callers),
            WorkloadKind.OpenOrders => OpenOrdersAsync(workload.Callers, keys),
            WorkloadKind.OpenWarehouses => RunOnceAsync(_ => OpenWarehousesAsync(keys)),
            WorkloadKind.Pay => PaymentLoadOf(workload).PayAsync(workload),
            WorkloadKind.OpenWallets => (_transfers = new(_client, keys)).OpenAsync(workload.Callers),
            WorkloadKind.Transfer => RunTimedAsync(_ => _transfers!.TransferAsync()),
#if HAS_SEALING
            WorkloadKind.Offer or WorkloadKind.OfferSealed => OfferLoad.RunAsync(clients, workload),
            WorkloadKind.Upload => FileLoad.RunAsync(clients, workload, _ => _transfers!.TransferAsync()),
#endif
            WorkloadKind.ReuseFirstId => RunOnceAsync(_ => PaymentLoadOf(workload).ReuseFirstIdAsync()),
            WorkloadKind.Edit => RunTimedAsync(_ => EditAsync(Random.Shared.Next(keys))),
            WorkloadKind.Read => RunTimedAsync(_ => ReadAsync(Random.Shared.Next(keys))),
            WorkloadKind.NewOrder => RunTimedAsync(_ => NewOrderAsync(keys)),
            WorkloadKind.Audit => RunOnceAsync(_ => AuditAsync()),
            WorkloadKind.OpenAssets or WorkloadKind.FindAssets or WorkloadKind.ReadHistory => AssetLoad.RunAsync(
                _client,
                workload
            ),
            WorkloadKind.ReadStates => StateLoad.RunAsync(_client, workload),
            _ => throw new NotSupportedException($"{workload.Kind} is work for a key-value store."),
        };

        Task<Measurement> RunTimedAsync(Func<int, Task> call) =>
            LoadGenerator.RunForAsync(workload.Callers, workload.Duration, call, workload.WarmUp);

        static Task<Measurement> RunOnceAsync(Func<long, Task> call) => LoadGenerator.RepeatAsync(1, 1, call);
    }

    private PaymentLoad PaymentLoadOf(Workload workload)
    {
        var features = workload.Features & Features.OfAccounts;
        return _paymentLoads.GetValueOrDefault(features)
            ?? (_paymentLoads[features] = PaymentLoad.For(features, clients, (int)workload.Keys));
    }

    private Task<Measurement> OpenOrdersAsync(int callers, int orders)
    {
        _orders = orders;
        return LoadGenerator.RepeatAsync(callers, orders, key => _client.GetGrain<IOrder>(key).Open());
    }

    private async Task OpenWarehousesAsync(int items)
    {
        _items = items;
        foreach (var district in Grains<IDistrict>(Districts))
            await district.Open();
        foreach (var (first, count) in Pages(items))
        {
            await _client.GetGrain<IPriceList>(0).AddItems(first, count);
            foreach (var warehouse in Grains<IWarehouse>(Warehouses))
                await warehouse.AddItems(first, count);
        }
    }

    private async Task EditAsync(long order)
    {
        await _client.GetGrain<IOrder>(order).Edit(Random.Shared.Next(Order.Lines));
        Interlocked.Increment(ref _edits);
    }

    private Task<int> ReadAsync(long order) => _client.GetGrain<IOrder>(order).Read(Random.Shared.Next(Order.Lines));

    private async Task NewOrderAsync(int itemCount)
    {
        // Each line draws from its own part of the items, so that no item occurs twice in an order.
        var lineCount = Random.Shared.Next(5, 16);
        var itemsPerLine = itemCount / lineCount;
        List<OrderedItem> items = new(lineCount);
        for (var line = 0; line < lineCount; line++)
            items.Add(new((line * itemsPerLine) + Random.Shared.Next(itemsPerLine), Random.Shared.Next(1, 11)));
        var district = _client.GetGrain<IDistrict>(Random.Shared.Next(Districts));
        await district.NewOrder(Random.Shared.Next(District.Customers), items);
        Interlocked.Increment(ref _newOrders);
        Interlocked.Add(ref _orderLines, lineCount);
        Interlocked.Add(ref _unitsSold, items.Sum(static item => item.Quantity));
    }

    private async Task AuditAsync()
    {
        if (_transfers is not null)
            await _transfers.AuditAsync();
        foreach (var (features, load) in _paymentLoads)
            await load.AuditAsync(features);
        var payments = _paymentLoads.Values.Sum(static load => load.Payments);
        var paid = _paymentLoads.Values.Sum(static load => load.AmountPaid);
        var bank = _client.GetGrain<IBank>(0);
        var tellers = Pages(PaymentLoad.Tellers).Select(page => bank.SumTellers(page.First, page.Count));
        var branches = Grains<IBranch>(PaymentLoad.Branches).ToList();
        await ExpectSumAsync("postings", payments, branches.Select(static branch => branch.Postings()));
        await ExpectSumAsync("balances of the tellers", paid, tellers);
        await ExpectSumAsync("balances of the branches", paid, branches.Select(static branch => branch.Balance()));

        // Each line begins with a quantity of 1, and each edit adds 1.
        var quantities = Grains<IOrder>(_orders).Select(static order => order.TotalQuantity());
        await ExpectSumAsync("quantities of the orders", (_orders * Order.Lines) + _edits, quantities);

        var districts = Grains<IDistrict>(Districts).ToList();
        var unitsSold = Grains<IWarehouse>(Warehouses)
            .SelectMany(warehouse => Pages(_items).Select(page => warehouse.UnitsSold(page.First, page.Count)));
        await ExpectSumAsync("new orders", _newOrders, districts.Select(static district => district.OrderCount()));
        await ExpectSumAsync("order lines", _orderLines, districts.Select(static district => district.LineCount()));
        await ExpectSumAsync("units sold", _unitsSold, unitsSold);
    }

    private IEnumerable<TGrain> Grains<TGrain>(int count)
        where TGrain : class, IReplicatedGrain, IGrainWithIntegerKey =>
        Enumerable.Range(0, count).Select(key => _client.GetGrain<TGrain>(key));
}
