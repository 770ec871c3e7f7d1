using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Roaming;

/// <summary>What the two operators charge each other in a month. Its key is the month, such as 2027-01.</summary>
[Private]
public interface ITariff : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Approves these terms for the caller's operator. They are final once both have approved the same.</summary>
    /// <returns>True if both have.</returns>
    [Authorize(Roles = "billing")]
    Task<bool> Approve(uint centsPerGb, uint secondsToDispute);

    /// <summary>Shows the terms; null until both operators have approved them.</summary>
    [Authorize(Roles = "billing"), ReadOnly]
    Task<Terms?> Show();
}

/// <summary>The terms of a month.</summary>
/// <param name="CentsPerGb">The price of the data that one operator's customers use in the other's network.</param>
/// <param name="SecondsToDispute">The time from the last operator's last record to the netting.</param>
public sealed record Terms(uint CentsPerGb, uint SecondsToDispute);

/// <inheritdoc cref="ITariff"/>
public sealed class Tariff : ReplicatedGrain, ITariff
{
    private readonly Dictionary<string, Terms> _approved = [];

    private Terms? Agreed => _approved.Values.ToArray() is [var one, var other] && one == other ? one : null;

    /// <inheritdoc/>
    public Task<bool> Approve(uint centsPerGb, uint secondsToDispute)
    {
        if (Agreed is not null)
            throw new InvalidOperationException($"The tariff of {Key} is final.");
        _approved[CallerDomain!] = new(centsPerGb, secondsToDispute);
        return Task.FromResult(Agreed is not null);
    }

    /// <inheritdoc/>
    public Task<Terms?> Show() => Task.FromResult(Agreed);
}
