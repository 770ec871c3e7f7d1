using System.Security.Claims;
using System.Text.Json.Nodes;
using Auction;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Mvc;
using OrleansPbft;

// dotnet run --project samples/Auction
//
// One process plays everybody: four replicas, the role authority, a web site and a bank. In real life each has its own
// machine. The login asks for no password, where a real site has OpenID Connect, so it listens only on this machine.
const string Domain = "site";
Dictionary<string, string> people = new()
{
    ["ada"] = "bidder",
    ["bob"] = "bidder",
    ["sam"] = "seller",
};
using KeyPair authorityKey = KeyPair.Create(),
    siteKey = KeyPair.Create();
TaskCompletionSource<PbftClient> connected = new(); // the site's client, once the replicas run
using var bankClient = new HttpClient(new SocketsHttpHandler { UseProxy = false });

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
            options.RoleAuthority = $"domain={Domain} keys={authorityKey.ClientId} roles=bidder,seller";
            options.Protocol = options.Protocol with { LedgerMiB = 256 };
        })
        .AddPbftEndpoints(dashboard)
);
builder.Services.AddOutboxHandler<Payment, string>((payment, context) => Bank.PayAsync(bankClient, payment, context));
builder.Services.AddPbftProjection<Catalog>(_ => connected.Task, Catalog.Map);
builder.Services.AddDataProtection().UseEphemeralDataProtectionProvider(); // logins end with the process, as the data does
builder.Services.AddAuthentication().AddCookie(static cookie => cookie.Cookie.SameSite = SameSiteMode.Strict);
await using var app = builder.Build();

app.UseDefaultFiles().UseStaticFiles();
app.MapPost("/api/login", (Login login) =>
    people.ContainsKey(login.Name)
        ? Results.SignIn(PrincipalOf(login.Name))
        : Results.Problem("There is no such person.", statusCode: StatusCodes.Status404NotFound)
);
app.MapGet("/api/login", (ClaimsPrincipal user) => new { user.Identity?.Name });
app.MapGet("/api/lots", SearchAsync);
var own = app.MapGroup("/api/lots")
    .AddEndpointFilter(
        static (request, next) =>
            request.HttpContext.User.Identity?.IsAuthenticated == true
                ? next(request)
                : new(Results.Problem("Log in first.", statusCode: StatusCodes.Status401Unauthorized))
    );
own.MapPost("", async (ClaimsPrincipal user, Offer offer) =>
    await Receipts.CallAsync((await connected.Task).ForUser(user, Domain), Guid.NewGuid(), lot => lot.Open(offer))
);
own.MapPost("/{id}/bids", async (ClaimsPrincipal user, Guid id, Bid bid) =>
    await Receipts.CallAsync((await connected.Task).ForUser(user, Domain), id, lot => lot.Bid(bid.Cents))
);
app.MapGet("/api/changes", async () =>
    TypedResults.ServerSentEvents(
        (await connected.Task)
            .WatchAsync<ILot>(cancellationToken: app.Lifetime.ApplicationStopping)
            .Select(static change => new { Id = change.Key, Standing = change.Data })
    )
);
app.MapGet("/audit/cluster.json", async () =>
    Results.Text((await connected.Task).Cluster.ToJson(), "application/json")
);
app.MapPost("/audit/checks", async (Check check) =>
    Receipts.Verify(check.Receipt ?? "", (await connected.Task).Cluster)
);
var bank = new Bank();
app.MapPost("/bank/payments", ([FromHeader(Name = "Idempotency-Key")] Guid id, Payment payment) =>
    bank.Pay(id, payment)
);
await app.StartAsync();
bankClient.BaseAddress = new(app.Urls.First());

var orleans = app.Services.GetRequiredService<IClusterClient>();
await using var authority = await PbftClient.ConnectAsync(
    new PbftClientOptions { Key = authorityKey }.UseOrleans(orleans)
);
await using var site = await PbftClient.ConnectAsync(new PbftClientOptions { Key = siteKey }.UseOrleans(orleans));
await EnrollAsync(KeyConsent.Create(siteKey, Domain), "web");

// The dashboard's forms may call for the site's users too. They sign with the silo's key.
using var http = new HttpClient();
var caller = await http.GetFromJsonAsync<JsonNode>($"{dashboard}/v1/grains/caller");
await EnrollAsync(KeyConsent.Parse((string)caller!["consents"]![Domain]!), "dashboard");
await site.ForUser(PrincipalOf("sam"), Domain)
    .GetGrain<ILot>(Guid.NewGuid())
    .Open(new("A brass lamp", Seconds: 30 * 60));
connected.SetResult(site);
Console.WriteLine($"The replicas' dashboard is at {dashboard}");
Console.WriteLine($"The auction is at {app.Urls.First()}");
await app.WaitForShutdownAsync();

async Task EnrollAsync(KeyConsent server, string name)
{
    await authority.EnrollAsync(server, $"{name}@{Domain}", []);
    await authority.AllowUsersAsync(server.Client, new(Domain, ["bidder", "seller"]));
}

ClaimsPrincipal PrincipalOf(string name) =>
    new(new ClaimsIdentity([new(ClaimTypes.Name, name), new(ClaimTypes.Role, people[name])], "Cookies"));

// SQL finds the lots, and the replicas say how they stand.
async Task<object> SearchAsync(
    string? text,
    Catalog catalog,
    Projection<Catalog> projection,
    CancellationToken cancelled
)
{
    await projection.WaitUntilCurrentAsync(cancelled);
    var (ids, client) = (await catalog.SearchAsync(text ?? "", cancelled), await connected.Task);
    return await Task.WhenAll(
        ids.Select(async id => new { Id = id, Standing = await client.GetGrain<ILot>(Guid.Parse(id)).Show() })
    );
}

internal sealed record Login(string Name);

internal sealed record Bid(long Cents);

internal sealed record Check(string? Receipt);
