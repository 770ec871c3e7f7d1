using Auction;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Silo;

// Run four replicas in this process.
var builder = Host.CreateApplicationBuilder(
    new HostApplicationBuilderSettings { Args = args, ContentRootPath = AppContext.BaseDirectory }
);
builder.Logging.SetMinimumLevel(LogLevel.Error); // at Warning, the silo also logs the stack of each refused bid
builder.UseOrleans(static silo => silo.UseOneProcess().AddPbft());
using var host = builder.Build();
await host.StartAsync();

// Let two bidders bid. Each has a key and a session of its own.
var grains = host.Services.GetRequiredService<IGrainFactory>();
await BidAsync("Ada", 1_500);
await BidAsync("Bob", 2_000);
await BidAsync("Ada", 1_900);
await BidAsync("Bob", -1);
await host.StopAsync();

async Task BidAsync(string name, long amount)
{
    try
    {
        var standing = await grains.GetPbftClient(name).GetGrain<ILot>("lamp").Bid(amount);
        Console.WriteLine(
            $"{name} bids {amount}: {(standing.Accepted ? "accepted" : $"too low, the highest bid is {standing.Highest}")}"
        );
    }
    catch (PbftOperationException refused)
    {
        Console.WriteLine($"{name} bids {amount}: {refused.Message}");
    }
}
