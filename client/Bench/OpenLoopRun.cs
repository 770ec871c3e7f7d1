using OrleansPbft.Client;

namespace OrleansPbft.ClientConsole.Bench;

/// <summary>Measures an open loop. Closed loops measure the cluster's capacity before and after it.</summary>
internal sealed class OpenLoopRun(
    BenchOptions options,
    IReadOnlyList<PbftClient> pbftClients,
    ClosedLoops loops,
    ConsoleIo io,
    TimeProvider time
)
{
    /// <summary>
    /// How long closed loops are measured before the load. They are measured for as long again, beginning this time
    /// after the load.
    /// </summary>
    private static readonly TimeSpan Reference = TimeSpan.FromSeconds(10);

    public async Task<BenchMeasurement> MeasureAsync(
        OpenLoopRate rate,
        BenchTally[] warmup,
        CancellationToken cancellationToken
    )
    {
        var before = await loops.RunAsync(
            new("measuring closed loops", Reference, null),
            BenchGate.For(Reference, time),
            cancellationToken
        );
        var capacity = before.Sum(static tally => tally.Requests) / Reference.TotalSeconds;
        var perSecond = rate.PerSecond(capacity);
        if (perSecond <= 0 || cancellationToken.IsCancellationRequested)
        {
            return new(
                before,
                warmup,
                Reference,
                Overload: null,
                "It was stopped before the load, or nothing was answered."
            );
        }

        var tallies = loops.CreateTallies();
        var clients = tallies
            .Select((tally, i) => new OpenLoopClient(pbftClients[i], new(options, i), tally, time))
            .ToArray();
        var began = time.GetTimestamp();
        await OfferAsync(clients, tallies, perSecond, cancellationToken);
        var elapsed = time.GetElapsedTime(began);
        var (after, recovering) = await WatchRecoveryAsync(cancellationToken);
        foreach (var client in clients)
            await client.WaitAsync();
        var overload = new BenchOverload
        {
            CapacityPerSecond = capacity,
            OfferedPerSecond = perSecond,
            Offered = clients.Sum(static client => client.Offered),
            Shares = BenchShares.Of(clients.Select(static client => client.Accepted)),
            AfterPerSecond = after.Skip((int)Reference.TotalSeconds).DefaultIfEmpty(0).Average(),
            RecoveredAfterSeconds = RecoveredAfter(after, capacity),
        };
        return new(
            tallies,
            [.. warmup, .. before, .. recovering],
            elapsed,
            overload,
            ClosedLoops.EndedEarly(recovering, cancellationToken.IsCancellationRequested)
        );
    }

    /// <summary>Finds after how many seconds 90 % of a rate was reached; null if it never was.</summary>
    /// <param name="seconds">The requests answered in each second.</param>
    /// <param name="capacity">The rate.</param>
    internal static int? RecoveredAfter(IReadOnlyList<long> seconds, double capacity)
    {
        for (var i = 0; i < seconds.Count; i++)
        {
            if (seconds[i] >= 0.9 * capacity)
                return i;
        }

        return null;
    }

    private async Task OfferAsync(
        OpenLoopClient[] clients,
        BenchTally[] tallies,
        double perSecond,
        CancellationToken cancellationToken
    )
    {
        var interval = TimeSpan.FromSeconds(clients.Length / perSecond);

        // The clients begin one after another, so that their requests are spread evenly.
        var offers = clients.Select(
            (client, i) =>
                Task.Run(
                    () =>
                        client.OfferAsync(
                            interval * ((double)i / clients.Length),
                            interval,
                            options.Duration,
                            cancellationToken
                        ),
                    CancellationToken.None
                )
        );
        try
        {
            await new BenchProgress(io, time).ShowWhileAsync(
                new("open loop", options.Duration, null),
                tallies,
                Task.WhenAll(offers)
            );
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // It ends early, and the report has what was measured until then.
        }
    }

    /// <summary>
    /// Runs closed loops again for twice the reference time. Returns how many requests were answered in each second,
    /// and all counts.
    /// </summary>
    private async Task<(List<long> Seconds, BenchTally[] Tallies)> WatchRecoveryAsync(
        CancellationToken cancellationToken
    )
    {
        var tallies = loops.CreateTallies();
        var gate = BenchGate.For(2 * Reference, time);
        var running = loops.CountAsync(tallies, gate, cancellationToken);
        var seconds = new List<long>();
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1), time);
        long before = 0;
        while (!gate.IsOver && !cancellationToken.IsCancellationRequested)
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
