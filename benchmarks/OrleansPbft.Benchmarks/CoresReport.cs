using System.Diagnostics;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Measures how much of a write's work is left on the node's thread, which runs the protocol, and what further cores
/// gain. The federation has one member, because four members would fill a small machine's cores in any case.
/// </summary>
internal static class CoresReport
{
    private const int Callers = 1024;
    private const int WarmUpSeconds = 8;

    /// <summary>Compares this checkout with an earlier version (the baseline), on each number of cores.</summary>
    public static async Task CompareAsync(int[] coreCounts, int keys, int roundCount, int seconds)
    {
        var available = ReadAvailableCores();
        if (coreCounts.Max() > available.Length)
            throw new InvalidOperationException($"--cores can be at most {available.Length} on this machine.");
        using MeasuredCluster current = new(Checkout.Current, 1, 7600),
            baseline = new(Checkout.Baseline, 1, 7620);
        MeasuredCluster[] members = [current, baseline];
        foreach (var member in members)
        {
            await Console.Error.WriteLineAsync("Starting, filling and warming up a member...");
            await member.StartAsync();
            await member.Load.RunAsync(Workload.Fill(callers: 4, 0, keys, inBulk: true));
            await member.Load.RunAsync(Workload.Put(Callers, keys, WarmUpSeconds));
            await member.Load.SettleAsync();
        }

        var turns = coreCounts.SelectMany(cores => members.Select(member => (Member: member, Cores: cores))).ToList();
        var rounds = await Turns.TakeAsync(turns, roundCount, async turn =>
        {
            await turn.Member.PinAsync(available[..turn.Cores]);
            var writes = await turn.Member.Load.MeasureAsync(Workload.Put(Callers, keys, seconds), untilSettled: true);
            return writes.NodeThreadTime > 0
                ? writes
                : throw new InvalidOperationException($"No thread named '{LoadProcess.NodeThreadName}' has run.");
        });

        Console.WriteLine($"{Callers:N0} callers overwrite {keys:N0} keys, in {roundCount} rounds of {seconds} s.");
        MarkdownTable.PrintHead("cores", "median of", "this checkout", "the baseline", "ratio (range of the rounds)");
        foreach (var cores in coreCounts)
        {
            Print(cores, "writes a second", "N0", static round => round.Rate);
            Print(cores, "the node's thread, µs for a write", "N1", static round => 1e6 * round.NodeThreadTime);
            Print(cores, "the process, µs for a write", "N1", static round => 1e6 * round.ProcessorTime);
            if (cores != coreCounts[0])
            {
                var gains = members.Select(member =>
                    Turns.Ratio(rounds[(member, cores)], rounds[(member, coreCounts[0])], static round => round.Rate)
                );
                MarkdownTable.PrintRow([$"{cores}", $"times the writes on {coreCounts[0]}", .. gains, ""]);
            }
        }

        void Print(int cores, string name, string format, Func<Measurement, double> figure) =>
            MarkdownTable.PrintRow([
                $"{cores}",
                name,
                .. members.Select(member => figure(Measurement.MedianOf(rounds[(member, cores)])).ToString(format)),
                Turns.Ratio(rounds[(current, cores)], rounds[(baseline, cores)], figure),
            ]);
    }

    /// <summary>
    /// Returns the numbers of the cores that this process may use. In a container, they need not begin at 0.
    /// </summary>
    private static int[] ReadAvailableCores()
    {
        using var process = Process.GetCurrentProcess();
        long mask = process.ProcessorAffinity;
        return [.. Enumerable.Range(0, 64).Where(core => (mask & (1L << core)) != 0)];
    }
}
