using System.Globalization;
using Auction;
using OrleansPbft.Client;
using OrleansPbft.Cryptography;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Silo;

// dotnet run --project samples/Auction
//
// One process plays everybody: four replicas, the role authority, and three people with a key each. In real life each of
// them has a machine of its own, and only its own key. So this site has no sign-in, and listens only on this machine.
using var authorityKey = KeyPair.Create();
var builder = WebApplication.CreateBuilder(
    new WebApplicationOptions { Args = args, ContentRootPath = AppContext.BaseDirectory }
);
builder.Logging.SetMinimumLevel(LogLevel.Error); // at Warning, the silo also logs the stack of each refused bid
builder.WebHost.UseUrls(builder.Configuration["urls"] ?? "http://127.0.0.1:5090");
var dashboard = builder.Configuration["dashboard"] ?? "http://127.0.0.1:5080";
builder.UseOrleans(silo =>
    silo.UseOneProcess()
        .AddPbft(options => options.RoleAuthority = $"{authorityKey.ClientId}")
        .AddPbftEndpoints(dashboard)
);
await using var app = builder.Build();

Dictionary<string, PbftClient> people = [];
app.UseDefaultFiles().UseStaticFiles();
var api = app.MapGroup("/api/{user}").AddEndpointFilter(ExplainAsync);
api.MapGet("/lots", (string user, string? after) => ListAsync(people[user], after));
api.MapPost("/lots", (string user, Offer offer) =>
    people[user].GetGrain<ILot>(Guid.NewGuid()).Open(offer.Title, TimeSpan.FromSeconds(offer.Seconds))
);
api.MapPost("/lots/{id}/bids", (string user, Guid id, Bid bid) => people[user].GetGrain<ILot>(id).Bid(bid.Cents));
api.MapGet("/changes", (string user) =>
    TypedResults.ServerSentEvents(
        people[user]
            .WatchAsync<ILot>(cancellationToken: app.Lifetime.ApplicationStopping)
            .Select(static change => new { Id = change.Key, Standing = change.Data })
    )
);
await app.StartAsync();

var orleans = app.Services.GetRequiredService<IClusterClient>();
await using var authority = await orleans.CreatePbftClientAsync(authorityKey);
foreach (var (name, role) in new[] { ("sam", "seller"), ("ada", "bidder"), ("bob", "bidder") })
{
    var client = await orleans.CreatePbftClientAsync(KeyPair.Create());
    await authority.SetRolesAsync(client.Id, name, [role]);
    people = new(people) { [name] = client };
}

await people["sam"].GetGrain<ILot>(Guid.NewGuid()).Open("A brass lamp", TimeSpan.FromMinutes(30));
Console.WriteLine($"The replicas' dashboard is at {dashboard}");
Console.WriteLine($"The auction is at {app.Urls.First()}");
await app.WaitForShutdownAsync();

static async Task<object> ListAsync(IPbftClient client, string? after)
{
    var page = await client.ListKeysAsync<ILot>(after, limit: 20);
    var lots = await Task.WhenAll(
        page.Keys.Select(async id => new { Id = id, Standing = await client.GetGrain<ILot>(Guid.Parse(id)).Show() })
    );
    return new { Lots = lots, page.Next };
}

// The replicas decide who may do what. The site only words their refusals.
async ValueTask<object?> ExplainAsync(EndpointFilterInvocationContext request, EndpointFilterDelegate next)
{
    if (!people.ContainsKey(request.GetArgument<string>(0)))
        return Results.Problem("There is no such person.", statusCode: StatusCodes.Status404NotFound);
    try
    {
        return await next(request);
    }
    catch (BidTooLowException low)
    {
        return Results.Problem(
            string.Create(CultureInfo.InvariantCulture, $"Bid more than {low.HighestCents / 100m:0.00}."),
            statusCode: StatusCodes.Status409Conflict
        );
    }
    catch (UnauthorizedAccessException refusal)
    {
        return Results.Problem(refusal.Message, statusCode: StatusCodes.Status403Forbidden);
    }
    catch (Exception refusal) when (refusal is InvalidOperationException or KeyNotFoundException)
    {
        return Results.Problem(refusal.Message, statusCode: StatusCodes.Status400BadRequest);
    }
}

internal sealed record Offer(string Title, int Seconds);

internal sealed record Bid(long Cents);
