using static System.FormattableString;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Measures what the ledger and its receipts cost. Two variants run in alternation, and the report gives the median
/// ratio of those pairs of runs.
/// </summary>
internal static class LedgerReport
{
    private const int Keys = 20_000;

    public static async Task CompareAsync()
    {
        using MeasuredCluster without = new(Checkout.Current, 4, 7600),
            with = new(Checkout.Current, 4, 7620);
        await without.StartAsync();
        await with.StartAsync("--option", "LedgerMiB=32"); // small, so that the cost of pruning is included
        foreach (var federation in (MeasuredCluster[])[without, with])
        {
            await federation.Load.RunAsync(Workload.Fill(1024, 0, Keys));
            await federation.Load.RunAsync(Workload.Put(1024, Keys, 25));
        }

        await PrintAsync(
            "writes a second of 1,024 callers, with a ledger and without",
            5,
            () => WriteAsync(with, 1024),
            () => WriteAsync(without, 1024)
        );

        await using var client = await PbftClient.ConnectAsync(new() { Folder = with.ClientFolder });
        await TimeCallsAsync(client, withReceipt: true, 1000);
        await PrintAsync(
            "ms of a lone write, with its receipt and without",
            9,
            () => TimeCallsAsync(client, withReceipt: true, 50),
            () => TimeCallsAsync(client, withReceipt: false, 50)
        );
        await PrintAsync(
            "writes a second of 64 callers, during a flood of requests for receipts and without",
            3,
            () => WriteInFloodAsync(with, client),
            () => WriteAsync(with, 64)
        );
    }

    /// <summary>
    /// Compares two single replicas, whose ledgers retain ten million and about ten thousand entries.
    /// </summary>
    public static async Task ScaleAsync()
    {
        using MeasuredCluster small = new(Checkout.Current, 1, 7600),
            large = new(Checkout.Current, 1, 7620);
        await small.StartAsync("--option", "LedgerMiB=2");
        await large.StartAsync("--option", "LedgerMiB=4096");
        await using PbftClient ofSmall = await PbftClient.ConnectAsync(new() { Folder = small.ClientFolder }),
            ofLarge = await PbftClient.ConnectAsync(new() { Folder = large.ClientFolder });
        await AppendAsync(ofSmall, 2000);
        for (var millions = 1; millions <= 10; millions++)
        {
            var time = await AppendAsync(ofLarge, 1000);
            Console.WriteLine(
                Invariant(
                    $"{millions} million entries: {time:N1} µs each, {large.PeakMemory:N0} MiB of memory, {large.Disk:N0} MiB of disk"
                )
            );
        }

        await PrintAsync(
            "µs of an operation, at ten million entries and at ten thousand",
            7,
            () => AppendAsync(ofLarge, 200),
            () => AppendAsync(ofSmall, 200)
        );
        Console.WriteLine(Invariant($"MiB of memory: {large.PeakMemory:N0} and {small.PeakMemory:N0}"));
    }

    private static async Task PrintAsync(string name, int pairs, Func<Task<double>> first, Func<Task<double>> second)
    {
        List<(double First, double Second)> all = [];
        while (all.Count < pairs)
            all.Add((await first(), await second()));
        double[] ratios = [.. all.Select(static pair => pair.First / pair.Second)];
        var (a, b) = (
            Measurement.MedianOf(all.Select(static pair => pair.First)),
            Measurement.MedianOf(all.Select(static pair => pair.Second))
        );
        Console.WriteLine(
            Invariant(
                $"{name}: {a:N1} and {b:N1}, ratio {Measurement.MedianOf(ratios):N2} ({ratios.Min():N2} to {ratios.Max():N2})"
            )
        );
    }

    private static async Task<double> WriteAsync(MeasuredCluster federation, int callers) =>
        (await federation.Load.RunAsync(Workload.Put(callers, Keys, 7, warmUpSeconds: 2))).Rate;

    /// <summary>Returns the median latency of a single caller's writes, in milliseconds.</summary>
    private static async Task<double> TimeCallsAsync(PbftClient client, bool withReceipt, int calls)
    {
        var store = new KeyValueClient(client);
        var writes = await LoadGenerator.RepeatAsync(callers: 1, calls, async _ =>
        {
            var answer = await store.PutAsync("lone", new byte[100]);
            if (withReceipt)
                await client.GetReceiptAsync(answer.LedgerIndex!.Value);
        });
        return 1000 * writes.Median;
    }

    /// <summary>
    /// Returns the writes a second while 256 other callers request receipts. Those callers choose entries at random,
    /// so that caches help little.
    /// </summary>
    private static async Task<double> WriteInFloodAsync(MeasuredCluster federation, PbftClient client)
    {
        var range = await new LedgerClient(client).GetRangeAsync(CancellationToken.None);
        var writing = WriteAsync(federation, 64);
        var flood = await LoadGenerator.RunUntilAsync(callers: 256, writing, _ =>
            client.GetReceiptAsync(Random.Shared.NextInt64((range.First + range.Count) / 2, range.Count))
        );
        Console.WriteLine(Invariant($"  the flood got {flood.Rate:N0} receipts a second"));
        return await writing;
    }

    /// <summary>
    /// Submits ordered reads in bundles of 1,000, which grow the ledger but not the key-value store. Returns the
    /// microseconds for each read.
    /// </summary>
    private static async Task<double> AppendAsync(PbftClient client, int bundles)
    {
        ReadOnlyMemory<byte>[] bundle = [.. Enumerable.Repeat<ReadOnlyMemory<byte>>(KeyValueOperation.Get("k"), 1000)];
        var requests = await LoadGenerator.RepeatAsync(callers: 4, bundles, _ => client.SubmitAsync(bundle));
        return 1e6 / (requests.Rate * bundle.Length);
    }
}
