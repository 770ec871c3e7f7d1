using System.Diagnostics;
using static System.FormattableString;

namespace OrleansPbft.Benchmarks;

/// <summary>Compares reading the head of a queue whose first million entries were deleted with that of a new queue.</summary>
internal static class QueueReport
{
    private const int Deleted = 1_000_000;
    private const int BundleSize = 1000;
    private const int Pairs = 10;

    public static async Task CompareAsync()
    {
        using MeasuredCluster usedCluster = new(".", 1, 7600, "ordered"),
            newCluster = new(".", 1, 7620, "ordered");
        await Task.WhenAll(usedCluster.StartAsync(), newCluster.StartAsync());
        await using var usedQueue = await PbftClient.ConnectAsync(usedCluster.ClientFolder);
        await using var newQueue = await PbftClient.ConnectAsync(newCluster.ClientFolder);
        foreach (var queue in new[] { usedQueue, newQueue })
            await ChangeAsync(queue, Deleted, BundleSize, Put);
        await ComparePairsAsync("while both are new");
        await ChangeAsync(usedQueue, 0, Deleted, Put);
        await ChangeAsync(usedQueue, 0, Deleted, static key => KeyValueOperation.Delete(key));
        await ComparePairsAsync("after the deletion");
        await Task.WhenAll(usedCluster.RestartAsync(), newCluster.RestartAsync());
        await ComparePairsAsync("after a kill of both");

        static byte[] Put(string key) => KeyValueOperation.Put(key, new byte[100]);

        async Task ComparePairsAsync(string when)
        {
            List<(double[] Used, double[] New)> pairs = [];
            while (pairs.Count < Pairs)
                pairs.Add((await ReadHeadAsync(usedQueue), await ReadHeadAsync(newQueue)));
            var ratio = Measurement.MedianOf(pairs.Select(static pair => pair.Used.Average() / pair.New.Average()));
            Console.WriteLine(
                Invariant(
                    $"{when}: a read takes {ratio:N2} times as long as in the new queue, and the first one {pairs[0].Used[0]:N0} ms against {pairs[0].New[0]:N0}"
                )
            );
        }
    }

    private static string KeyOf(int number) => Invariant($"queue/{number:d9}");

    private static async Task ChangeAsync(PbftClient client, int first, int count, Func<string, byte[]> operation)
    {
        await Console.Error.WriteLineAsync(Invariant($"  changing {count:N0} entries"));
        foreach (var keys in Enumerable.Range(first, count).Select(KeyOf).Chunk(BundleSize))
        {
            foreach (var result in (await client.SubmitAsync([.. keys.Select(operation)])).Results)
                PbftOperationException.ThrowUnlessDone(result);
        }
    }

    /// <summary>Reads the first entry again and again for a second. Returns the milliseconds of each read.</summary>
    private static async Task<double[]> ReadHeadAsync(IPbftClient client)
    {
        var store = new KeyValueClient(client);
        List<double> times = [];
        for (var clock = Stopwatch.StartNew(); clock.Elapsed.TotalSeconds < 1; )
        {
            var began = clock.Elapsed;
            var head = (await store.ListAsync("queue/", limit: 1)).Result.Items.Single().Key;
            times.Add((clock.Elapsed - began).TotalMilliseconds);
            if (head != KeyOf(Deleted))
                throw new InvalidOperationException($"The queue begins at {head}.");
        }

        return [.. times];
    }
}
