using OrleansPbft.Client;
using OrleansPbft.ClientConsole;
using OrleansPbft.ClientConsole.Bench;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Sends five times the load that the cluster can handle, from a hundred clients for two minutes. Shows each client's
/// share, the memory, and what follows.
/// </summary>
internal static class OverloadReport
{
    public static async Task<int> RunAsync(ClusterTarget target, int[] pids, TimeSpan duration)
    {
        var options = new BenchOptions
        {
            Clients = 100,
            Bundle = 1,
            Duration = duration,
        };
        var memory = new MemoryWatch(pids);
        using var done = new CancellationTokenSource();
        var watching = memory.WatchAsync(done.Token);
        var io = ConsoleIo.System;
        await using var run = new BenchRun(target, options, io);
        // A client refuses a call at once if another one waits, because it would wait too long.
        var (loops, warmup) = await run.WarmUpAsync(
            new()
            {
                RequestTimeout = TimeSpan.FromSeconds(10),
                MaxWaitingCalls = 1,
                SharesRequests = false,
            },
            CancellationToken.None
        );
        var (report, overload) = await new OpenLoopRun(run, options, loops, io).MeasureAsync(multiple: 5, warmup);
        await done.CancelAsync();
        await watching;
        var result = report.ToResult();
        Console.WriteLine(result.Text);
        foreach (var line in overload.Lines())
            Console.WriteLine(line);
        memory.Print();
        return result.ExitCode;
    }
}
