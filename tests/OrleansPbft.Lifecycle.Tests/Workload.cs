using OrleansPbft.Client;
using OrleansPbft.Tests;
using Shops;

namespace OrleansPbft.Lifecycle.Tests;

/// <summary>Makes random calls one after another, and applies each to the model.</summary>
/// <param name="client">Gives the client of the current cluster.</param>
/// <param name="members">The current members.</param>
internal sealed class Workload(Random random, Func<PbftClient> client, IReadOnlyList<string> members)
{
    private static readonly string[] BusyShops = Model.ShopKeys[..2];

    private readonly Queue<(Guid Id, string Member)> _promptAnswers = [];
    private int _number;

    public Model Model { get; set; } = new();

    /// <summary>The ids of the slow payments that <see cref="RunAllKindsAsync"/> has made last.</summary>
    public List<Guid> SlowPayments { get; } = [];

    /// <summary>The calls whose result does not depend on whether their work ends before the next event.</summary>
    /// <remarks>None of them waits for the bank's gate, because many such calls would take all slots of a handler.</remarks>
    private Func<Task>[] Calls =>
        [
            () => SellAsync(BusyShops[0]),
            () => SellAsync(BusyShops[1]),
            CancelAsync,
            RemindAsync,
            () => PayAsync(Pick(members), Bank.Prompt, OutboxStatus.Answered),
            () => PayAsync(Pick(members), Bank.Uncovered, OutboxStatus.Refused),
            () => Assert.ThrowsAsync<InvalidOperationException>(ShopOf(Pick(BusyShops)).Abort),
        ];

    public T Pick<T>(IReadOnlyList<T> choices) => choices[random.Next(choices.Count)];

    public async Task RunAsync(int calls)
    {
        foreach (var call in random.GetItems(Calls, calls))
            await call();
    }

    /// <summary>Makes each kind of call, including a slow payment through each member, in random order.</summary>
    /// <param name="leaving">A member that will leave the cluster before the bank answers slow payments.</param>
    public async Task RunAllKindsAsync(string? leaving)
    {
        SlowPayments.Clear();
        var slow = members.Select<string, Func<Task>>(member => () => PaySlowlyAsync(member));
        Func<Task>[] calls = [.. Calls, .. slow, PayThroughAllAsync];
        random.Shuffle(calls);
        foreach (var call in calls)
            await call();

        async Task PaySlowlyAsync(string member) =>
            SlowPayments.Add(
                await PayAsync(member, Bank.Slow, member == leaving ? OutboxStatus.Expired : OutboxStatus.Answered)
            );
    }

    /// <summary>Waits until the cluster has committed the answers that the bank gives at once.</summary>
    public async Task WaitForPromptAnswersAsync()
    {
        var grains = new GrainClient(client());
        while (_promptAnswers.TryDequeue(out var answer))
            await Poll.UntilNoneAsync(async () =>
                await grains.ReadAsync<bool>(GrainCall.IsWaiting(answer.Id, answer.Member), CancellationToken.None)
                    ? $"{Feature.OutboxHandler}: {answer.Member} has not answered {answer.Id}"
                    : null
            );
    }

    public Task SellAsync(string shop)
    {
        var (number, cents) = NextSale();
        Model = Model.Sell(shop, number, cents);
        return ShopOf(shop).Sell(number, cents);
    }

    public Task RemindAsync()
    {
        var (shop, name) = (Pick(BusyShops), $"reminder {++_number}");
        Model = Model.Deliver(Feature.Reminder, shop, name);
        return ShopOf(shop).Remind(name);
    }

    /// <summary>Subscribes or unsubscribes an auditor. No item may be on its way to that auditor.</summary>
    public Task ToggleAsync((string Key, string Shop) auditor)
    {
        var follows = Model.Following.Contains(auditor);
        Model = Model with { Following = follows ? Model.Following.Remove(auditor) : Model.Following.Add(auditor) };
        var grain = client().GetGrain<IAuditor>(auditor.Key);
        return follows ? grain.Leave() : grain.Follow(auditor.Shop);
    }

    private Task CancelAsync()
    {
        var sales = Model.Sales.FindAll(static sale => BusyShops.Contains(sale.Shop));
        if (sales.IsEmpty)
            return Task.CompletedTask;
        var cancelled = Pick(sales);
        Model = Model.Cancel(cancelled.Shop, cancelled.Number);
        return ShopOf(cancelled.Shop).Cancel(cancelled.Number, cancelled.Cents);
    }

    /// <summary>Only one member answers at once, so the deciding answers come from both sides of an event.</summary>
    private async Task PayThroughAllAsync()
    {
        var first = Pick(members);
        _promptAnswers.Enqueue(
            (await PayAsync(member: null, Bank.PromptOnlyFor + first, OutboxStatus.Answered), first)
        );
    }

    private async Task<Guid> PayAsync(string? member, string terms, OutboxStatus expected)
    {
        var shop = Pick(BusyShops);
        var (number, cents) = NextSale();
        var sale = Model.DescribeSale(number, cents);
        var id = await ShopOf(shop).Pay(number, cents, member, terms);
        var answer = expected == OutboxStatus.Answered ? sale : "";
        Model = Model.Deliver(Feature.OutboxCallback, shop, $"{id} {expected} {answer}");
        if (member is null)
            return id;
        Model = Model.Deliver(Feature.OutboxHandler, "bank", Bank.DescribeCall(terms, sale, id, member));
        if (terms != Bank.Slow)
            _promptAnswers.Enqueue((id, member));
        return id;
    }

    private (int Number, int Cents) NextSale() => (++_number, random.Next(1, 10_000));

    private IShop ShopOf(string key) => client().GetGrain<IShop>(key);
}
