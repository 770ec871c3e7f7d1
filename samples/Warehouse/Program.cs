using System.Globalization;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using OrleansPbft;
using Warehouse;

// Make a folder for each replica once:  dotnet run --project client -- keys init --access Open --out warehouse
// Then run each of the four silos:      dotnet run --project samples/Warehouse -- warehouse 0     (1, 2, 3)
// Ctrl-C stops a silo. Or kill one, and type at another.
var folder = Path.GetFullPath(args[0]);
var replica = int.Parse(args[1], CultureInfo.InvariantCulture);

var builder = Host.CreateApplicationBuilder(
    new HostApplicationBuilderSettings { ContentRootPath = AppContext.BaseDirectory }
);
builder.Logging.SetMinimumLevel(LogLevel.Warning);
builder.Logging.AddFilter("Microsoft.Extensions.Hosting", LogLevel.Critical); // a failed start is reported below
try
{
    builder.UseOrleans(silo =>
        silo
        // In production: your own clustering.
        .UseFileClustering(Path.Combine(folder, "silos.json"), "warehouse", siloPort: 11111 + replica, gatewayPort: 0)
            .AddPbftOrleansClusterMember(Path.Combine(folder, $"replica-{replica}"))
            .UseReplicaTls()
    );
    using var host = builder.Build();
    await host.StartAsync();
    Console.WriteLine("Ready. Write what comes or goes, such as: apples 5");
    _ = Task.Run(() => ServeAsync(host));
    await host.WaitForShutdownAsync();
    return 0;
}
catch (Exception refused) when (refused is OptionsValidationException or CannotJoinException or JournalException)
{
    Console.Error.WriteLine(refused.Message);
    return 1;
}
catch (AddressInUseException)
{
    Console.Error.WriteLine($"Another program uses port {11111 + replica}. Stop that program.");
    return 1;
}

static async Task ServeAsync(IHost host)
{
    var grains = host.Services.GetRequiredService<IGrainFactory>();
    while (await Console.In.ReadLineAsync() is { } line)
    {
        if (
            line.Split(' ') is not [var item, var text]
            || !long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
        )
        {
            Console.WriteLine("Write a thing and how many, such as: apples 5");
            continue;
        }

        try
        {
            Console.WriteLine($"{item}: {await grains.GetGrain<IShelfGrain>(item).Add(number)}");
        }
        // The silo of that shelf may just have ended.
        catch (Exception failure) when (failure is PbftException or OrleansException or TimeoutException)
        {
            Console.WriteLine($"{failure.Message}\nPerhaps it was counted. To see how many there are, write: {item} 0");
        }
    }

    host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
}
