// The code of docs/guides/domains.md.
using System.Security.Claims;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using OrleansPbft;
using OrleansPbft.Testing;

namespace Snippets.Users;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    [Authorize(Roles = "teller")] // the route below must compile without the warning ASP0005
    Task<long> Deposit(long cents);
}

public sealed class Account : ReplicatedGrain, IAccount
{
    private long _cents;

    public Task<long> Deposit(long cents) => Task.FromResult(_cents += cents);
}

public static class Examples
{
    public static void Map(WebApplication app)
    {
        app.MapPost("/deposits", (PbftClient client, ClaimsPrincipal user, long cents) =>
                client.ForUser(user, "bank-a").GetGrain<IAccount>("alice").Deposit(cents)
            )
            .RequireAuthorization();
    }

    public static async Task Grant(PbftClient authority, ClientId serverId)
    {
        await authority.AllowUsersAsync(serverId, new UserGrant("bank-a", ["teller", "customer"]));
    }

    public static async Task Test()
    {
        var grains = new ReplicatedGrainTester(typeof(Account));
        grains.SignInAs("web");
        grains.AllowUsers(new UserGrant("bank-a", ["teller"]));

        Claim[] claims = [new(ClaimTypes.NameIdentifier, "ada"), new(ClaimTypes.Role, "teller")];
        var ada = new ClaimsPrincipal(new ClaimsIdentity(claims, authenticationType: "test"));
        await grains.ForUser(ada, "bank-a").GetGrain<IAccount>("alice").Deposit(100);
    }
}
