using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft;

namespace Shops;

public interface IWatcher : IGrainObserver
{
    Task OnSold(Sale sale);
}

public interface IShop : IReplicatedGrain, IGrainWithStringKey
{
    Task Watch(IWatcher watcher);

    /// <summary>Stores a sale, publishes it to the shop's stream, and tells the observer.</summary>
    Task Sell(int number, int cents);

    Task Cancel(int number, int cents);

    /// <summary>Sends a request to a member, or to all members if none is given. Returns the request's id.</summary>
    Task<Guid> Pay(int number, int cents, string? member, string terms);

    /// <summary>Registers a reminder that is due at once, and does not repeat.</summary>
    Task Remind(string name);

    /// <summary>Uses every feature, and then throws.</summary>
    Task Abort();

    [ReadOnly]
    Task<string[]> Contents();

    [ReadOnly]
    Task<string[]> Ticks();

    [ReadOnly]
    Task<string[]> Outcomes();
}

[AllowRead(GrainData.Events | GrainData.Changes | GrainData.Keys | GrainData.State | GrainData.History)]
[KeepHistory]
public sealed class Shop([FromKeyedServices("sales")] IReplicatedDictionary<int, Sale> sales)
    : ReplicatedGrain<ShopState>,
        IShop,
        IRemindable
{
    public const string StreamNamespace = "sales";

    private readonly List<string> _ticks = [];
    private readonly List<string> _outcomes = [];
    private IWatcher? _watcher;

    /// <summary>The versions write this text differently, so the upgrade fills the index again.</summary>
    [Indexed(Version = ShopState.TextVersion)]
    public string Summary => State.ToString();

    public Task Watch(IWatcher watcher) => Task.FromResult(_watcher = watcher);

    public async Task Sell(int number, int cents)
    {
        var sale = Sale.Of(number, cents);
        sales.Add(number, sale);
        State.Add(cents);
        await this.GetStreamProvider("any").GetStream<Sale>(StreamNamespace, Key).OnNextAsync(sale);
        await _watcher!.OnSold(sale);
    }

    public Task Cancel(int number, int cents)
    {
        sales.Remove(number);
        State.Add(-cents);
        return Task.CompletedTask;
    }

    public Task<Guid> Pay(int number, int cents, string? member, string terms)
    {
        var payment = new Payment(Sale.Of(number, cents), terms);
        var timeout = TimeSpan.FromDays(1);
        return Task.FromResult(
            member is null ? Outbox.SendToAll(payment, OnPaid, timeout) : Outbox.Send(member, payment, OnPaid, timeout)
        );
    }

    public Task Remind(string name) => RegisterOrUpdateReminder(name, TimeSpan.Zero, Timeout.InfiniteTimeSpan);

    public async Task Abort()
    {
        await Sell(-1, 1);
        await Pay(-1, 1, Outbox.Members[0], "aborted");
        await Remind("aborted");
        throw new InvalidOperationException("Aborted.");
    }

    public Task<string[]> Contents() =>
        Task.FromResult(sales.Values.Select(static sale => sale.ToString()).Append(State.ToString()).ToArray());

    public Task<string[]> Ticks() => Task.FromResult(_ticks.ToArray());

    public Task<string[]> Outcomes() => Task.FromResult(_outcomes.ToArray());

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        _ticks.Add(reminderName);
        return Task.CompletedTask;
    }

    private Task OnPaid(OutboxResult<Sale> result)
    {
        _outcomes.Add($"{result.Id} {result.Status} {result.Answer?.ToString()}");
        return Task.CompletedTask;
    }
}

public static class PaymentHandler
{
    /// <summary>
    /// Registers a handler for this version's payments. The handler passes the sale as text, and the terms, to the
    /// bank. Then it answers with the sale.
    /// </summary>
    public static void Register(IServiceCollection services, Func<string, string, OutboxContext, Task> bank) =>
        services.AddOutboxHandler<Payment, Sale>(
            async (payment, context) =>
            {
                var (sale, terms) = payment;
                await bank(sale.ToString(), terms, context);
                return sale;
            }
        );
}
