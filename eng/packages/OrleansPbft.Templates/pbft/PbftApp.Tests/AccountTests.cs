using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains;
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
        await Alice.Deposit(100);
        await Alice.Transfer("bob", 30);

        Assert.Equal((70, 30), (await Alice.Balance(), await Bob.Balance()));
    }

    [Fact]
    public async Task Nobody_pays_more_than_they_have_or_less_than_nothing()
    {
        await Assert.ThrowsAsync<OperationRejectedException>(() => Alice.Transfer("bob", 1).AsTask());
        await Assert.ThrowsAsync<OperationRejectedException>(() => Alice.Transfer("bob", -1).AsTask());

        Assert.Equal((0, 0), (await Alice.Balance(), await Bob.Balance()));
    }
}
