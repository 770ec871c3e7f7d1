namespace OrleansPbft.Simulator.Cluster;

/// <summary>The clocks and timers of one node. The clocks are as wrong as its options say.</summary>
internal sealed class NodeTime(VirtualTime time, LoopOptions loop) : TimeProvider
{
    public override long TimestampFrequency => 1_000_000;

    public override long GetTimestamp() => loop.Shown(time.Now).Microseconds;

    public override DateTimeOffset GetUtcNow() =>
        DateTimeOffset.UnixEpoch.AddMicroseconds(GetTimestamp()) + loop.SetForward(time.Now);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new VirtualTimer(time, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    private sealed class VirtualTimer(VirtualTime time, TimerCallback callback, object? state) : ITimer
    {
        private long _set; // the number of the newest timer; older ones do nothing

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            if (period != Timeout.InfiniteTimeSpan)
                throw new NotSupportedException("Timers fire only once here.");
            var set = ++_set;
            if (dueTime == Timeout.InfiniteTimeSpan)
                return true;
            time.After(dueTime, () =>
            {
                if (set == _set)
                    callback(state);
            });
            return true;
        }

        public void Dispose() => _set++;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
