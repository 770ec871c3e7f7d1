namespace OrleansPbft.Node;

/// <summary>
/// Runs the asynchronous methods of a <see cref="PbftNode"/>, which handle configuration changes, on the thread of the
/// replica's event loop, between two iterations of that loop.
/// </summary>
/// <remarks>The methods therefore need no locks against the replica, and a simulation can repeat them from its seed.</remarks>
/// <param name="onFailed">Called with any exception that ends a scheduled method.</param>
internal sealed class NodeScheduler(HostClock clock, Action wake, Action<Exception> onFailed) : SynchronizationContext
{
    private readonly ConcurrentQueue<(SendOrPostCallback Callback, object? State)> _posted = new();
    private readonly PriorityQueue<TaskCompletionSource, Instant> _delays = new();
    private volatile bool _isStopped;

    /// <summary>When the next delay ends.</summary>
    public Instant WakeAt => !_isStopped && _delays.TryPeek(out _, out var due) ? due : Instant.Never;

    /// <summary>Starts a method with the next <see cref="RunDue"/>. Any thread may call it.</summary>
    public void Start(Func<Task> method) => Post(_ => _ = RunAsync(method), null);

    /// <summary>Stops the scheduler permanently, so that no waiting method continues. Any thread may call it.</summary>
    public void Stop() => _isStopped = true;

    /// <summary>Returns a task that completes after the delay. Only methods that run on this scheduler may call it.</summary>
    /// <param name="early">The source of the returned task, with which the caller can end the delay early.</param>
    public Task Delay(TimeSpan delay, TaskCompletionSource? early = null)
    {
        var ended = early ?? new();
        _delays.Enqueue(ended, clock.Now.Plus(delay));
        return ended.Task;
    }

    /// <summary>
    /// Clears the thread's synchronization context until the result is disposed of. Use it around calls of application
    /// code.
    /// </summary>
    /// <remarks>
    /// Application code may block on a task. That would deadlock if the task's continuation were posted to this
    /// scheduler.
    /// </remarks>
    public static IDisposable Leave()
    {
        var context = Current;
        SetSynchronizationContext(null);
        return new Return(context);
    }

    public override void Post(SendOrPostCallback d, object? state)
    {
        _posted.Enqueue((d, state));
        wake();
    }

    /// <summary>Continues the methods whose wait has ended.</summary>
    public void RunDue()
    {
        var now = clock.Now;
        if (_isStopped || (_posted.IsEmpty && now < WakeAt))
            return;
        var outer = Current;
        SetSynchronizationContext(this);
        try
        {
            for (var left = _posted.Count; left > 0 && !_isStopped && _posted.TryDequeue(out var work); left--)
                work.Callback(work.State);
            while (WakeAt <= now)
                _delays.Dequeue().TrySetResult();
        }
        finally
        {
            SetSynchronizationContext(outer);
        }
    }

    private async Task RunAsync(Func<Task> method)
    {
        try
        {
            await method();
        }
        catch (Exception failure)
        {
            onFailed(failure);
        }
    }

    private sealed class Return(SynchronizationContext? context) : IDisposable
    {
        public void Dispose() => SetSynchronizationContext(context);
    }
}
