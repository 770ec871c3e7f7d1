// This program is a circle's host if the console starts it as one, and a silo with a silo's arguments. With a client's
// folder as its only argument, it is a load process: each line of input is a Workload in JSON, and is answered by a line
// with its Measurement. Private calls go to the host of the first party.
using System.Text.Json;
using OrleansPbft;
using OrleansPbft.Benchmarks;
using OrleansPbft.Parties;

if (await CircleHost.RunIfAskedAsync(args))
    return Environment.ExitCode;
if (args is not [var folder])
    return PbftHost.Run(args);

await using var cluster = await LoadClient.ConnectAsync(folder);
using var circle = await CircleHostClient.ConnectAsync(Path.Combine(folder, "..", Workload.FirstParty));
PaymentLoad<IAccount, IBranch> publicLoad = new(cluster);
PaymentLoad<IPrivateAccount, IPrivateBranch> privateLoad = new(circle);
while (await Console.In.ReadLineAsync() is { } line)
{
    var workload = JsonSerializer.Deserialize<Workload>(line)!;
    var run = workload.Has(Features.Private) ? privateLoad.RunAsync(workload) : publicLoad.RunAsync(workload);
    Console.WriteLine(JsonSerializer.Serialize(await run));
}

return 0;
