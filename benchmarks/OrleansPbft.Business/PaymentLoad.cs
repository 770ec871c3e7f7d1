using OrleansPbft.Benchmarks;

namespace OrleansPbft.Business;

/// <summary>Makes payments on one class of accounts, and knows the balance that each account should have.</summary>
internal abstract class PaymentLoad(int accounts)
{
    public const int Branches = 100;
    public const int Tellers = 10 * Branches;

    private long _payments;
    private long _amountPaid;

    public long Payments => _payments;

    public long AmountPaid => _amountPaid;

    public long TotalBalance => Accounts.Sum(static account => account.Balance);

    protected (long Balance, long Payments)[] Accounts { get; } =
    [.. Enumerable.Range(0, accounts).Select(static key => (AccountBase.OpeningBalanceOf(key), 0L))];

    public static PaymentLoad For(Features features, Clients clients, int accounts) =>
        features switch
        {
            Features.None => new PaymentLoad<IAccount>(clients, accounts),
            Features.Events => new PaymentLoad<IWatchedAccount>(clients, accounts),
            Features.Projection => new PaymentLoad<IProjectedAccount>(clients, accounts),
            Features.History => new PaymentLoad<IRecordedAccount>(clients, accounts),
            Features.Index => new PaymentLoad<IIndexedAccount>(clients, accounts),
            Features.OfAccounts => new PaymentLoad<IFullAccount>(clients, accounts),
            _ => throw new NotSupportedException($"No class of accounts has {features}. Choose one of them, or all."),
        };

    public abstract Task<Measurement> OpenAsync(int callers);

    public abstract Task<Measurement> PayAsync(Workload workload);

    /// <summary>Throws unless the balances add up, and the features of the accounts' class have done their work.</summary>
    public abstract Task AuditAsync(Features features);

    /// <summary>Makes a new payment with the first call id, which fails unless that id has expired.</summary>
    public abstract Task ReuseFirstIdAsync();

    protected void OnPaid(int account, int amount)
    {
        Interlocked.Increment(ref _payments);
        Interlocked.Add(ref _amountPaid, amount);
        Interlocked.Increment(ref Accounts[account].Payments);
        Interlocked.Add(ref Accounts[account].Balance, amount);
    }
}

/// <inheritdoc/>
internal sealed class PaymentLoad<TAccount>(Clients clients, int accounts) : PaymentLoad(accounts)
    where TAccount : class, IPayable, IReplicatedGrain, IGrainWithIntegerKey
{
    private const int AccountsInReport = 2000;

    private Payment? _firstWithId;
    private Payment? _lastWithId;

    private static string Contract => typeof(TAccount).Name;

    private IBank Bank => clients.First.GetGrain<IBank>(0);

    public override Task<Measurement> OpenAsync(int callers)
    {
        var pages = Audit.Pages(Accounts.Length, size: 100).ToArray();
        return LoadGenerator.RepeatAsync(callers, pages.Length, page =>
            Bank.OpenAccounts(Contract, pages[page].First, pages[page].Count)
        );
    }

    public override Task<Measurement> PayAsync(Workload workload)
    {
        return workload.Has(Features.Projection)
            ? Followers<TAccount>.ProjectAsync(clients, this, WatchAsync)
            : WatchAsync();

        async Task<Measurement> WatchAsync() =>
            workload.Has(Features.Events)
                ? await Followers<TAccount>.WatchAsync(await clients.GetAsync("subscriber"), this, CallAsync)
                : await CallAsync();

        Task<Measurement> CallAsync() => RunAllCallersAsync(workload);
    }

    public override async Task AuditAsync(Features features)
    {
        // If the replicas had not stored the id, they would execute this again, and the sums would be wrong.
        if (_lastWithId is not null)
            await _lastWithId.SendAsync();
        var sums = Audit.Pages(Accounts.Length).Select(page => Bank.SumAccounts(Contract, page.First, page.Count));
        await Audit.ExpectSumAsync("balances of the accounts", TotalBalance, sums);

        foreach (
            var (key, account) in Accounts.Index().OrderByDescending(static entry => entry.Item.Payments).Take(100)
        )
        {
            if (features.HasFlag(Features.History))
            {
                var history = await clients.First.GetHistoryAsync<TAccount>($"{key}", new() { Limit = 1 });
                Audit.Expect($"length of the history of {key}", 1 + account.Payments, history.Entries[0].Number);
            }

            if (features.HasFlag(Features.Index))
            {
                var balance = ValueRange.Of(account.Balance);
                var found = await clients.First.FindKeysAsync<TAccount>(new(nameof(IndexedAccount.ByBalance)), balance);
                Audit.Expect($"number of index entries of {key}", 1, found.Keys.Count(other => other == $"{key}"));
            }
        }
    }

    public override Task ReuseFirstIdAsync() => PayOnceAsync(_firstWithId!.Payer, _firstWithId.Id);

    /// <summary>Runs the payments and the workload's other calls. The last kind of those is measured too.</summary>
    private async Task<Measurement> RunAllCallersAsync(Workload workload)
    {
        var payers = await clients.GetPayersAsync(workload);
        var hasSecond = workload.Has(Features.LightClient) || workload.Has(Features.BusyClient);
        var second = hasSecond ? await clients.GetAsync("second") : clients.First;
        List<Task<Measurement>> runs = [RunPayersAsync(workload, payers)];
        if (workload.Has(Features.LightClient))
            runs.Add(LoadGenerator.OfferEvenlyAsync(rate: 10, workload.Duration, () => ReadAsync(second)));
        if (workload.Has(Features.BusyClient))
            runs.Add(RunPayersAsync(workload, [second]));
        if (workload.Has(Features.SlowReports))
            runs.Add(LoadGenerator.OfferEvenlyAsync(rate: 1, workload.Duration, () => ReportAsync(payers[0])));
        if (workload.ReadRate > 0)
            runs.Add(
                LoadGenerator.OfferRandomlyAsync(workload.ReadRate, workload.Duration, () => ReadAsync(payers[0]))
            );
        var results = await Task.WhenAll(runs);
        return results[0] with { Others = results.Skip(1).LastOrDefault() };
    }

    private Task<Measurement> RunPayersAsync(Workload workload, IPbftClient[] payers)
    {
        return workload switch
        {
            { Rate: > 0 } => LoadGenerator.OfferRandomlyAsync(workload.Rate, workload.Duration, () => CallAsync(0)),
            { Calls: > 0 } => LoadGenerator.RepeatAsync(workload.Callers, workload.Calls, _ => CallAsync(0)),
            _ => LoadGenerator.RunForAsync(workload.Callers, workload.Duration, CallAsync),
        };

        // Random ids are the costly case, because their rows are scattered.
        Task CallAsync(int caller) =>
            PayOnceAsync(
                payers[payers.Length == workload.Callers ? caller : Random.Shared.Next(payers.Length)],
                workload.Has(Features.CallIds) ? Guid.NewGuid().ToString() : null
            );
    }

    private async Task PayOnceAsync(IPbftClient payer, string? id)
    {
        var random = Random.Shared;
        var payment = new Payment(payer, id, random.Next(Accounts.Length), random.Next(Tellers), RandomAmount());
        await payment.SendAsync();
        OnPaid(payment.Account, payment.Amount);
        if (id is not null)
        {
            _firstWithId ??= payment;
            _lastWithId = payment;
        }

        // An amount of 0 would change no account, and so leave no entry in its history.
        int RandomAmount() => random.Next(-5000, 5000) is not 0 and var amount ? amount : 5000;
    }

    private Task<long> ReadAsync(IPbftClient reader) =>
        reader.GetGrain<TAccount>(Random.Shared.Next(Accounts.Length)).Balance();

    private static Task<long> ReportAsync(IPbftClient reader) =>
        reader.GetGrain<IBank>(0).SumAccounts(Contract, 0, AccountsInReport);

    private sealed record Payment(IPbftClient Payer, string? Id, int Account, int Teller, int Amount)
    {
        public Task<long> SendAsync()
        {
            var account = Payer.GetGrain<TAccount>(Account);
            return (Id is null ? account : account.WithCallId(Id)).Pay(Teller, Amount);
        }
    }
}
