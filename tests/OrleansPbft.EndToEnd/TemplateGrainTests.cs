using OrleansPbft.Testing;
using PbftApp.Grains;

namespace OrleansPbft.EndToEnd;

/// <summary>How the template's account treats the quota. The template's own tests cannot fill a state.</summary>
public sealed class TemplateGrainTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Account));

    private IAccount Alice => _grains.GetGrain<IAccount>("alice@bank");

    [Fact]
    public async Task A_teller_opens_only_the_accounts_of_short_names_of_the_bank()
    {
        _grains.SignInAs("tess@bank", "teller");

        foreach (var name in new[] { $"{new string('x', 60)}@bank", "alice@rival" })
            await Assert.ThrowsAsync<ArgumentException>(() => _grains.GetGrain<IAccount>(name).Deposit(1));
    }

    [Fact]
    public async Task In_a_full_state_only_a_teller_of_the_bank_prunes_a_history_and_the_money_stays()
    {
        _grains.SignInAs("tess@rival", "teller");
        await Assert.ThrowsAsync<UnauthorizedAccessException>(Alice.Prune);
        _grains.SignInAs("tess@bank", "teller");
        for (var deposits = 0; deposits < 5; deposits++)
            await Alice.Deposit(1);

        _grains.IsStateFull = true;
        await Assert.ThrowsAsync<PbftOperationException>(() => Alice.Deposit(1));
        await Alice.Prune();

        _grains.IsStateFull = false;
        _grains.SignInAs("alice@bank");
        var history = await _grains.GetHistoryAsync<IAccount>(
            "alice@bank",
            cancellationToken: TestContext.Current.CancellationToken
        );
        Assert.Equal((5, 5), (history.ErasedThrough, await Alice.Balance()));
    }
}
