using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Compares deposits into a replicated grain with increments in the key-value store of the same cluster.
/// </summary>
internal static class GrainReport
{
    private const int WarmUpPairs = 15; // not measured, because the JIT compiler is still optimizing

    // The runs are short and alternate often, because the speed of a machine changes within seconds.
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(1);

    public static async Task RunAsync(ClusterTarget target, int clients, int pairs)
    {
        using var shared = target.CreateKeys();
        await using var connection = target.Connect(await target.DescribeAsync(CancellationToken.None), shared);
        var keys = Enumerable.Range(0, clients).Select(static _ => KeyPair.Create()).ToArray();
        var all = keys.Select(key => connection.CreateClient(key)).ToArray();
        var rounds = new List<(double Store, double Grain)>();
        for (var pair = -WarmUpPairs; pair < pairs; pair++)
        {
            var store = await CountAsync(all, nameof(KeyValueStore), static key => KeyValueOperation.Increment(key, 1));
            var grain = await CountAsync(all, GrainCall.Service, static key =>
                new GrainCall("Account", key, "Deposit", [JsonElement.Parse("1")]).Encode()
            );
            if (pair >= 0)
                rounds.Add((store, grain));
        }

        foreach (var client in all)
            await client.DisposeAsync();
        foreach (var key in keys)
            key.Dispose();
        var ratios = rounds.Select(static round => round.Grain / round.Store).Order().ToArray();
        var (stores, grains) = (
            rounds.Average(static round => round.Store),
            rounds.Average(static round => round.Grain)
        );
        Console.WriteLine(
            $"{clients} clients, each with one operation in flight, at {target.Name}; {pairs} pairs of {Window.TotalSeconds} s"
        );
        Console.WriteLine($"store {stores:0} op/s, grain {grains:0} op/s, ratio {grains / stores:0.000}");
        Console.WriteLine(
            $"median of the pairs {ratios[pairs / 2]:0.000}; half of them are between {ratios[pairs / 4]:0.00} and {ratios[3 * pairs / 4]:0.00}"
        );
    }

    /// <summary>How many operations the cluster answers in a second.</summary>
    private static async Task<double> CountAsync(IPbftClient[] clients, string service, Func<string, byte[]> operation)
    {
        var callers = Array.ConvertAll(clients, client => client.For(service));
        var measured = await LoadGenerator.RunForAsync(callers.Length, Window, async caller =>
        {
            var outcome = await callers[caller].SubmitAsync([operation($"bench-{caller}")]);
            PbftOperationException.ThrowUnlessDone(outcome.Results[0]);
        });
        return measured.Rate;
    }
}
