using System.Net;
using System.Security.Claims;
using System.Security.Cryptography;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using OrleansPbft;

namespace Harbour;

/// <summary>The people who call the application, each with a key file in the folder of the setting <c>Files</c>.</summary>
/// <remarks>
/// They reach a federation through the setting <c>Folder</c>, and other clusters through <c>Endpoints</c>. With
/// <c>Gateways</c> and <c>ClusterId</c> they use an Orleans client.
/// </remarks>
internal sealed class Callers(IConfiguration settings, IHost? orleans) : IAsyncDisposable
{
    public const string Domain = "port";

    private readonly List<PbftClient> _clients = [];

    /// <summary>Distinguishes the loads of one cluster.</summary>
    public string Name => settings["Name"]!;

    /// <summary>True if this client reads no histories, events or calls of observers, because it cannot parse the silos' answers.</summary>
    public bool SkipsLogs => settings["SkipsLogs"] is not null;

    /// <summary>Has the role of a clerk, and relays signed calls.</summary>
    public PbftClient Clerk { get; private set; } = null!;

    public IOffice Office => Clerk.GetGrain<IOffice>(Harbour.Office.Name);

    public static async Task<Callers> ConnectAsync(IConfiguration settings)
    {
        var callers = new Callers(settings, await StartOrleansClientAsync(settings));
        KeyFile.LoadOrCreate(callers.PathOf("clerk.pem")).Dispose();
        callers.Clerk = await callers.ConnectAsync("clerk");
        return callers;
    }

    public static string NameOf(string person) => $"{person}@{Domain}";

    public string PathOf(string file) => Path.Combine(settings["Files"]!, file);

    public void Configure(PbftClientOptions options, string person)
    {
        options.KeyFile = PathOf($"{person}.pem");
        options.RequestTimeout = Expect.Patience;
        options.Folder = settings["Folder"];
        if (orleans is not null)
            options.UseOrleans(orleans.Services.GetRequiredService<IClusterClient>());
        else
            options.Endpoints = [.. Split(settings["Endpoints"]).Select(static address => new Uri(address))];
    }

    public async Task<PbftClient> ConnectAsync(string person)
    {
        PbftClientOptions options = new();
        Configure(options, person);
        var client = await PbftClient.ConnectAsync(options);
        _clients.Add(client);
        return client;
    }

    /// <summary>Connects the web server, and lets it act for a user.</summary>
    public async Task<IPbftClient> ConnectForUserAsync(string user) =>
        (await ConnectAsync("web")).ForUser(
            new(new ClaimsIdentity([new(ClaimTypes.NameIdentifier, user)], authenticationType: "test")),
            Domain
        );

    /// <summary>Creates the client of the user who signs her calls.</summary>
    public SigningClient CreateSigner()
    {
        var path = PathOf("signer.pem");
        KeyFile.LoadOrCreate(path).Dispose();
        var key = ECDsa.Create();
        key.ImportFromPem(File.ReadAllText(path));
        return new(key, Clerk.Cluster, new CallRelay(Clerk));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var client in _clients)
            await client.DisposeAsync();
        if (orleans is not null)
            await orleans.StopAsync();
        orleans?.Dispose();
    }

    private static string[] Split(string? list) => list?.Split(',') ?? [];

    private static async Task<IHost?> StartOrleansClientAsync(IConfiguration settings)
    {
        if (Split(settings["Gateways"]) is not [_, ..] gateways)
            return null;
        var builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Services.AddPbftSerializer();
        builder.UseOrleansClient(client =>
            client
                .UseStaticClustering([.. gateways.Select(IPEndPoint.Parse)])
                .Configure<GatewayOptions>(static options => options.GatewayListRefreshPeriod = TimeSpan.FromSeconds(1))
                .Configure<ClusterOptions>(options => options.ClusterId = options.ServiceId = settings["ClusterId"]!)
        );
        var host = builder.Build();
        await host.StartAsync();
        return host;
    }
}
