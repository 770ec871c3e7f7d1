// The code of docs/guides/domains.md.
using System.Security.Claims;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using OrleansPbft;

namespace Snippets.Users;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    [Authorize(Roles = "teller")] // the route below must compile without the warning ASP0005
    Task<long> Deposit(long cents);
}

public static class Examples
{
    public static void Map(WebApplication app)
    {
        app.MapPost("/deposits", (PbftClient client, ClaimsPrincipal user, long cents) =>
                client.ForUser(user, "alpha").GetGrain<IAccount>("alice").Deposit(cents)
            )
            .RequireAuthorization();
    }
}
