using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft;

namespace Roaming;

/// <summary>
/// A public grain with the amounts that one circle has disclosed. Its key is the circle's id. Anybody can found a circle
/// with any names, so use only an id that the operators have given you.
/// </summary>
public interface IClearing : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Shows who pays whom for a month; null before its deadline.</summary>
    [AllowAnonymous, ReadOnly]
    Task<NetAmount?> Show(string month);
}

/// <summary>What remains of a month's charges after netting.</summary>
/// <param name="Month">The month.</param>
/// <param name="Payer">The operator that owes more.</param>
/// <param name="Payee">The other operator.</param>
/// <param name="Cents">The difference.</param>
public sealed record NetAmount(string Month, string Payer, string Payee, long Cents);

/// <inheritdoc cref="IClearing"/>
[ImplicitStreamSubscription(Disclosure.Stream)]
public sealed class Clearing([FromKeyedServices("months")] IReplicatedDictionary<string, NetAmount> months)
    : ReplicatedGrain,
        IClearing,
        IAsyncObserver<Disclosure>
{
    /// <inheritdoc/>
    public Task<NetAmount?> Show(string month) => Task.FromResult(months.TryGetValue(month, out var net) ? net : null);

    /// <inheritdoc/>
    public Task OnNextAsync(Disclosure item, StreamSequenceToken? token = null)
    {
        var net = item.Read<NetAmount>();
        months.Add(net.Month, net);
        return Task.CompletedTask;
    }

    /// <summary>Changes nothing, so an item that was refused is kept as failed work.</summary>
    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
}
