using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A call with an id is executed once, however often its client sends it within a day.</summary>
public sealed class RepeatedCallTests
{
    private readonly ReplicatedGrainTester _grains = new(
        new ServiceCollection().AddSingleton(new Fees(0)).BuildServiceProvider(),
        typeof(Account)
    );

    [Fact]
    public void A_repeated_call_returns_the_first_result()
    {
        Assert.Equal((10, 15), (Deposit(10, "a"), Deposit(5, "b")));
        Assert.Equal((10, 15), (Deposit(10, "a"), Deposit(5, "b")));
        Assert.Equal(16, Deposit(1, null));
    }

    [Fact]
    public async Task A_test_can_give_a_call_an_id()
    {
        var alice = _grains.GetGrain<IAccount>("alice");

        Assert.Equal(
            (10, 20, 10),
            (await alice.WithCallId("a").Deposit(10), await alice.Deposit(10), await alice.WithCallId("a").Deposit(10))
        );
    }

    [Fact]
    public void An_id_belongs_to_one_call_of_one_client()
    {
        Deposit(10, "a");

        var refusal = Assert.Throws<PbftCallIdConflictException>(() => Deposit(11, "a"));
        Assert.True(refusal.MayHaveExecuted);
        Assert.StartsWith("A call with the id a exists", refusal.Message, StringComparison.Ordinal);
        _grains.Client = new(2);
        Assert.Equal(20, Deposit(10, "a"));
    }

    [Fact]
    public async Task A_failure_settles_its_id_and_another_try_takes_another_id()
    {
        var first = Assert.Throws<PbftOperationException>(() => Call("Transfer", "t", "bob", 5));
        Deposit(5, null);
        var again = Assert.Throws<PbftOperationException>(() => Call("Transfer", "t", "bob", 5));
        Assert.Throws<PbftCallIdConflictException>(() => Call("Transfer", "t", "bob", 4));
        Call("Transfer", "u", "bob", 5);

        Assert.Equal((first.Message, first.Details!.Type), (again.Message, again.Details!.Type));
        Assert.Equal(5, await _grains.GetGrain<IAccount>("bob").Balance());
    }

    [Fact]
    public void Old_results_expire()
    {
        Deposit(1, "a");
        _grains.Time += TimeSpan.FromDays(1) + TimeSpan.FromMinutes(12);

        Assert.Equal(2, Deposit(1, "a"));
    }

    private long Deposit(long cents, string? id) => Call("Deposit", id, cents).GetInt64();

    private JsonElement Call(string method, string? id, params object[] args) =>
        _grains.Run(
            new(
                "Account",
                "alice",
                method,
                [.. args.Select(static argument => JsonSerializer.SerializeToElement(argument))],
                id
            ),
            isReadOnly: false
        );
}
