using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

namespace OrleansPbft.Parties;

// The transaction of TPC-B, as in OrleansPbft.Business. The public and the private classes share all their code.

public interface IAccountMethods
{
    Task<long> Pay(int teller, int amount);
}

public interface ITellerMethods
{
    Task<long> Add(int amount);
}

public interface IBranchMethods
{
    Task Book(Posting posting);

    /// <summary>Adds postings without an amount, as a quick way to many rows.</summary>
    Task Fill(int count);

    [ReadOnly]
    Task<Books> Read();
}

public sealed record Posting(long Account, int Teller, int Amount, DateTime At);

public sealed record Books(long Balance, int Postings);

public abstract class AccountBase : ReplicatedGrain, IAccountMethods, IGrainWithIntegerKey
{
    private long _cents;

    public async Task<long> Pay(int teller, int amount)
    {
        await GetTeller(teller).Add(amount);
        await GetBranch(teller / 10).Book(new(this.GetPrimaryKeyLong(), teller, amount, DateTime.UtcNow));
        return _cents += amount;
    }

    protected abstract ITellerMethods GetTeller(int key);

    protected abstract IBranchMethods GetBranch(int key);
}

public abstract class TellerBase : ReplicatedGrain, ITellerMethods
{
    private long _balance;

    public async Task<long> Add(int amount) => _balance += amount;
}

public abstract class BranchBase(IReplicatedList<Posting> history) : ReplicatedGrain, IBranchMethods
{
    private long _balance;

    public async Task Book(Posting posting)
    {
        _balance += posting.Amount;
        history.Add(posting);
    }

    public async Task Fill(int count)
    {
        for (var account = 0; account < count; account++)
            history.Add(new(account, Teller: 0, Amount: 0, DateTime.UtcNow));
    }

    public async Task<Books> Read() => new(_balance, history.Count);
}

public interface IAccount : IAccountMethods, IReplicatedGrain, IGrainWithIntegerKey;

public interface ITeller : ITellerMethods, IReplicatedGrain, IGrainWithIntegerKey;

public interface IBranch : IBranchMethods, IReplicatedGrain, IGrainWithIntegerKey;

public sealed class Account : AccountBase, IAccount
{
    protected override ITellerMethods GetTeller(int key) => GrainFactory.GetGrain<ITeller>(key);

    protected override IBranchMethods GetBranch(int key) => GrainFactory.GetGrain<IBranch>(key);
}

public sealed class Teller : TellerBase, ITeller;

public sealed class Branch([FromKeyedServices("history")] IReplicatedList<Posting> history)
    : BranchBase(history),
        IBranch;

[Private]
public interface IPrivateAccount : IAccountMethods, IReplicatedGrain, IGrainWithIntegerKey;

[Private]
public interface IPrivateTeller : ITellerMethods, IReplicatedGrain, IGrainWithIntegerKey;

[Private]
public interface IPrivateBranch : IBranchMethods, IReplicatedGrain, IGrainWithIntegerKey;

public sealed class PrivateAccount : AccountBase, IPrivateAccount
{
    protected override ITellerMethods GetTeller(int key) => GrainFactory.GetGrain<IPrivateTeller>(key);

    protected override IBranchMethods GetBranch(int key) => GrainFactory.GetGrain<IPrivateBranch>(key);
}

public sealed class PrivateTeller : TellerBase, IPrivateTeller;

public sealed class PrivateBranch([FromKeyedServices("history")] IReplicatedList<Posting> history)
    : BranchBase(history),
        IPrivateBranch;
