using System.Runtime.ExceptionServices;

namespace OrleansPbft.Simulator;

/// <summary>
/// The clock and the queue of events. Events that are due at the same instant happen in the order in which they were
/// planned.
/// </summary>
internal sealed class VirtualTime
{
    private readonly PriorityQueue<Action, (long At, long Order)> _events = new();
    private long _planned;
    private ExceptionDispatchInfo? _failure;

    /// <summary>The current time. It starts on an arbitrary day, the same in every run.</summary>
    public Instant Now { get; private set; } = Start;

    public static Instant Start { get; } = new(1_700_000_000_000_000);

    /// <summary>The simulated time since the start.</summary>
    public TimeSpan Elapsed => Now.Since(Start);

    /// <summary>How many events have happened.</summary>
    public long Events { get; private set; }

    public void After(TimeSpan delay, Action action) => At(Now.Plus(delay), action);

    public void At(Instant instant, Action action)
    {
        if (instant < Now)
            instant = Now;
        _events.Enqueue(action, (instant.Microseconds, _planned++));
    }

    /// <summary>Runs the next event if it is due by <paramref name="until"/>. Otherwise sets the time
    /// to <paramref name="until"/> and returns false.</summary>
    public bool RunNext(Instant until)
    {
        if (!_events.TryPeek(out var action, out var due) || due.At > until.Microseconds)
        {
            if (until > Now)
                Now = until;
            return false;
        }

        _events.Dequeue();
        Now = new(due.At);
        Events++;
        action();
        _failure?.Throw();
        return true;
    }

    /// <summary>Ends the run with a failure that was found inside code that may catch exceptions.</summary>
    public void Fail(Exception failure) => _failure ??= ExceptionDispatchInfo.Capture(failure);
}
