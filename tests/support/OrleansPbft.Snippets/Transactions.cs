// The code of docs/guides/grain-calls.md.
using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Snippets.Transactions;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    [Authorize(Roles = "teller")]
    Task Deposit(long cents);

    [Authorize]
    Task Transfer(string to, long cents);

    [GrainsOnly(typeof(IAccount))]
    Task Receive(long cents); // no client can call this
}

public sealed class Account : ReplicatedGrain, IAccount
{
    private long _cents;

    public Task Deposit(long cents) => Add(cents);

    public async Task Transfer(string to, long cents)
    {
        if (CallerName != Key)
            throw new UnauthorizedAccessException($"Only {Key} can pay from this account.");
        if (cents > _cents)
            throw new InvalidOperationException($"{Key} cannot pay {cents} cents.");
        _cents -= cents;
        await GrainFactory.GetGrain<IAccount>(to).Receive(cents);
    }

    public Task Receive(long cents) =>
        Exists ? Add(cents) : throw new InvalidOperationException($"There is no account {Key}.");

    private Task Add(long cents)
    {
        if (cents < 1)
            throw new ArgumentException("An amount is at least one cent.");
        _cents = checked(_cents + cents);
        return Task.CompletedTask;
    }
}

public interface IPlayer : IReplicatedGrain, IGrainWithStringKey
{
    Task Bet(long cents);
}

[Authorize]
public sealed class Player : ReplicatedGrain, IPlayer, IRemindable
{
    private long _balance = 100;
    private long _stake;

    public Task Bet(long cents)
    {
        if (_stake > 0 || cents < 1 || cents > _balance)
            throw new InvalidOperationException("This bet is not possible.");
        (_balance, _stake) = (_balance - cents, cents);
        return RegisterOrUpdateReminder("settle", TimeSpan.Zero, Timeout.InfiniteTimeSpan);
    }

    public Task ReceiveReminder(string name, TickStatus status)
    {
        _balance += Random.Next(2) * 2 * _stake;
        _stake = 0;
        return Task.CompletedTask;
    }
}
