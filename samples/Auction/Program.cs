using Auction;
using OrleansPbft;

// dotnet run --project samples/Auction
//
// One process plays everybody: four replicas, the role authority, and three people with a key each. In real life each
// has its own machine, and only its own key. So this site has no sign-in, and listens only on this machine.
using var authorityKey = KeyPair.Create();
var builder = WebApplication.CreateBuilder(
    new WebApplicationOptions { Args = args, ContentRootPath = AppContext.BaseDirectory }
);
builder.Logging.SetMinimumLevel(LogLevel.Error); // at Warning, the silo also logs the stack of each refused bid
builder.WebHost.UseUrls(builder.Configuration["urls"] ?? "http://127.0.0.1:5090");
var dashboard = builder.Configuration["dashboard"] ?? "http://127.0.0.1:5080";
builder.UseOrleans(silo =>
    silo.UseOneProcess()
        .AddPbftLocalCluster(options =>
        {
            options.RoleAuthority = $"{authorityKey.ClientId}";
            options.Protocol = options.Protocol with { LedgerMiB = 256 };
        })
        .AddPbftEndpoints(dashboard)
);
await using var app = builder.Build();

Dictionary<string, PbftClient> people = [];
TaskCompletionSource<ClusterInfo> cluster = new(); // its public keys, once the replicas run
app.UseDefaultFiles().UseStaticFiles();
var api = app.MapGroup("/api/{user}").AddEndpointFilter(RequirePersonAsync);
api.MapGet("/lots", (string user, string? after) => ListAsync(people[user], after));
api.MapPost("/lots", (string user, Offer offer) =>
    Receipts.CallAsync(people[user], Guid.NewGuid(), lot => lot.Open(offer.Title, TimeSpan.FromSeconds(offer.Seconds)))
);
api.MapPost("/lots/{id}/bids", (string user, Guid id, Bid bid) =>
    Receipts.CallAsync(people[user], id, lot => lot.Bid(bid.Cents))
);
api.MapGet("/changes", (string user) =>
    TypedResults.ServerSentEvents(
        people[user]
            .WatchAsync<ILot>(cancellationToken: app.Lifetime.ApplicationStopping)
            .Select(static change => new { Id = change.Key, Standing = change.Data })
    )
);
app.MapGet("/audit/cluster.json", async () => Results.Text((await cluster.Task).ToJson(), "application/json"));
app.MapPost("/audit/checks", async (Check check) => Receipts.Verify(check.Receipt ?? "", await cluster.Task));
await app.StartAsync();

var orleans = app.Services.GetRequiredService<IClusterClient>();
await using var authority = await orleans.CreatePbftClientAsync(authorityKey);
cluster.SetResult(authority.Cluster);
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

ValueTask<object?> RequirePersonAsync(EndpointFilterInvocationContext request, EndpointFilterDelegate next) =>
    people.ContainsKey(request.GetArgument<string>(0))
        ? next(request)
        : new(Results.Problem("There is no such person.", statusCode: StatusCodes.Status404NotFound));

internal sealed record Offer(string Title, int Seconds);

internal sealed record Bid(long Cents);

internal sealed record Check(string? Receipt);
