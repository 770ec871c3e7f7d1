using OrleansPbft.Client;
using OrleansPbft.ClientConsole;
using OrleansPbft.ClientConsole.Bench;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Sends five times the load that the cluster can handle, from a hundred clients. Prints how evenly the clients were
/// served, the silos' memory, and how soon the throughput recovers.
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
        // Each client queues at most one call and refuses further calls, which would only time out in a longer queue.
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
