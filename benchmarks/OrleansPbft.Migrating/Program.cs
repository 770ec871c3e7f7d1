// With a silo's arguments, this program is a silo. With a client's folder as its only argument, it is a load process
// like OrleansPbft.Load: each line of input is a Workload in JSON, and is answered by a line with its Measurement.
using System.Text.Json;
using OrleansPbft;
using OrleansPbft.Benchmarks;
using OrleansPbft.Migrating;

if (args is not [var folder])
    return PbftHost.Run(args);

await using var client = await LoadClient.ConnectAsync(folder);
var load = new PeopleLoad(client);
while (await Console.In.ReadLineAsync() is { } line)
    Console.WriteLine(JsonSerializer.Serialize(await load.RunAsync(JsonSerializer.Deserialize<Workload>(line)!)));
return 0;
