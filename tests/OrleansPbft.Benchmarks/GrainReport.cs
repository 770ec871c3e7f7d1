using System.Diagnostics;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Cryptography;
using OrleansPbft.Services;

namespace OrleansPbft.Benchmarks;

/// <summary>Compares deposits into a replicated grain with increments in the key-value store of the same cluster.</summary>
internal static class GrainReport
{
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(5);

    public static async Task<int> RunAsync(ClusterTarget target, int clients, int pairs)
    {
        using var shared = target.CreateKeys();
        await using var connection = target.Connect(await target.DescribeAsync(CancellationToken.None), shared);
        var ratios = new List<double>();
        Console.WriteLine($"{clients} clients, each with one operation in flight, at {target.Name}\n| store, op/s | grain, op/s | ratio |\n|---|---|---|");
        for (var pair = -1; pair < pairs; pair++) // the first pair goes to compilation
        {
            var store = await CountAsync(connection, clients, nameof(KeyValueStore), static key => KeyValueOperation.Increment(key, 1));
            var grain = await CountAsync(
                connection, clients, GrainCall.Service, static key => StateMachine<GrainCall, JsonElement>.Encode(new("Account", key, "Deposit", [JsonElement.Parse("1")])));
            if (pair < 0) continue;
            ratios.Add(grain / store);
            Console.WriteLine($"| {store:0} | {grain:0} | {grain / store:0.00} |");
        }

        Console.WriteLine($"median ratio {ratios.Order().ElementAt(ratios.Count / 2):0.00}");
        return 0;
    }

    /// <summary>How many operations the cluster answers in a second.</summary>
    private static async Task<double> CountAsync(ClusterConnection connection, int clients, string service, Func<string, byte[]> operation)
    {
        var watch = Stopwatch.StartNew();
        var counts = await Task.WhenAll(Enumerable.Range(0, clients).Select(i => Task.Run(async () =>
        {
            using var keys = KeyPair.Create();
            await using var client = connection.CreateClient(keys);
            var mine = client.For(service);
            var count = 0L;
            for (; watch.Elapsed < Window; count++) PbftOperationException.ThrowUnlessDone((await mine.SubmitAsync([operation($"bench-{i}")])).Results[0]);
            return count;
        })));
        return counts.Sum() / watch.Elapsed.TotalSeconds;
    }
}
