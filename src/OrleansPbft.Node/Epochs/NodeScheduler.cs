using System.Collections.Concurrent;

namespace OrleansPbft.Node;

/// <summary>Runs a member's asynchronous methods on its node's thread, between two iterations of the loop.</summary>
/// <remarks>So they need no locks against the replica, and a simulation can repeat them from its seed.</remarks>
/// <param name="onFailed">Gets the exception with which one of the methods has ended.</param>
internal sealed class NodeScheduler(HostClock clock, Action wake, Action<Exception> onFailed) : SynchronizationContext
{
    private readonly ConcurrentQueue<(SendOrPostCallback Callback, object? State)> _posted = new();
    private readonly PriorityQueue<TaskCompletionSource, Instant> _delays = new();
    private volatile bool _isStopped;

    /// <summary>When the next delay ends.</summary>
    public Instant WakeAt => !_isStopped && _delays.TryPeek(out _, out var due) ? due : Instant.Never;

    /// <summary>Starts a method with the next <see cref="RunDue"/>. Any thread may call it.</summary>
    public void Start(Func<Task> method) => Post(_ => _ = RunAsync(method), null);

    /// <summary>Leaves all methods where they wait, for good. Any thread may call it.</summary>
    public void Stop() => _isStopped = true;

    /// <summary>Completes after this time. Only for the methods that run here.</summary>
    /// <param name="early">Completes it, so that its owner can end the wait.</param>
    public Task Delay(TimeSpan delay, TaskCompletionSource? early = null)
    {
        var ended = early ?? new();
        _delays.Enqueue(ended, clock.Now.Plus(delay));
        return ended.Task;
    }

    /// <summary>Leaves this context until the result is disposed of, for a call of the application's code.</summary>
    /// <remarks>That code may wait for a task, which could never continue here while it waits.</remarks>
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
