namespace OrleansPbft.Node;

/// <summary>Lets several observers watch one loop. They are called in the order in which they were added.</summary>
internal sealed class LoopObservers : ILoopObserver
{
    private volatile ILoopObserver[] _observers = [];

    /// <summary>Adds an observer, also while the loop runs. One caller at a time.</summary>
    public void Add(ILoopObserver observer) => _observers = [.. _observers, observer];

    public ActivityContext OnPerforming(Instant now, in Effect effect)
    {
        ActivityContext trace = default;
        foreach (var observer in _observers)
        {
            if (observer.OnPerforming(now, effect) is var own && own != default)
                trace = own;
        }

        return trace;
    }

    public void OnVerified(int origin, IReadOnlyList<Input> inputs)
    {
        foreach (var observer in _observers)
            observer.OnVerified(origin, inputs);
    }

    public void OnRejected(int origin, RejectReason reason)
    {
        foreach (var observer in _observers)
            observer.OnRejected(origin, reason);
    }

    public void OnDropped(DropReason reason)
    {
        foreach (var observer in _observers)
            observer.OnDropped(reason);
    }

    public void OnLate(in Arrival arrival)
    {
        foreach (var observer in _observers)
            observer.OnLate(arrival);
    }

    public void OnStepping(in Arrival arrival)
    {
        foreach (var observer in _observers)
            observer.OnStepping(arrival);
    }

    public void OnStepped(Instant now, in Arrival arrival, ReadOnlySpan<Effect> effects)
    {
        foreach (var observer in _observers)
            observer.OnStepped(now, arrival, effects);
    }

    public void OnFlushed(Instant began, Instant ended)
    {
        foreach (var observer in _observers)
            observer.OnFlushed(began, ended);
    }

    public void OnSending(Instant now, ReplicaSet to, in Effect effect)
    {
        foreach (var observer in _observers)
            observer.OnSending(now, to, effect);
    }

    public void OnReplying(ReadOnlySpan<Reply> replies)
    {
        foreach (var observer in _observers)
            observer.OnReplying(replies);
    }

    public void OnReplied(Instant now, ReadOnlySpan<Reply> replies, ReplyFate fate)
    {
        foreach (var observer in _observers)
            observer.OnReplied(now, replies, fate);
    }

    public void OnPerformed()
    {
        foreach (var observer in _observers)
            observer.OnPerformed();
    }

    public void OnIterated(in IterationCost cost)
    {
        foreach (var observer in _observers)
            observer.OnIterated(cost);
    }

    public void OnFaultSet(string? fault)
    {
        foreach (var observer in _observers)
            observer.OnFaultSet(fault);
    }

    public void OnSpaceChanged(string? reason)
    {
        foreach (var observer in _observers)
            observer.OnSpaceChanged(reason);
    }

    public void OnHalted(Exception reason)
    {
        foreach (var observer in _observers)
            observer.OnHalted(reason);
    }
}
