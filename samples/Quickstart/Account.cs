using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Quickstart;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    [Authorize(Roles = "teller")]
    Task<long> Deposit(long cents);

    [Authorize]
    Task Transfer(IAccount to, long cents); // calls another grain: one transaction

    [GrainsOnly]
    Task Receive(long cents); // no client can call this

    [AllowAnonymous, ReadOnly]
    Task<long> Balance(); // read without ordering
}

public sealed class Account : ReplicatedGrain, IAccount
{
    private long _cents; // fields are stored, and a call that throws changes nothing

    public Task<long> Deposit(long cents) => Task.FromResult(Add(cents));

    public Task Transfer(IAccount to, long cents)
    {
        if (CallerName != Key)
            throw new UnauthorizedAccessException($"Only {Key} can pay from this account.");
        if (cents > _cents)
            throw new InvalidOperationException($"{Key} cannot pay {cents} cents.");
        _cents -= cents;
        return to.Receive(cents);
    }

    public Task Receive(long cents) =>
        Exists ? Task.FromResult(Add(cents)) : throw new InvalidOperationException($"There is no account {Key}.");

    public Task<long> Balance() => Task.FromResult(_cents);

    private long Add(long cents)
    {
        if (cents < 1)
            throw new ArgumentException("An amount is at least one cent.");
        return _cents = checked(_cents + cents);
    }
}
