namespace OrleansPbft.ClientConsole.Bench;

/// <summary>Shows the progress of a benchmark.</summary>
/// <param name="io">The console.</param>
/// <param name="time">The clock.</param>
internal sealed class BenchProgress(ConsoleIo io, TimeProvider time)
{
    private static readonly TimeSpan Every = TimeSpan.FromMilliseconds(250);

    /// <summary>Shows progress until the token is cancelled, then removes the line.</summary>
    /// <param name="line">Makes the text.</param>
    /// <param name="tallies">The counts of the clients.</param>
    /// <param name="done">Ends it.</param>
    public async Task ShowAsync(ProgressLine line, IReadOnlyList<BenchTally> tallies, CancellationToken done)
    {
        using var timer = new PeriodicTimer(Every, time);
        var began = time.GetTimestamp();
        try
        {
            while (await timer.WaitForNextTickAsync(done))
            {
                var operations = tallies.Sum(static tally => tally.Reads + tally.Writes);
                var failed = tallies.Sum(static tally => tally.Failed);
                io.ShowProgress(line.At(time.GetElapsedTime(began), operations, failed));
            }
        }
        catch (OperationCanceledException)
        {
            io.ShowProgress("");
        }
    }

    /// <summary>Shows the progress until the work has ended, and passes its exception on.</summary>
    public async Task ShowWhileAsync(ProgressLine line, BenchTally[] tallies, Task work)
    {
        using var done = new CancellationTokenSource();
        var progress = ShowAsync(line, tallies, done.Token);
        try
        {
            await work;
        }
        finally
        {
            await done.CancelAsync();
            await progress;
        }
    }
}
