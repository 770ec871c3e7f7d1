namespace OrleansPbft.ClientConsole.Bench;

/// <summary>
/// Shows the progress of one phase of a benchmark. Its rate is the average of the last second, so that it does not
/// flicker.
/// </summary>
/// <param name="duration">How long the phase takes in all; null if a number of operations ends it.</param>
/// <param name="operations">How many operations the phase takes in all; null if the time ends it.</param>
internal sealed class ProgressLine(string phase, TimeSpan? duration, long? operations)
{
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromMilliseconds(250);

    private readonly Queue<(TimeSpan At, long Operations)> _samples = new([(TimeSpan.Zero, 0)]);

    /// <summary>Shows the progress until the work has ended, and passes its exception on.</summary>
    public async Task ShowWhileAsync(Task work, BenchTally[] tallies, ConsoleIo io)
    {
        var began = io.Time.GetTimestamp();
        using var timer = new PeriodicTimer(RefreshInterval, io.Time);
        while (await Task.WhenAny(work, timer.WaitForNextTickAsync().AsTask()) != work)
        {
            var done = tallies.Sum(static tally => tally.Reads + tally.Writes);
            io.ShowProgress(At(io.Time.GetElapsedTime(began), done, tallies.Sum(static tally => tally.Failed)));
        }

        io.ShowProgress("");
        await work;
    }

    /// <summary>Makes the line from the totals since the phase began. Call this at regular intervals.</summary>
    public string At(TimeSpan elapsed, long done, long failed)
    {
        // Invariant: all samples but the oldest are younger than the window.
        _samples.Enqueue((elapsed, done));
        while (_samples.Count > 2 && elapsed - _samples.ElementAt(1).At >= Window)
            _samples.Dequeue();
        var oldest = _samples.Peek();
        var seconds = (elapsed - oldest.At).TotalSeconds;
        var rate = seconds > 0 ? (done - oldest.Operations) / seconds : 0;
        var ofTime = duration is { } end
            ? string.Create(CultureInfo.InvariantCulture, $" of {end.TotalSeconds:F1}")
            : "";
        var ofOperations = operations is { } all ? string.Create(CultureInfo.InvariantCulture, $" of {all:N0}") : "";
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{phase} {elapsed.TotalSeconds:F1}{ofTime} s, {done:N0}{ofOperations} operations, {rate:N0} op/s now, {failed:N0} errors"
        );
    }
}
