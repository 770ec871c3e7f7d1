using OrleansPbft;
using OrleansPbft.Testing;
using PbftApp.Grains;

namespace PbftApp.Tests;

public class AccountTests
{
    // Runs each call on two replicas, and fails if they disagree.
    private readonly ReplicatedGrainTester _grains = new(typeof(Account));

    private IAccount Alice => _grains.GetGrain<IAccount>("alice");

    private IAccount Bob => _grains.GetGrain<IAccount>("bob");

    [Fact]
    public async Task A_transfer_changes_both_accounts()
    {
        await GiveAliceAsync(100);
        await Alice.Transfer(Bob, 30);

        Assert.Equal(70, await Alice.Balance());
        _grains.SignInAs("bob");
        Assert.Equal(30, await Bob.Balance());
    }

    [Fact]
    public async Task Nobody_pays_more_than_they_have_or_less_than_a_cent()
    {
        await GiveAliceAsync(100);

        await Assert.ThrowsAsync<InvalidOperationException>(() => Alice.Transfer(Bob, 101));
        await Assert.ThrowsAsync<ArgumentException>(() => Alice.Transfer(Bob, -1));
        Assert.Equal(100, await Alice.Balance());
    }

    [Fact]
    public async Task Nobody_takes_or_invents_money()
    {
        await GiveAliceAsync(100);
        _grains.SignInAs("bob");

        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => Alice.Transfer(Bob, 1));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => Bob.Deposit(1));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => Bob.Receive(1));
        Assert.Equal(0, await Bob.Balance());
    }

    private async Task GiveAliceAsync(long cents)
    {
        _grains.SignInAs("tess", "teller");
        await Alice.Deposit(cents);
        _grains.SignInAs("alice");
    }
}
