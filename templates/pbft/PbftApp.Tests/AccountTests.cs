using OrleansPbft;
using OrleansPbft.Testing;
using PbftApp.Grains;

namespace PbftApp.Tests;

public class AccountTests
{
    // Runs each call on two replicas, and fails if they disagree.
    private readonly ReplicatedGrainTester _grains = new(typeof(Account));

    private IAccount Alice => _grains.GetGrain<IAccount>("alice@bank");

    private IAccount Bob => _grains.GetGrain<IAccount>("bob@bank");

    [Fact]
    public async Task A_transfer_changes_both_accounts()
    {
        await OpenAccountsAsync();
        await Alice.Transfer(Bob, 30);

        Assert.Equal(70, await Alice.Balance());
        _grains.SignInAs("bob@bank");
        Assert.Equal(40, await Bob.Balance());
    }

    [Fact]
    public async Task Both_owners_see_a_payment_in_their_histories()
    {
        await OpenAccountsAsync();
        await Alice.Transfer(Bob, 30);

        var ofAlice = await _grains.GetHistoryAsync<IAccount>("alice@bank");
        _grains.SignInAs("bob@bank");
        var ofBob = await _grains.GetHistoryAsync<IAccount>("bob@bank");

        Assert.True(ofAlice.Entries[0].Events![0].TryGet<Paid>(out var paid));
        Assert.Equal(new("bob@bank", 30), paid);
        Assert.True(ofBob.Entries[0].Events![0].TryGet<Received>(out var received));
        Assert.Equal(new("alice@bank", 30), received);
    }

    [Fact]
    public async Task Nobody_pays_more_than_they_have_or_less_than_a_cent()
    {
        await OpenAccountsAsync();

        await Assert.ThrowsAsync<InvalidOperationException>(() => Alice.Transfer(Bob, 101));
        await Assert.ThrowsAsync<ArgumentException>(() => Alice.Transfer(Bob, -1));
        Assert.Equal(100, await Alice.Balance());
    }

    [Fact]
    public async Task A_transfer_to_a_mistyped_name_changes_nothing()
    {
        await OpenAccountsAsync();

        await Assert.ThrowsAsync<InvalidOperationException>(() => Alice.Transfer(_grains.GetGrain<IAccount>("bbo"), 1));
        Assert.Equal(100, await Alice.Balance());
    }

    [Fact]
    public async Task Nobody_takes_or_invents_money()
    {
        await OpenAccountsAsync();
        _grains.SignInAs("bob@bank");

        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => Alice.Transfer(Bob, 1));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => Bob.Deposit(1));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => Bob.Receive(1));
        Assert.Equal(10, await Bob.Balance());
    }

    [Fact]
    public async Task Another_organisation_cannot_act_for_the_bank()
    {
        await OpenAccountsAsync();
        _grains.SignInAs("alice@rival", "teller");

        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => Alice.Transfer(Bob, 1));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => Bob.Deposit(1));
    }

    private async Task OpenAccountsAsync()
    {
        _grains.SignInAs("tess@bank", "teller");
        await Alice.Deposit(100);
        await Bob.Deposit(10);
        _grains.SignInAs("alice@bank");
    }
}
