using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace PbftApp.Grains;

/// <summary>An account. It belongs to the client whose name is its key, such as alice@bank.</summary>
public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Pays cash in, and returns the balance. The first deposit opens the account.</summary>
    [Authorize(Roles = "teller")]
    Task<long> Deposit(long cents);

    /// <summary>Pays to another account. Either both change or none. Only the owner can.</summary>
    Task Transfer(IAccount to, long cents);

    /// <summary>The other half of a transfer.</summary>
    [GrainsOnly(typeof(IAccount))]
    Task Receive(long cents);

    /// <summary>Returns the balance to the owner. To read needs no order.</summary>
    [ReadOnly]
    Task<long> Balance();
}

/// <summary>An outgoing payment. A history keeps no arguments, so this event says where the money went.</summary>
public sealed record Paid(string Payee, long Cents);

/// <summary>An incoming payment. The payee can prove this event without revealing the balance.</summary>
public sealed record Received(string Payer, long Cents);

/// <summary>
/// The replicas run each call, and agree on its outcome. They store the fields after each call, and a call that throws
/// changes nothing.
/// </summary>
[KeepHistory]
[AllowRead(GrainData.History | GrainData.Events | GrainData.State, OwnerOnly = true)]
public sealed class Account : ReplicatedGrain, IAccount
{
    private long _cents;

    // Other organisations may have tellers too, who must not create this bank's money.
    public Task<long> Deposit(long cents) =>
        CallerDomain == "bank"
            ? Task.FromResult(Add(cents))
            : throw new UnauthorizedAccessException("Only the bank's tellers can pay cash in.");

    public Task Transfer(IAccount to, long cents)
    {
        RequireOwner();
        if (cents > _cents)
            throw new InvalidOperationException($"{Key} cannot pay {cents} cents.");
        _cents -= cents;
        Publish(new Paid(to.GetPrimaryKeyString(), cents));
        return to.Receive(cents);
    }

    public Task Receive(long cents)
    {
        if (!Exists)
            throw new InvalidOperationException($"There is no account {Key}.");
        Publish(new Received(CallingGrain!.GetPrimaryKeyString(), cents));
        return Task.FromResult(Add(cents));
    }

    public Task<long> Balance()
    {
        RequireOwner();
        return Task.FromResult(_cents);
    }

    private long Add(long cents) =>
        cents > 0 ? _cents = checked(_cents + cents) : throw new ArgumentException("An amount is at least one cent.");

    private void RequireOwner()
    {
        if (CallerName != Key)
            throw new UnauthorizedAccessException($"Only {Key} can use this account.");
    }
}
