using OrleansPbft.ClientConsole;
using OrleansPbft.ClientConsole.Bench;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Overloads a cluster with an open loop, whose requests begin on a schedule. Closed loops, whose callers wait for each
/// answer, measure the cluster's capacity before and after the overload.
/// </summary>
internal sealed class OpenLoopRun(BenchRun run, BenchOptions options, ClosedLoops loops, ConsoleIo io)
{
    /// <summary>
    /// How long the capacity is measured. After the overload, the cluster first gets the same time to recover.
    /// </summary>
    private static readonly TimeSpan Reference = TimeSpan.FromSeconds(10);

    private readonly TimeProvider _time = io.Time;

    /// <summary>Offers a multiple of the rate that closed loops reach.</summary>
    public async Task<(BenchReport Report, OverloadResult Overload)> MeasureAsync(double multiple, BenchTally[] warmup)
    {
        var before = await loops.RunAsync(
            new("measuring closed loops", Reference, null),
            BenchGate.For(Reference, _time),
            CancellationToken.None
        );
        var capacity = before.Sum(static tally => tally.Requests) / Reference.TotalSeconds;
        if (capacity == 0)
            throw new InvalidOperationException("The cluster answered no request before the load.");

        var tallies = loops.CreateTallies();
        var clients = tallies
            .Select((tally, i) => new OpenLoopClient(run.Clients[i], new(options, i), tally, _time))
            .ToArray();
        var began = _time.GetTimestamp();
        await OfferAsync(clients, tallies, multiple * capacity);
        var elapsed = _time.GetElapsedTime(began);
        var (after, recovering) = await WatchRecoveryAsync();
        foreach (var client in clients)
            await client.WaitAsync();
        var overload = new OverloadResult
        {
            CapacityPerSecond = capacity,
            OfferedPerSecond = multiple * capacity,
            Offered = clients.Sum(static client => client.Offered),
            Shares = BenchShares.Of(clients.Select(static client => client.Accepted)),
            AfterPerSecond = after.Skip((int)Reference.TotalSeconds).DefaultIfEmpty(0).Average(),
            RecoveredAfterSeconds = OverloadResult.RecoveredAfter(after, capacity),
        };
        var endedEarly = ClosedLoops.EndedEarly(recovering, wasCancelled: false);
        return (await run.ReportAsync(tallies, [.. warmup, .. before, .. recovering], elapsed, endedEarly), overload);
    }

    private Task OfferAsync(OpenLoopClient[] clients, BenchTally[] tallies, double perSecond)
    {
        var interval = TimeSpan.FromSeconds(clients.Length / perSecond);

        // The clients begin one after another, so that their requests are spread evenly.
        var offers = clients.Select(
            (client, i) =>
                Task.Run(() =>
                    client.OfferAsync(interval * i / clients.Length, interval, options.Duration, CancellationToken.None)
                )
        );
        return new ProgressLine("open loop", options.Duration, null).ShowWhileAsync(Task.WhenAll(offers), tallies, io);
    }

    /// <summary>
    /// Runs closed loops again for twice the reference time. Returns how many requests were answered in each second,
    /// and all counts.
    /// </summary>
    private async Task<(List<long> Seconds, BenchTally[] Tallies)> WatchRecoveryAsync()
    {
        var tallies = loops.CreateTallies();
        var gate = BenchGate.For(2 * Reference, _time);
        var running = loops.CountAsync(tallies, gate, CancellationToken.None);
        var seconds = new List<long>();
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1), _time);
        long before = 0;
        while (!gate.IsOver)
        {
            await timer.WaitForNextTickAsync(CancellationToken.None);
            var now = tallies.Sum(static tally => tally.Requests);
            seconds.Add(now - before);
            before = now;
        }

        await running;
        return (seconds, tallies);
    }
}
