using Microsoft.AspNetCore.Authorization;
using Orleans;

namespace OrleansPbft.Simulator.Grains;

/// <summary>Money whose payments fail or succeed depending on when they run.</summary>
public interface IPurse : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Pays one coin, and returns how many payments the purse has made.</summary>
    /// <param name="reference">Is recorded, also if it was recorded before.</param>
    [Authorize(Roles = "payer")]
    Task<int> Pay(string reference, CancellationToken cancellationToken);

    Task SetCoins(int coins);

    /// <summary>Takes room in the state.</summary>
    Task Hoard(string ballast);

    /// <summary>Lists the references of all payments.</summary>
    Task<List<string>> ListPayments();
}

public sealed class Purse : ReplicatedGrain, IPurse
{
    private readonly List<string> _payments = [];
    private int _coins;
    private string _ballast = "";

    public Task<int> Pay(string reference, CancellationToken cancellationToken)
    {
        if (_coins == 0)
            throw new InvalidOperationException("Insufficient funds.");
        _coins--;
        _payments.Add(reference);
        return Task.FromResult(_payments.Count);
    }

    public Task SetCoins(int coins) => Task.FromResult(_coins = coins);

    public Task Hoard(string ballast) => Task.FromResult(_ballast += ballast);

    public Task<List<string>> ListPayments() => Task.FromResult(_payments);
}
