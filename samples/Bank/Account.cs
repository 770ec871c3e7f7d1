using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Bank;

/// <summary>
/// An account, of which every replica has a copy. Anybody may use it, because this sample is about a lying replica. The
/// template of <c>dotnet new pbft</c> has one that protects itself.
/// </summary>
public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Pays in, and returns the balance.</summary>
    ValueTask<long> Deposit(long cents);

    /// <summary>Pays to another account. Either both change or none.</summary>
    ValueTask Transfer(string to, long cents);

    /// <summary>Returns the balance. A read is not ordered.</summary>
    [ReadOnly]
    ValueTask<long> Balance();
}

/// <summary>The replicated state of an account.</summary>
public sealed class AccountState
{
    /// <summary>The balance.</summary>
    public long Cents { get; set; }
}

/// <inheritdoc cref="IAccount"/>
[AllowAnonymous]
public sealed class Account : ReplicatedGrain<AccountState>, IAccount
{
    /// <inheritdoc/>
    public ValueTask<long> Deposit(long cents) => new(State.Cents += cents);

    /// <inheritdoc/>
    public async ValueTask Transfer(string to, long cents)
    {
        if (cents < 0 || cents > State.Cents)
            throw new InvalidOperationException($"{Key} cannot pay {cents} cents.");
        State.Cents -= cents;
        await GrainFactory.GetGrain<IAccount>(to).Deposit(cents);
    }

    /// <inheritdoc/>
    public ValueTask<long> Balance() => new(State.Cents);
}
