namespace OrleansPbft.ClientConsole.Bench;

/// <summary>The callers of a benchmark. Each sends its next request when the last one is answered.</summary>
internal sealed class ClosedLoops(BenchClient[] loops, ConsoleIo io)
{
    /// <summary>How many clients connect at a time.</summary>
    private const int OpenedAtOnce = 32;

    /// <summary>Connects each client through its first caller. At a distance, thousands of callers would take a minute.</summary>
    public Task OpenAsync(int callersPerClient, CancellationToken cancellationToken) =>
        Parallel.ForEachAsync(
            loops.Where((_, index) => index % callersPerClient == 0),
            new ParallelOptions { MaxDegreeOfParallelism = OpenedAtOnce, CancellationToken = cancellationToken },
            static async (loop, cancelled) => await loop.OpenAsync(cancelled)
        );

    /// <summary>
    /// Runs all callers, and shows their progress. The gate closes, and so ends the run, after a set time or number of
    /// requests.
    /// </summary>
    public async Task<BenchTally[]> RunAsync(ProgressLine line, BenchGate gate, CancellationToken cancellationToken)
    {
        BenchTally[] tallies = [.. loops.Select(static _ => new BenchTally())];
        var running = loops.Select(
            (loop, i) => Task.Run(() => loop.RunAsync(gate, tallies[i], cancellationToken), CancellationToken.None)
        );
        await line.ShowWhileAsync(Task.WhenAll(running), tallies, io);
        return tallies;
    }

    /// <summary>Says why a run ended early; null if it did not.</summary>
    public static string? EndedEarly(IReadOnlyCollection<BenchTally> tallies, bool wasCancelled)
    {
        var gaveUp = tallies.Where(static tally => tally.GaveUpBecause is not null).ToArray();
        if (gaveUp.Length > 0)
        {
            return $"{gaveUp.Length} of {tallies.Count} clients stopped after {BenchClient.MaxFailuresInARow} failures in a row, "
                + $"one of them with: {gaveUp[0].GaveUpBecause}";
        }

        return wasCancelled ? "The benchmark was stopped before its end." : null;
    }
}
