using System.Diagnostics;
using static System.FormattableString;

namespace OrleansPbft.Benchmarks;

/// <summary>What the ledger and its receipts cost. Each figure is the median of the ratios of pairs that ran in turns.</summary>
internal static class LedgerReport
{
    private const int Keys = 20_000;

    public static async Task CompareAsync()
    {
        using MeasuredCluster without = new(".", 4, 7600, "random"),
            with = new(".", 4, 7620, "random");
        await without.StartAsync();
        await with.StartAsync("--option", "LedgerMiB=32"); // so that it also drops entries
        foreach (var federation in (MeasuredCluster[])[without, with])
        {
            await federation.Callers.RunAsync(1024, "fill", 0, Keys);
            await federation.Callers.RunAsync(1024, "put", Keys, 25);
        }

        await PrintAsync(
            "writes a second of 1,024 callers, with a ledger and without",
            5,
            () => WriteAsync(with, 1024),
            () => WriteAsync(without, 1024)
        );

        await using var client = await PbftClient.ConnectAsync(with.ClientFolder);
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

    /// <summary>Compares a single replica whose ledger has ten million entries with one that retains about ten thousand.</summary>
    public static async Task ScaleAsync()
    {
        using MeasuredCluster small = new(".", 1, 7600, "random"),
            large = new(".", 1, 7620, "random");
        await small.StartAsync("--option", "LedgerMiB=2");
        await large.StartAsync("--option", "LedgerMiB=4096");
        await using PbftClient ofSmall = await PbftClient.ConnectAsync(small.ClientFolder),
            ofLarge = await PbftClient.ConnectAsync(large.ClientFolder);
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
        double[] ratios = [.. all.Select(static one => one.First / one.Second)];
        var (a, b) = (
            Measurement.MedianOf(all.Select(static one => one.First)),
            Measurement.MedianOf(all.Select(static one => one.Second))
        );
        Console.WriteLine(
            Invariant(
                $"{name}: {a:N1} and {b:N1}, ratio {Measurement.MedianOf(ratios):N2} ({ratios.Min():N2} to {ratios.Max():N2})"
            )
        );
    }

    private static async Task<double> WriteAsync(MeasuredCluster federation, int callers) =>
        (await federation.Callers.RunAsync(callers, "put", Keys, 7, 2)).Rate;

    private static async Task<double> TimeCallsAsync(PbftClient client, bool withReceipt, int calls)
    {
        var (store, times) = (new KeyValueClient(client), new double[calls]);
        for (var i = 0; i < calls; i++)
        {
            var began = Stopwatch.GetTimestamp();
            var answer = await store.PutAsync("lone", new byte[100]);
            if (withReceipt)
                await client.GetReceiptAsync(answer.LedgerIndex!.Value);
            times[i] = Stopwatch.GetElapsedTime(began).TotalMilliseconds;
        }

        return Measurement.MedianOf(times);
    }

    /// <summary>Asks for the receipts of entries drawn by lot, so that caches help little.</summary>
    private static async Task<double> WriteInFloodAsync(MeasuredCluster federation, PbftClient client)
    {
        var range = await new LedgerClient(client).GetRangeAsync(CancellationToken.None);
        var (writing, receipts) = (WriteAsync(federation, 64), 0);
        await Task.WhenAll(
            Enumerable
                .Range(0, 256)
                .Select(async _ =>
                {
                    for (; !writing.IsCompleted; Interlocked.Increment(ref receipts))
                        await client.GetReceiptAsync(
                            Random.Shared.NextInt64((range.First + range.Count) / 2, range.Count)
                        );
                })
        );
        Console.WriteLine(Invariant($"  the flood got {receipts:N0} receipts"));
        return await writing;
    }

    /// <summary>Orders reads in bundles of 1,000, so only the ledger grows. Returns the µs of each.</summary>
    private static async Task<double> AppendAsync(PbftClient client, int bundles)
    {
        var began = Stopwatch.GetTimestamp();
        ReadOnlyMemory<byte>[] bundle = [.. Enumerable.Repeat<ReadOnlyMemory<byte>>(KeyValueOperation.Get("k"), 1000)];
        await Parallel.ForAsync(0, bundles, new ParallelOptions { MaxDegreeOfParallelism = 4 }, async (_, cancelled) =>
            await client.SubmitAsync(bundle, cancelled)
        );
        return Stopwatch.GetElapsedTime(began).TotalMicroseconds / bundles / bundle.Length;
    }
}
