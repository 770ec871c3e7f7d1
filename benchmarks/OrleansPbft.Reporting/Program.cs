// With a silo's arguments, this program is a silo. With a client's folder as its only argument, it is a load process
// like OrleansPbft.Load: each line of input is a Workload in JSON, and is answered by a line with its Measurement.
using System.Text.Json;
using OrleansPbft;
using OrleansPbft.Benchmarks;
using OrleansPbft.Reporting;

if (args is not [var folder])
    return PbftHost.Run(args);

await using var client = await LoadClient.ConnectAsync(folder);
var sales = 0;
Dictionary<WorkloadKind, ProjectionPosition> starts = [];
while (await Console.In.ReadLineAsync() is { } line)
{
    var workload = JsonSerializer.Deserialize<Workload>(line)!;
    var measured =
        workload.Kind == WorkloadKind.Sell
            ? await SellAsync(workload)
            : await Reports.CatchUpAsync(client, workload, sales, starts);
    Console.WriteLine(JsonSerializer.Serialize(measured));
}

return 0;

Task<Measurement> SellAsync(Workload workload)
{
    sales++;
    var shops = workload.Keys / (2 * Shop.Items);
    return LoadGenerator.RepeatAsync(workload.Callers, shops, shop => client.GetGrain<IShop>(shop).Sell(sales));
}
