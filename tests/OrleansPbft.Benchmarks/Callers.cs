using System.Diagnostics;
using System.Globalization;

namespace OrleansPbft.Benchmarks;

/// <summary>What callers have seen: their calls a second, and how long those took, in seconds.</summary>
internal sealed record Measurement(double Rate, double Median, double P99, double Slowest)
{
    /// <summary>The processor time of one server process for each call, in seconds.</summary>
    public double ProcessorTime { get; init; }

    /// <summary>The context switches of all server processes for each call.</summary>
    public double Switches { get; init; }

    /// <summary>How many bytes one server process writes to its disk for each call.</summary>
    public double WrittenBytes { get; init; }

    /// <summary>The median of each figure.</summary>
    public static Measurement MedianOf(IReadOnlyCollection<Measurement> rounds) =>
        new(
            MedianOf(rounds.Select(static one => one.Rate)),
            MedianOf(rounds.Select(static one => one.Median)),
            MedianOf(rounds.Select(static one => one.P99)),
            MedianOf(rounds.Select(static one => one.Slowest))
        )
        {
            ProcessorTime = MedianOf(rounds.Select(static one => one.ProcessorTime)),
            Switches = MedianOf(rounds.Select(static one => one.Switches)),
            WrittenBytes = rounds.Average(static one => one.WrittenBytes), // few rounds have a compaction
        };

    public static double MedianOf(IEnumerable<double> values) => values.Order().ElementAt(values.Count() / 2);
}

/// <summary>A process of eng/load: one client object that stays connected between the measurements.</summary>
/// <param name="tree">The source tree in which it is built.</param>
/// <param name="target">A client's folder, the address of a silo, or the endpoints of etcd.</param>
/// <param name="keyOrder">"random" or "ordered": where in the store each new key goes.</param>
/// <param name="servers">The processes that it calls.</param>
internal sealed class Callers(string tree, string target, string keyOrder, IEnumerable<Process> servers) : IDisposable
{
    private readonly Process _process = new BuiltProgram(tree, "eng/load", "Load").Start(target, keyOrder);

    /// <summary>Makes one measurement. eng/load/Program.cs says what the words mean.</summary>
    public async Task<Measurement> RunAsync(int callers, string work, params long[] numbers)
    {
        await _process.StandardInput.WriteLineAsync($"{callers} {work} {string.Join(' ', numbers)}");
        var line = await _process.StandardOutput.ReadLineAsync()
            ?? throw new InvalidOperationException("A call has failed.");
        var read = Array.ConvertAll(line.Split(' '), static word => double.Parse(word, CultureInfo.InvariantCulture));
        return new(read[0], read[1], read[2], read[3]);
    }

    /// <summary>Makes one measurement, with what each call costs the servers.</summary>
    /// <param name="before">How many seconds of load come first, and do not count.</param>
    public async Task<Measurement> MeasureAsync(int callers, string work, int keys, int seconds, int before)
    {
        var running = RunAsync(callers, work, keys, seconds, before);
        await Task.Delay(TimeSpan.FromSeconds(before));
        var (time, switches, written, clock) = (
            ReadProcessorTime(),
            ReadSwitches(),
            ReadWrittenBytes(),
            Stopwatch.StartNew()
        );
        var measured = await running;
        var calls = measured.Rate * clock.Elapsed.TotalSeconds;
        return measured with
        {
            ProcessorTime = (ReadProcessorTime() - time) / calls,
            Switches = ReadSwitches().Sum(thread => thread.Value - switches.GetValueOrDefault(thread.Key)) / calls,
            WrittenBytes = (ReadWrittenBytes() - written) / calls,
        };
    }

    /// <summary>Waits until the servers compact no more, so that they do not slow down another system.</summary>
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

    /// <summary>Reads the switches of both kinds by thread, because a thread's counts end with it.</summary>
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
                // The thread has ended.
            }
        }

        return switches;
    }
}
