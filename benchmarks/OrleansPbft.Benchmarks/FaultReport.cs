using System.Diagnostics;
using OrleansPbft.Admin;
using OrleansPbft.Client;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// What faults cost a running silo: the time from the primary's failure to the next commit, and the throughput with a
/// faulty backup compared with none.
/// </summary>
/// <remarks>
/// Every client increments its own counter. At the end, each counter must show exactly the acknowledged increments:
/// none lost, and none executed twice.
/// </remarks>
internal sealed class FaultReport(Uri endpoint, int clients)
{
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(5);

    private readonly long[] _acknowledged = new long[clients];
    private long _lastAnswer = Stopwatch.GetTimestamp();

    private long Total => Enumerable.Range(0, _acknowledged.Length).Sum(i => Interlocked.Read(ref _acknowledged[i]));

    public static async Task<int> RunAsync(Uri endpoint, int clients, int failures)
    {
        var report = new FaultReport(endpoint, clients);
        await using var connection = await ClusterTarget.Silo(endpoint).ConnectAsync();
        var prefix = $"faults/{Guid.NewGuid():N}/";
        var keys = Enumerable.Range(0, clients).Select(static _ => KeyPair.Create()).ToArray();
        var callers = Array.ConvertAll(keys, key =>
            connection.CreateClient(key, new() { RequestTimeout = TimeSpan.FromMinutes(2) })
        );
        try
        {
            Console.WriteLine($"{clients} clients, each with one increment in flight, at {endpoint}");
            var measuring = report.MeasureAsync(connection.Cluster.Size, failures);
            await LoadGenerator.RunUntilAsync(clients, measuring, caller =>
                report.IncrementAsync(callers[caller], prefix, caller)
            );
            await measuring;
        }
        finally
        {
            foreach (var (client, key) in callers.Zip(keys))
            {
                await client.DisposeAsync();
                key.Dispose();
            }
        }

        return await report.CheckAsync(connection, prefix);
    }

    private async Task IncrementAsync(IPbftClient client, string prefix, int caller)
    {
        await new KeyValueClient(client).IncrementAsync(prefix + caller);
        Interlocked.Increment(ref _acknowledged[caller]);
        Interlocked.Exchange(ref _lastAnswer, Stopwatch.GetTimestamp());
    }

    private async Task MeasureAsync(ClusterSize cluster, int failures)
    {
        await Task.Delay(2 * Window); // the load warms up the JIT compiler
        await MeasureThroughputAsync(cluster);
        await MeasureFailoverAsync(cluster, failures);
    }

    /// <summary>
    /// Compares the throughput while one backup is silent or lies with the throughput just before that fault.
    /// </summary>
    private async Task MeasureThroughputAsync(ClusterSize cluster)
    {
        foreach (var mode in new[] { "silent", "lie" })
        {
            var ratios = new List<double>();
            for (var round = 0; round < 3; round++)
            {
                var free = await CountAsync();
                // Choose the previous primary, which stays a backup for longest as the primaries rotate.
                var backup = (int)((await ViewAsync() + cluster.Replicas - 1) % cluster.Replicas);
                await FaultAnswer.SetAsync(endpoint, backup, mode);
                var faulty = await CountAsync();
                await FaultAnswer.SetAsync(endpoint, backup, null);
                await Task.Delay(Window / 2); // the backup fetches what it missed
                ratios.Add(faulty / free);
                Console.WriteLine(
                    $"  backup {backup} {mode, -6}  {faulty, 7:F0} op/s beside {free, 7:F0} op/s fault-free: {faulty / free:F2}"
                );
            }

            Console.WriteLine(
                $"one backup {mode}: {Measurement.MedianOf(ratios):F2} of fault-free (median of {ratios.Count})"
            );
        }
    }

    private async Task<double> CountAsync()
    {
        var before = Total;
        var clock = Stopwatch.StartNew();
        await Task.Delay(Window);
        return (Total - before) / clock.Elapsed.TotalSeconds;
    }

    /// <summary>
    /// Silences one primary after another under load. Measures the time from the failure to the first answer in the next
    /// view.
    /// </summary>
    private async Task MeasureFailoverAsync(ClusterSize cluster, int failures)
    {
        var times = new List<double>();
        for (var i = 0; i < failures; i++)
        {
            var view = await ViewAsync();
            var primary = (int)(view % cluster.Replicas);
            var failed = Stopwatch.GetTimestamp();
            await FaultAnswer.SetAsync(endpoint, primary, "silent");
            while (await ViewAsync() <= view)
                await Task.Delay(20);
            var entered = Stopwatch.GetTimestamp();
            while (Interlocked.Read(ref _lastAnswer) < entered)
                await Task.Delay(5);
            var took = Stopwatch.GetElapsedTime(failed, Interlocked.Read(ref _lastAnswer)).TotalSeconds;
            await FaultAnswer.SetAsync(endpoint, primary, null);
            times.Add(took);
            Console.WriteLine(
                $"  primary {primary} silent in view {view}: next commit after {took:F2} s, in view {await ViewAsync()}"
            );
            await Task.Delay(Window / 2); // the next failure falls into the middle of a term, not on a planned rotation
        }

        Console.WriteLine(
            $"from the primary's failure to the next commit: {Measurement.MedianOf(times):F2} s (median of {times.Count}; {times.Min():F2} to {times.Max():F2} s)"
        );
    }

    private async Task<long> ViewAsync() => (await StatusDocument.FetchAsync(endpoint)).View;

    private async Task<int> CheckAsync(EpochFollower connection, string prefix)
    {
        using var keys = KeyPair.Create();
        await using var client = connection.CreateClient(keys);
        var store = new KeyValueClient(client);
        var wrong = 0;
        for (var i = 0; i < clients; i++)
        {
            var value = System.Text.Encoding.UTF8.GetString(
                (await store.GetAsync(prefix + i, ordered: true)).Result.Value.Span
            );
            if (value != $"{_acknowledged[i]}")
                wrong++;
        }

        StatusDocument status;
        var patience = Stopwatch.StartNew();
        do
        {
            await Task.Delay(200);
            status = await StatusDocument.FetchAsync(endpoint);
        } while (
            status.Replicas.DistinctBy(static replica => replica.StateDigest).Count() > 1
            && patience.Elapsed < 6 * Window
        );

        var digests = status.Replicas.DistinctBy(static replica => replica.StateDigest).Count();
        Console.WriteLine(
            $"{Total} increments acknowledged; {wrong} of {clients} counters differ from what was acknowledged"
        );
        Console.WriteLine($"{digests} distinct state digests at {status.Replicas.Length} replicas");
        return wrong == 0 && digests == 1 ? 0 : 1;
    }
}
