// The code of docs/guides/authorization.md.
using OrleansPbft;
using OrleansPbft.Testing;
using Xunit;

namespace Snippets.Callers;

public interface IShop : IReplicatedGrain, IGrainWithStringKey
{
    Task Buy(string account);
}

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    Task Charge(uint cents);
}

public sealed class Shop : ReplicatedGrain, IShop
{
    public Task Buy(string account) => GrainFactory.GetGrain<IAccount>(account).Charge(100);
}

public sealed class Account : ReplicatedGrain, IAccount
{
    private long _owedCents;

    public Task Charge(uint cents)
    {
        // CallerName is the client that has called Buy, and CallingGrain is the shop.
        if (CallerName != Key)
            throw new UnauthorizedAccessException($"Only {Key} can pay from this account.");
        _owedCents += cents;
        return Task.CompletedTask;
    }
}

public static class Examples
{
    public static async Task Test()
    {
        var grains = new ReplicatedGrainTester(typeof(Shop), typeof(Account));
        var shop = grains.GetGrain<IShop>("books");

        grains.SignInAs("ada@bank");
        await shop.Buy("ada@bank");

        grains.SignInAs("eve@bank");
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => shop.Buy("ada@bank"));
    }
}
