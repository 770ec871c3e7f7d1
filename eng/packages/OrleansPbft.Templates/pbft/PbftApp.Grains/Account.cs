using Orleans.Concurrency;
using OrleansPbft.ReplicatedGrains;

namespace PbftApp.Grains;

/// <summary>What others can ask of an account.</summary>
public interface IAccount : IReplicatedGrain
{
    /// <summary>Pays in, and returns the balance.</summary>
    ValueTask<long> Deposit(long cents);

    /// <summary>Pays to another account. Either both change or none.</summary>
    ValueTask Transfer(string to, long cents);

    /// <summary>Returns the balance. To read needs no order.</summary>
    [ReadOnly]
    ValueTask<long> Balance();
}

/// <summary>What the replicas remember of an account.</summary>
public sealed class AccountState
{
    public long Cents { get; set; }
}

/// <summary>
/// An account. All replicas execute the same calls in the same order, so they must compute the same: use only the
/// arguments, State, and what the base class offers.
/// </summary>
public sealed class Account : ReplicatedGrain<AccountState>, IAccount
{
    public ValueTask<long> Deposit(long cents) => new(State.Cents += cents);

    public async ValueTask Transfer(string to, long cents)
    {
        if (cents < 0 || cents > State.Cents)
            throw new InvalidOperationException($"{Key} cannot pay {cents} cents.");
        State.Cents -= cents;
        await GrainFactory.GetGrain<IAccount>(to).Deposit(cents);
    }

    public ValueTask<long> Balance() => new(State.Cents);
}
