using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

namespace OrleansPbft.Business;

/// <summary>The transaction of TPC-B: a payment changes an account, a teller and a branch, and adds to a history.</summary>
public interface IPayable
{
    Task Open();
    Task<long> Pay(int teller, int amount);

    [ReadOnly]
    Task<long> Balance();
}

public interface IAccount : IPayable, IReplicatedGrain, IGrainWithIntegerKey;

public interface ITeller : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Add(int amount);
    Task AddAll(List<int> amount);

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

/// <summary>Works on consecutive keys, which is quicker than a client's call for each key.</summary>
public interface IBank : IReplicatedGrain, IGrainWithIntegerKey
{
    /// <param name="contract">The name of the accounts' interface.</param>
    Task OpenAccounts(string contract, int first, int count);

    [ReadOnly]
    Task<string?> NameOfCaller();

    [ReadOnly]
    Task<long> SumAccounts(string contract, int first, int count);

    [ReadOnly]
    Task<long> SumTellers(int first, int count);
}

public sealed record Posting(long Account, int Teller, int Amount, DateTime At);

public abstract class AccountBase : ReplicatedGrain, IPayable, IGrainWithIntegerKey
{
    private long _cents;

    protected long Cents => _cents;

    /// <summary>Differs from 0, because a grain that has only default values is not stored.</summary>
    public static long OpeningBalanceOf(long key) => key + 1;

    public async Task Open() => _cents = OpeningBalanceOf(this.GetPrimaryKeyLong());

    public async Task<long> Pay(int teller, int amount)
    {
        await GrainFactory.GetGrain<ITeller>(teller).Add(amount);
        await GrainFactory
            .GetGrain<IBranch>(teller / 10)
            .Book(new(this.GetPrimaryKeyLong(), teller, amount, DateTime.UtcNow));
        OnPaid(teller, amount);
        return _cents += amount;
    }

    public async Task<long> Balance() => _cents;

    protected virtual void OnPaid(int teller, int amount) { }
}

public sealed class Account : AccountBase, IAccount;

public sealed class Teller : ReplicatedGrain, ITeller
{
    private long _balance;

    public async Task Add(int amount) => _balance += amount;

    public async Task AddAll(List<int> amount) => _balance += amount.Sum();

    public async Task<long> Balance() => _balance;
}

public sealed class Branch([FromKeyedServices("history")] IReplicatedList<Posting> history) : ReplicatedGrain, IBranch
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

public sealed class Bank : ReplicatedGrain, IBank
{
    public async Task OpenAccounts(string contract, int first, int count)
    {
        for (var key = first; key < first + count; key++)
            await GetAccount(contract, key).Open();
    }

    public async Task<string?> NameOfCaller() => CallerName;

    public async Task<long> SumAccounts(string contract, int first, int count)
    {
        var sum = 0L;
        for (var key = first; key < first + count; key++)
            sum += await GetAccount(contract, key).Balance();
        return sum;
    }

    public async Task<long> SumTellers(int first, int count)
    {
        var sum = 0L;
        for (var key = first; key < first + count; key++)
            sum += await GrainFactory.GetGrain<ITeller>(key).Balance();
        return sum;
    }

    private IPayable GetAccount(string contract, int key) =>
        contract switch
        {
            nameof(IWatchedAccount) => GrainFactory.GetGrain<IWatchedAccount>(key),
            nameof(IProjectedAccount) => GrainFactory.GetGrain<IProjectedAccount>(key),
            nameof(IRecordedAccount) => GrainFactory.GetGrain<IRecordedAccount>(key),
            nameof(IIndexedAccount) => GrainFactory.GetGrain<IIndexedAccount>(key),
            nameof(IFullAccount) => GrainFactory.GetGrain<IFullAccount>(key),
            _ => GrainFactory.GetGrain<IAccount>(key),
        };
}
