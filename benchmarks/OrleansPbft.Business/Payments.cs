using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

namespace OrleansPbft.Business;

/// <summary>The transaction of TPC-B: a payment changes an account, a teller and a branch, and adds to a history.</summary>
public interface IAccount : IReplicatedGrain, IGrainWithIntegerKey
{
    Task<long> Pay(int teller, int amount);

    [ReadOnly]
    Task<long> Balance();
}

public interface ITeller : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Add(int amount);

    [ReadOnly]
    Task<long> Balance();
}

public interface IBranch : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Book(Posting posting);

    [ReadOnly]
    Task<int> Postings();

    [ReadOnly]
    Task<long> Balance();
}

/// <summary>Adds up the balances of consecutive keys, which is quicker than a client's call for each key.</summary>
public interface IAuditor : IReplicatedGrain, IGrainWithIntegerKey
{
    [ReadOnly]
    Task<long> SumAccounts(int first, int count);

    [ReadOnly]
    Task<long> SumTellers(int first, int count);
}

public sealed record Posting(long Account, int Teller, int Amount, DateTime At);

public sealed class Account : ReplicatedGrain, IAccount
{
    private long _balance;

    public async Task<long> Pay(int teller, int amount)
    {
        await GrainFactory.GetGrain<ITeller>(teller).Add(amount);
        await GrainFactory
            .GetGrain<IBranch>(teller / 10)
            .Book(new(this.GetPrimaryKeyLong(), teller, amount, DateTime.UtcNow));
        return _balance += amount;
    }

    public async Task<long> Balance() => _balance;
}

public sealed class Teller : ReplicatedGrain, ITeller
{
    private long _balance;

    public async Task Add(int amount) => _balance += amount;

    public async Task<long> Balance() => _balance;
}

public sealed class Branch([FromKeyedServices("history")] IDurableList<Posting> history) : ReplicatedGrain, IBranch
{
    private long _balance;

    public async Task Book(Posting posting)
    {
        _balance += posting.Amount;
        history.Add(posting);
    }

    public async Task<int> Postings() => history.Count;

    public async Task<long> Balance() => _balance;
}

public sealed class Auditor : ReplicatedGrain, IAuditor
{
    public async Task<long> SumAccounts(int first, int count)
    {
        var sum = 0L;
        for (var key = first; key < first + count; key++)
            sum += await GrainFactory.GetGrain<IAccount>(key).Balance();
        return sum;
    }

    public async Task<long> SumTellers(int first, int count)
    {
        var sum = 0L;
        for (var key = first; key < first + count; key++)
            sum += await GrainFactory.GetGrain<ITeller>(key).Balance();
        return sum;
    }
}
