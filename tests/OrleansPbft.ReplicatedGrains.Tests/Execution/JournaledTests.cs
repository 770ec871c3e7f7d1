using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A journaled grain behaves as in Orleans, and its events commit with their transaction.</summary>
public sealed class JournaledTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Tab));

    private ITab Tab => _grains.GetGrain<ITab>("t");

    [Fact]
    public async Task An_event_is_tentative_until_it_is_confirmed()
    {
        Assert.Equal(["0 5 v0 u1", "0 3 v0 u2", "3 3 v2 u0", "3 13 v2 u1"], await Tab.Observe());

        Assert.Equal((13, 3), await Tab.Read()); // the end of the call has confirmed the last event
        Assert.Equal(["Paid { Cents = 2 }", "Ordered { Cents = 10 }"], await Tab.History(1, 3));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => Tab.History(1, 4));
    }

    [Fact]
    public async Task Reading_the_tentative_state_changes_neither_events_nor_state() =>
        Assert.Equal("a,b a,b a a,b", await new ReplicatedGrainTester(typeof(Basket)).GetGrain<IBasket>("b").Fill());

    [Fact]
    public async Task A_failed_call_leaves_no_event_even_if_it_catches_the_exception_of_an_event()
    {
        await Tab.Order(1, 5);

        await Assert.ThrowsAsync<InvalidOperationException>(() => Tab.Pay(6, catches: false));
        Assert.Contains(
            "Let the exception propagate",
            (await Assert.ThrowsAsync<PbftOperationException>(() => Tab.Pay(6, catches: true))).Message
        );
        Assert.Contains(
            "is [ReadOnly], so it cannot raise an event",
            (await Assert.ThrowsAsync<PbftOperationException>(Tab.RaiseInRead)).Message
        );

        Assert.Equal((5, 1), await Tab.Read());
    }

    [Fact]
    public void A_write_costs_the_same_after_10_000_events()
    {
        var service = new ReplicatedGrainService(new([typeof(Tab)], new ServiceCollection().BuildServiceProvider()))
        {
            Options = new() { Cluster = new(4) },
        };
        Order(10);
        var early = Order(1);
        Order(5000);
        Order(5000);

        Assert.InRange(Order(1), early, early + 10); // the numbers have more digits

        int Order(int times)
        {
            var call = new GrainCall(
                "Tab",
                "t",
                nameof(ITab.Order),
                [JsonSerializer.SerializeToElement(times), JsonSerializer.SerializeToElement(1)]
            );
            return (int)service.Apply(call.Encode(), default).Work;
        }
    }
}

public sealed record Ordered(int Cents);

public sealed record Paid(int Cents);

public sealed class TabState
{
    public int Cents { get; private set; }

    public void Apply(Ordered ordered) => Cents += ordered.Cents;

    public void Apply(Paid paid) =>
        Cents = paid.Cents <= Cents ? Cents - paid.Cents : throw new InvalidOperationException("That is too much.");
}

public interface ITab : IReplicatedGrain, IGrainWithStringKey
{
    Task Order(int times, int cents);

    Task Pay(int cents, bool catches);

    Task<List<string>> Observe();

    [ReadOnly]
    Task<(int Cents, int Version)> Read();

    [ReadOnly]
    Task<List<string>> History(int from, int to);

    [ReadOnly]
    Task RaiseInRead();
}

public sealed class Tab : ReplicatedJournaledGrain<TabState>, ITab
{
    public Task Order(int times, int cents) => RaiseConditionalEvents(Enumerable.Repeat(new Ordered(cents), times));

    public async Task Pay(int cents, bool catches)
    {
        try
        {
            RaiseEvent(new Paid(cents));
            await ConfirmEvents();
        }
        catch (InvalidOperationException) when (catches)
        {
            RaiseEvent(new Ordered(1));
        }
    }

    public async Task<List<string>> Observe()
    {
        RaiseEvent(new Ordered(5));
        List<string> seen = [Describe()];
        RaiseEvent(new Paid(2));
        seen.Add(Describe());
        await ConfirmEvents();
        seen.Add(Describe());
        RaiseEvent(new Ordered(10));
        return [.. seen, Describe()];
    }

    public Task<(int Cents, int Version)> Read() => Task.FromResult((State.Cents, Version));

    public async Task<List<string>> History(int from, int to) =>
        [.. (await RetrieveConfirmedEvents(from, to)).Select(static confirmed => $"{confirmed}")];

    public Task RaiseInRead() => Order(1, 1);

    private string Describe() => $"{State.Cents} {TentativeState.Cents} v{Version} u{UnconfirmedEvents.Count()}";
}

public interface IBasket : IReplicatedGrain, IGrainWithStringKey
{
    Task<string> Fill();
}

public sealed record BasketOpened(List<string> Items);

public sealed record BasketFilled(string Item);

public sealed class BasketState
{
    public List<string> Items { get; private set; } = [];

    public void Apply(BasketOpened opened) => Items = opened.Items;

    public void Apply(BasketFilled filled) => Items.Add(filled.Item);
}

public sealed class Basket : ReplicatedJournaledGrain<BasketState>, IBasket
{
    public async Task<string> Fill()
    {
        RaiseEvent(new BasketOpened(["a"]));
        RaiseEvent(new BasketFilled("b"));
        var tentative = string.Join(',', TentativeState.Items);
        RaiseEvent(new BasketOpened(TentativeState.Items));
        TentativeState.Items.Clear();
        await ConfirmEvents();
        var last = (BasketOpened)(await RetrieveConfirmedEvents(2, 3))[0];
        var first = (BasketOpened)(await RetrieveConfirmedEvents(0, 1))[0];
        return $"{tentative} {string.Join(',', State.Items)} {string.Join(',', first.Items)} {string.Join(',', last.Items)}";
    }
}
