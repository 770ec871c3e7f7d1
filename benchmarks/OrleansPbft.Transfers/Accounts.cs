using Orleans.Concurrency;
using Orleans.Transactions.Abstractions;
using OrleansPbft;

namespace Transfers;

public interface IReplicatedAccount : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Transfer(IReplicatedAccount receiver, long cents);

    [GrainsOnly]
    Task Receive(long cents);

    Task<long> Balance();
}

public sealed class ReplicatedAccount : ReplicatedGrain, IReplicatedAccount
{
    private long _cents;

    public Task Transfer(IReplicatedAccount receiver, long cents)
    {
        _cents -= cents;
        return receiver.Receive(cents);
    }

    public Task Receive(long cents)
    {
        _cents += cents;
        return Task.CompletedTask;
    }

    public Task<long> Balance() => Task.FromResult(_cents);
}

public interface ITransactionalAccount : IGrainWithIntegerKey
{
    [Transaction(TransactionOption.Create)]
    Task Transfer(ITransactionalAccount receiver, long cents);

    [Transaction(TransactionOption.Join)]
    Task Receive(long cents);

    [Transaction(TransactionOption.Create)]
    Task<long> Balance();
}

[Reentrant]
public sealed class TransactionalAccount([TransactionalState("money")] ITransactionalState<Money> money)
    : Grain,
        ITransactionalAccount
{
    public async Task Transfer(ITransactionalAccount receiver, long cents)
    {
        await money.PerformUpdate(state => state.Cents -= cents);
        await receiver.Receive(cents);
    }

    public Task Receive(long cents) => money.PerformUpdate(state => state.Cents += cents);

    public Task<long> Balance() => money.PerformRead(static state => state.Cents);
}

[GenerateSerializer]
public sealed class Money
{
    [Id(0)]
    public long Cents { get; set; }
}
