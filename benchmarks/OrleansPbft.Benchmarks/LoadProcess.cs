using System.Diagnostics;
using System.Globalization;
using System.Text.Json;

namespace OrleansPbft.Benchmarks;

/// <summary>Controls a load process, whose client stays connected between measurements.</summary>
/// <param name="process">A running OrleansPbft.Load or OrleansPbft.Business.</param>
/// <param name="servers">The processes of the system under load, whose use of resources is measured.</param>
internal sealed class LoadProcess(Process process, IEnumerable<Process> servers)
{
    /// <inheritdoc cref="Workload.HasOrderedKeys"/>
    public bool HasOrderedKeys { get; init; }

    /// <summary>Runs a workload, and returns its throughput and latencies.</summary>
    public async Task<Measurement> RunAsync(Workload workload)
    {
        var request = workload with { HasOrderedKeys = HasOrderedKeys };
        await process.StandardInput.WriteLineAsync(JsonSerializer.Serialize(request));
        var line = await process.StandardOutput.ReadLineAsync()
            ?? throw new InvalidOperationException("The load process has failed. Its error is printed above.");
        return JsonSerializer.Deserialize<Measurement>(line)!;
    }

    /// <summary>Runs a workload, and also measures what each call costs the servers.</summary>
    /// <param name="untilSettled">
    /// Whether to wait with <see cref="SettleAsync"/> afterwards, so that the cost includes the background work which
    /// the calls have left.
    /// </param>
    public async Task<Measurement> MeasureAsync(Workload workload, bool untilSettled = false)
    {
        // Reading the counters takes time, so a run without a warm-up begins only afterwards.
        var warmingUp = workload.WarmUp > TimeSpan.Zero ? RunAsync(workload) : null;
        await Task.Delay(workload.WarmUp);
        var time = ReadProcessorTime();
        var clientTime = process.TotalProcessorTime;
        var switches = ReadThreads(SwitchesOf);
        var serial = ReadThreads(SerialNanosecondsOf);
        var sent = ReadLoopbackBytes();
        var written = ReadWrittenBytes();
        var measured = await (warmingUp ?? RunAsync(workload));
        double calls = measured.Calls + (workload.Has(Features.BusyClient) ? measured.Others!.Calls : 0);
        if (untilSettled)
            await SettleAsync();
        return measured with
        {
            ProcessorTime = (ReadProcessorTime() - time) / calls,
            ClientTime = (process.TotalProcessorTime - clientTime).TotalSeconds / calls,
            SerialTime = GrowthSince(serial, SerialNanosecondsOf).Max() / 1e9 / calls,
            Switches = GrowthSince(switches, SwitchesOf).Sum() / calls,
            SentBytes = (ReadLoopbackBytes() - sent) / calls / servers.Count(),
            WrittenBytes = (ReadWrittenBytes() - written) / calls,
        };
    }

    /// <summary>
    /// Waits until the servers use at most a tenth of a core each. Otherwise their background compactions would slow
    /// down the system that is measured next.
    /// </summary>
    public async Task SettleAsync()
    {
        for (var before = double.MinValue; ReadProcessorTime() - before > 0.05; await Task.Delay(500))
            before = ReadProcessorTime();
    }

    /// <summary>Lets the process disconnect and end.</summary>
    public Task EndAsync()
    {
        process.StandardInput.Close();
        return process.WaitForExitAsync();
    }

    private double ReadProcessorTime() => servers.Average(static server => server.TotalProcessorTime.TotalSeconds);

    private double ReadWrittenBytes() =>
        servers.Average(static server =>
            long.Parse(
                File.ReadLines($"/proc/{server.Id}/io")
                    .Single(static line => line.StartsWith("write_bytes:", StringComparison.Ordinal))
                    .Split(':')[1],
                CultureInfo.InvariantCulture
            )
        );

    private static long ReadLoopbackBytes() => long.Parse(File.ReadAllText("/sys/class/net/lo/statistics/tx_bytes"));

    /// <summary>Reads a thread's voluntary and involuntary context switches.</summary>
    private static long SwitchesOf(string thread) =>
        File.ReadLines($"{thread}/status")
            .Where(static line => line.Contains("ctxt_switches:", StringComparison.Ordinal))
            .Sum(static line => long.Parse(line.Split(':')[1], CultureInfo.InvariantCulture));

    private static long SerialNanosecondsOf(string thread) =>
        File.ReadAllText($"{thread}/comm") is "pbft node\n" or "pbft grains\n"
            ? long.Parse(File.ReadAllText($"{thread}/schedstat").Split(' ')[0], CultureInfo.InvariantCulture)
            : 0;

    /// <summary>Returns by how much a counter of its threads has grown in each server.</summary>
    private IEnumerable<long> GrowthSince(Dictionary<string, long> before, Func<string, long> readCounter) =>
        from thread in ReadThreads(readCounter)
        group thread.Value - before.GetValueOrDefault(thread.Key) by Path.GetDirectoryName(thread.Key) into server
        select server.Sum();

    /// <summary>
    /// Reads a counter from each server thread's folder in /proc. Linux drops a thread's counters when the thread ends,
    /// so two totals for a whole process could not be subtracted.
    /// </summary>
    private Dictionary<string, long> ReadThreads(Func<string, long> readCounter)
    {
        Dictionary<string, long> counters = [];
        foreach (var thread in servers.SelectMany(static server => Directory.GetDirectories($"/proc/{server.Id}/task")))
        {
            try
            {
                counters[thread] = readCounter(thread);
            }
            catch (IOException)
            {
                // The thread has ended since its directory was listed.
            }
        }

        return counters;
    }
}
