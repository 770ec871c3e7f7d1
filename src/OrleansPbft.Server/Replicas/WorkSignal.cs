namespace OrleansPbft.Server;

/// <summary>Lets one asynchronous loop wait until it is signalled, or until a time. Any thread may signal.</summary>
/// <remarks>
/// The waiting loop, which runs a replica, always continues at the back of the thread pool's queue. The work items
/// ahead of it probably deliver more messages, so the replica can then handle them all with one journal flush.
/// </remarks>
internal sealed class WorkSignal : IDisposable
{
    /// <summary>A timer that is early by less than this is left alone, so that a busy loop rarely changes it.</summary>
    private static readonly TimeSpan MaxEarly = TimeSpan.FromMilliseconds(800);

    private readonly HostClock _clock;
    private readonly ITimer _timer;
    private readonly Lock _gate = new(); // guards the next three fields
    private Waiter? _waiter;
    private bool _isSet;
    private Instant _timerAt = Instant.Never;

    public WorkSignal(HostClock clock)
    {
        _clock = clock;
        _timer = clock.Time.CreateTimer(_ => OnTimer(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Ends the current wait, or else the next wait.</summary>
    public void Set()
    {
        Waiter? waiter;
        lock (_gate)
        {
            (waiter, _waiter) = (_waiter, null);
            _isSet = true;
        }

        waiter?.Enqueue();
    }

    /// <summary>Waits for <see cref="Set"/>, but not beyond a time. It may also end early.</summary>
    public Task WaitAsync(Instant until)
    {
        var (waiter, now) = (new Waiter(this), _clock.Now);
        lock (_gate)
        {
            if (!_isSet && until > now)
            {
                _waiter = waiter;
                if (until < _timerAt || (until != Instant.Never && until.Since(_timerAt) > MaxEarly))
                {
                    _timerAt = until;
                    var milliseconds = Math.Min(Math.Ceiling(until.Since(now).TotalMilliseconds), int.MaxValue);
                    _timer.Change(TimeSpan.FromMilliseconds(milliseconds), Timeout.InfiniteTimeSpan);
                }

                return waiter.Task;
            }
        }

        waiter.Enqueue();
        return waiter.Task;
    }

    public void Dispose() => _timer.Dispose();

    private void OnTimer()
    {
        lock (_gate)
            _timerAt = Instant.Never;
        Set();
    }

    private sealed class Waiter(WorkSignal signal) : IThreadPoolWorkItem
    {
        private readonly TaskCompletionSource _ended = new();

        public Task Task => _ended.Task;

        public void Enqueue() => ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);

        void IThreadPoolWorkItem.Execute()
        {
            lock (signal._gate)
                signal._isSet = false; // the loop is about to handle all work signalled so far
            _ended.SetResult();
        }
    }
}
