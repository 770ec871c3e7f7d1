namespace OrleansPbft.Client;

/// <summary>A timer that fires at the earliest of many deadlines. The owner's lock guards the timer.</summary>
internal sealed class DeadlineTimer(TimeProvider time, Action onDue) : IAsyncDisposable
{
    // The longest time that the timer is set for. If nothing is due then, its owner sets it again.
    private static readonly TimeSpan MaxDelay = TimeSpan.FromDays(1);

    private readonly ITimer _timer = time.CreateTimer(
        static due => ((Action)due!)(),
        onDue,
        Timeout.InfiniteTimeSpan,
        Timeout.InfiniteTimeSpan
    );
    private Instant _due = Instant.Never;

    /// <summary>Makes the timer fire at <paramref name="at"/>, unless it fires earlier.</summary>
    public void FireBy(Instant at, Instant now)
    {
        if (at >= _due)
            return;
        _due = at;

        // Timers count whole milliseconds and round down. If they fired too early, nothing would be due.
        var milliseconds = Math.Ceiling(at.Since(now).TotalMilliseconds);
        _timer.Change(
            TimeSpan.FromMilliseconds(Math.Clamp(milliseconds, 0, MaxDelay.TotalMilliseconds)),
            Timeout.InfiniteTimeSpan
        );
    }

    /// <summary>
    /// Forgets all deadlines. After the timer has fired, the owner calls this and registers the remaining deadlines
    /// again.
    /// </summary>
    public void Reset() => _due = Instant.Never;

    public ValueTask DisposeAsync() => _timer.DisposeAsync();
}
