// Transfers between two grains, by 256 callers that never conflict. One silo has four replicas, and everything is in memory.
using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Transfers;

const int Callers = 256;
const int Rounds = 3;

var builder = Host.CreateApplicationBuilder(
    new HostApplicationBuilderSettings { ContentRootPath = AppContext.BaseDirectory }
);
builder.Logging.SetMinimumLevel(LogLevel.Error);
builder.UseOrleans(static silo =>
    silo.UseLocalhostClustering(7660, 7661).AddMemoryGrainStorageAsDefault().UseTransactions().AddPbftLocalCluster()
);
using var host = builder.Build();
await host.StartAsync();
var grains = host.Services.GetRequiredService<IGrainFactory>();

List<(Result Ours, Result Theirs)> rounds = [];
for (var round = -1; round < Rounds; round++)
{
    var seconds = round < 0 ? 15 : 5; // the first round goes to compilation
    var ours = await MeasureAsync<IReplicatedAccount>(
        static (from, to) => from.Transfer(to, 1),
        static one => one.Balance(),
        seconds
    );
    var theirs = await MeasureAsync<ITransactionalAccount>(
        static (from, to) => from.Transfer(to, 1),
        static one => one.Balance(),
        seconds
    );
    if (round >= 0)
        rounds.Add((ours, theirs));
}

var (a, b) = (
    Median(rounds.Select(static one => one.Ours.PerSecond)),
    Median(rounds.Select(static one => one.Theirs.PerSecond))
);
Console.WriteLine(
    $"transfers, {Callers} callers: {a:N0} a second, Microsoft.Orleans.Transactions {b:N0}, ratio {a / b:N2}"
);
Console.WriteLine(
    $"processor time for a transfer: {Median(rounds.Select(static one => one.Ours.Microseconds)):N0} µs in the four replicas, the client and Orleans together"
);
await host.StopAsync();

static double Median(IEnumerable<double> values) => values.Order().ElementAt(Rounds / 2);

async Task<Result> MeasureAsync<TAccount>(
    Func<TAccount, TAccount, Task> transfer,
    Func<TAccount, Task<long>> balance,
    int seconds
)
    where TAccount : IGrainWithIntegerKey
{
    var pairs = Enumerable
        .Range(0, Callers)
        .Select(i => (From: grains.GetGrain<TAccount>(2 * i), To: grains.GetGrain<TAccount>((2 * i) + 1)))
        .ToArray();
    var (before, used, clock) = (await ReceivedAsync(), Environment.CpuUsage.TotalTime, Stopwatch.StartNew());
    await Task.WhenAll(
        pairs.Select(pair =>
            Task.Run(async () =>
            {
                while (clock.Elapsed.TotalSeconds < seconds)
                    await transfer(pair.From, pair.To);
            })
        )
    );
    clock.Stop();
    used = Environment.CpuUsage.TotalTime - used;
    var transfers = await ReceivedAsync() - before;
    return new(transfers / clock.Elapsed.TotalSeconds, used.TotalMicroseconds / transfers);

    async Task<long> ReceivedAsync() => (await Task.WhenAll(pairs.Select(pair => balance(pair.To)))).Sum();
}

/// <param name="Microseconds">The processor time of the whole process for one transfer.</param>
internal sealed record Result(double PerSecond, double Microseconds);
