using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using OrleansPbft;

// Start the silos:  dotnet run --project client -- cluster start orleans --orleans
// Then:             dotnet run --project samples/OrleansClient -- orleans
var cluster = JsonNode.Parse(await File.ReadAllTextAsync(Path.Combine(args[0], "cluster.json")))!;

// The founders' silos. In production: your own clustering, which also knows those that have joined since.
var founding = cluster["founding"]!;
var silos = ((string)founding["members"]!)
    .Split(',')
    .Select(name => IPEndPoint.Parse((string)founding[$"member:{name}:address"]!));

var builder = Host.CreateApplicationBuilder();
builder.Configuration["Logging:LogLevel:Default"] = "Error"; // also beside an appsettings.json that wants more
builder.UseOrleansClient(orleans =>
    orleans
        // The gateways are 1,000 above the silos' ports.
        .UseStaticClustering([.. silos.Select(static silo => new IPEndPoint(silo.Address, silo.Port + 1000))])
        .Configure<ClusterOptions>(options => options.ClusterId = options.ServiceId = (string)cluster["id"]!)
);
using var host = builder.Build();
await host.StartAsync();

var throughOrleans = new PbftClientOptions().UseOrleans(host.Services.GetRequiredService<IClusterClient>());
await using (var client = await PbftClient.ConnectAsync(throughOrleans))
{
    var answer = await new KeyValueClient(client).IncrementAsync("visits");
    Console.WriteLine($"visits = {Encoding.UTF8.GetString(answer.Result.Value.Span)}");
}

await host.StopAsync();
