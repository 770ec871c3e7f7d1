using System.Diagnostics;
using System.Globalization;
using System.Text.Json;

namespace OrleansPbft.Benchmarks;

/// <summary>Controls a load process, whose client stays connected between measurements.</summary>
/// <param name="target">A client's folder, the address of a silo, or the comma-separated endpoints of etcd.</param>
/// <param name="servers">The processes of the system under load, whose use of resources is measured.</param>
internal sealed class LoadProcess(BuiltProgram program, string target, IEnumerable<Process> servers) : IDisposable
{
    private readonly Process _process = program.Start(target);

    /// <inheritdoc cref="Workload.HasOrderedKeys"/>
    public bool HasOrderedKeys { get; init; }

    /// <summary>Runs a workload, and returns its throughput and latencies.</summary>
    public async Task<Measurement> RunAsync(Workload workload)
    {
        var request = workload with { HasOrderedKeys = HasOrderedKeys };
        await _process.StandardInput.WriteLineAsync(JsonSerializer.Serialize(request));
        var line = await _process.StandardOutput.ReadLineAsync()
            ?? throw new InvalidOperationException("The load process has failed. Its error is printed above.");
        return JsonSerializer.Deserialize<Measurement>(line)!;
    }

    /// <summary>Runs a workload, and also measures what each call costs the servers.</summary>
    public async Task<Measurement> MeasureAsync(Workload workload)
    {
        var running = RunAsync(workload);
        await Task.Delay(workload.WarmUp);
        var time = ReadProcessorTime();
        var switches = ReadSwitches();
        var written = ReadWrittenBytes();
        var clock = Stopwatch.StartNew();
        var measured = await running;
        var calls = measured.Rate * clock.Elapsed.TotalSeconds;
        return measured with
        {
            ProcessorTime = (ReadProcessorTime() - time) / calls,
            Switches = ReadSwitches().Sum(thread => thread.Value - switches.GetValueOrDefault(thread.Key)) / calls,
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

    public void Dispose()
    {
        _process.Kill();
        _process.Dispose();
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

    /// <summary>
    /// Reads each thread's voluntary and involuntary context switches. Linux drops a thread's counts when the thread
    /// ends, so two totals for a whole process could not be subtracted.
    /// </summary>
    private Dictionary<string, long> ReadSwitches()
    {
        Dictionary<string, long> switches = [];
        foreach (var thread in servers.SelectMany(static server => Directory.GetDirectories($"/proc/{server.Id}/task")))
        {
            try
            {
                switches[thread] = File.ReadLines($"{thread}/status")
                    .Where(static line => line.Contains("ctxt_switches:", StringComparison.Ordinal))
                    .Sum(static line => long.Parse(line.Split(':')[1], CultureInfo.InvariantCulture));
            }
            catch (IOException)
            {
                // The thread has ended since its directory was listed.
            }
        }

        return switches;
    }
}
