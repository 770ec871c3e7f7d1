namespace OrleansPbft.Server;

/// <summary>
/// A clock whose timers with a period of one second all fire together, so that they wake an idle process only once. The
/// first tick of such a timer may come early. All other timers are ordinary timers.
/// </summary>
internal sealed class CoalescingTimeProvider : TimeProvider, IDisposable
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _time;
    private readonly ITimer _timer;

    public CoalescingTimeProvider(TimeProvider time)
    {
        _time = time;
        _timer = time.CreateTimer(_ => Ticked?.Invoke(), null, Second, Second);
    }

    private event Action? Ticked;

    public override long TimestampFrequency => _time.TimestampFrequency;

    public override long GetTimestamp() => _time.GetTimestamp();

    public override DateTimeOffset GetUtcNow() => _time.GetUtcNow();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        if (dueTime != Second || period != Second)
            return _time.CreateTimer(callback, state, dueTime, period);
        Action tick = () => callback(state);
        Ticked += tick;
        var own = _time.CreateTimer(callback, state, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        return new CoalescedTimer(own, unsubscribe: () => Ticked -= tick);
    }

    public void Dispose() => _timer.Dispose();

    /// <summary>Follows the shared ticks until it is changed. From then on, its own timer fires.</summary>
    private sealed class CoalescedTimer(ITimer own, Action unsubscribe) : ITimer
    {
        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            unsubscribe();
            return own.Change(dueTime, period);
        }

        public void Dispose()
        {
            unsubscribe();
            own.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            unsubscribe();
            return own.DisposeAsync();
        }
    }
}
