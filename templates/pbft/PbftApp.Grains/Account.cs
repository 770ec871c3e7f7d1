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
    [Authorize]
    Task Transfer(IAccount to, long cents);

    /// <summary>Erases the history, to free space. This also works when the state has reached its quota.</summary>
    [Authorize(Roles = "teller"), AllowWhenFull]
    Task Prune();

    /// <summary>The other half of a transfer.</summary>
    [GrainsOnly(typeof(IAccount))]
    Task Receive(long cents);

    /// <summary>Returns the balance to the owner. To read needs no order.</summary>
    [Authorize, ReadOnly]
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

    public Task<long> Deposit(long cents)
    {
        RequireBank();
        // Several rows repeat the key, so a long one would let a caller fill the state quickly.
        if (Key.Length > 64 || !Key.EndsWith("@bank", StringComparison.Ordinal))
            throw new ArgumentException("An account's name ends with @bank, and has at most 64 characters.");
        return Task.FromResult(Add(cents));
    }

    public Task Transfer(IAccount to, long cents)
    {
        RequireOwner();
        if (cents > _cents)
            throw new InvalidOperationException($"{Key} cannot pay {cents} cents.");
        _cents -= cents;
        Publish(new Paid(to.GetPrimaryKeyString(), cents));
        return to.Receive(cents);
    }

    public Task Prune()
    {
        RequireBank();
        RequireOpen();
        EraseHistory();
        return Task.CompletedTask;
    }

    public Task Receive(long cents)
    {
        RequireOpen();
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

    private void RequireOpen()
    {
        if (!Exists)
            throw new InvalidOperationException($"There is no account {Key}.");
    }

    // Other organisations may have tellers too, who must not create this bank's money.
    private void RequireBank()
    {
        if (CallerDomain != "bank")
            throw new UnauthorizedAccessException("Only the bank's tellers can do that.");
    }

    private void RequireOwner()
    {
        if (CallerName != Key)
            throw new UnauthorizedAccessException($"Only {Key} can use this account.");
    }
}
