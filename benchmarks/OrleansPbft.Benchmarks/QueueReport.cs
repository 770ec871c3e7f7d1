using static System.FormattableString;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Checks that deleted entries do not slow down range reads. Reads the head of a queue whose first million entries were
/// deleted, and the head of a new queue.
/// </summary>
internal static class QueueReport
{
    private const int Deleted = 1_000_000;
    private const int BundleSize = 1000;
    private const int Pairs = 10;

    public static async Task CompareAsync()
    {
        using MeasuredCluster usedCluster = new(Checkout.Current, 1, 7600) { HasOrderedKeys = true },
            newCluster = new(Checkout.Current, 1, 7620) { HasOrderedKeys = true };
        await Task.WhenAll(usedCluster.StartAsync(), newCluster.StartAsync());
        await using var usedQueue = await PbftClient.ConnectAsync(new() { Folder = usedCluster.ClientFolder });
        await using var newQueue = await PbftClient.ConnectAsync(new() { Folder = newCluster.ClientFolder });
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
            var firstUsed = await LoadGenerator.RepeatAsync(callers: 1, calls: 1, _ => ReadHeadAsync(usedQueue));
            var firstNew = await LoadGenerator.RepeatAsync(callers: 1, calls: 1, _ => ReadHeadAsync(newQueue));
            List<double> ratios = [];
            while (ratios.Count < Pairs)
                ratios.Add(await MeasureReadRateAsync(newQueue) / await MeasureReadRateAsync(usedQueue));
            var ratio = Measurement.MedianOf(ratios);
            Console.WriteLine(
                Invariant(
                    $"{when}: a read takes {ratio:N2} times as long as in the new queue, and the first one {1000 * firstUsed.Slowest:N0} ms against {1000 * firstNew.Slowest:N0}"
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

    private static async Task<double> MeasureReadRateAsync(IPbftClient client) =>
        (await LoadGenerator.RunForAsync(callers: 1, TimeSpan.FromSeconds(1), _ => ReadHeadAsync(client))).Rate;

    private static async Task ReadHeadAsync(IPbftClient client)
    {
        var head = (await new KeyValueClient(client).ListAsync("queue/", limit: 1)).Result.Items.Single().Key;
        if (head != KeyOf(Deleted))
            throw new InvalidOperationException($"The queue begins at {head}.");
    }
}
