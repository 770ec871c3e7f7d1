using Consortium;
using Microsoft.AspNetCore.Connections;
using OrleansPbft;

// dotnet run --project samples/Consortium
//
// One process plays everybody: four replicas, and each organisation's role authority and relay. README.md says what
// that leaves you to trust.
if (await TypeScriptPackage.BuildAsync() is { } problem)
{
    Console.Error.WriteLine(problem);
    return 1;
}

var settings = new ConfigurationBuilder().AddCommandLine(args).Build();
var dashboard = settings["dashboard"] ?? "http://127.0.0.1:5080";
using var galleryKey = KeyPair.Create();
using var bankKey = KeyPair.Create();
try
{
    using var replicas = await new HostBuilder()
        .ConfigureHostConfiguration(static silo => silo.AddEnvironmentVariables())
        .ConfigureLogging(LogErrors)
        .UseOrleans(AddReplicas)
        .StartAsync();
    await RunMarketAsync(replicas.Services);
    await replicas.StopAsync();
    return 0;
}
catch (IOException taken) when (taken.InnerException is AddressInUseException)
{
    Console.Error.WriteLine($"{taken.Message} Stop the other program, or pass addresses in --urls and --dashboard.");
    return 1;
}

void AddReplicas(ISiloBuilder silo) =>
    silo.UseSingleSiloClustering()
        .AddPbftLocalCluster(options =>
        {
            // Each key names only the people of its domain, and gives only these roles.
            options.RoleAuthorities =
            [
                new()
                {
                    Domain = "gallery",
                    Keys = [galleryKey.ClientId],
                    Roles = ["minter", "registrar"],
                },
                new()
                {
                    Domain = "bank",
                    Keys = [bankKey.ClientId],
                    Roles = ["minter"],
                },
            ];
            options.JournalDirectory = PbftOptions.InMemory; // each run opens a new market
            options.LedgerMiB = 256; // receipts need a ledger
        })
        .AddPbftEndpoints(dashboard);

async Task RunMarketAsync(IServiceProvider silo)
{
    var orleans = silo.GetRequiredService<IClusterClient>();
    await using var gallery = await Organisation.ConnectAsync("gallery", galleryKey, orleans);
    await using var bank = await Organisation.ConnectAsync("bank", bankKey, orleans);
    await gallery.EnrollDashboardAsync(dashboard, PbftEndpoints.GetOperatorToken(silo), ["minter", "registrar"]);
    await Seed.CreateAsync(gallery, bank);

    var builder = WebApplication.CreateBuilder(
        new WebApplicationOptions { ContentRootPath = AppContext.BaseDirectory }
    );
    LogErrors(builder.Logging);
    builder.WebHost.UseUrls(settings["urls"] ?? "http://127.0.0.1:5090");
    await using var app = builder.Build();
    MapRoutes(app, [gallery, bank]);
    await app.StartAsync();
    Console.WriteLine($"The market is at {app.Urls.First()}");
    await app.WaitForShutdownAsync();
}

// No route knows the market's rules. The grains enforce those.
static void MapRoutes(WebApplication app, Organisation[] organisations)
{
    app.UseDefaultFiles().UseStaticFiles().UseTypeScriptPackage();
    app.MapGet("/cluster.json", () => Results.Text(organisations[0].Server.Cluster.ToJson(), "application/json"));
    app.MapGet("/people", static () => Person.All);

    var lie = Lie.None;
    app.MapGet("/lie", () => $"{lie}");
    app.MapPut("/lie/{kind}", (Lie kind) => lie = kind);

    foreach (var organisation in organisations)
    {
        // An honest server of one organisation needs only app.MapPbftRelay("/relay").
        app.MapPbftRelay($"/{organisation.Domain}/relay", new LyingRelay(organisation.Server, () => lie));
        app.MapPost($"/{organisation.Domain}/enrollments", organisation.HandleEnrollmentAsync);
    }
}

static void LogErrors(ILoggingBuilder logging) =>
    logging
        .AddConsole()
        .SetMinimumLevel(LogLevel.Error) // at Warning, the silo also logs the stack of each refused call
        .AddFilter("Microsoft.Extensions.Hosting", LogLevel.Critical); // a failed start is reported above
